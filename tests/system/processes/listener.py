"""A client that subscribes over a WebSocket, and writes down what it hears."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import orjson
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import ClientConnection, connect


@contextmanager
def listening(url: str) -> Iterator[Listener]:
    """A client that is connected while the context lasts."""
    with connect(url.replace("http", "ws", 1), max_size=None) as socket:
        listener = Listener(socket)
        yield listener
    listener.join()


class Listener:
    """A WebSocket that is read by a thread of its own."""

    def __init__(self, socket: ClientConnection) -> None:
        self._socket: Final = socket
        self._reader: Final = threading.Thread(target=self._read)
        self._heard: Final[dict[str, list[Any]]] = {}

    def join(self) -> None:
        """Wait until the thread has ended, after the connection was closed."""
        if self._reader.ident is not None:
            self._reader.join()

    def subscribe(self, *subscriptions: tuple[str, list[Any]]) -> list[list[Any]]:
        """Subscribe, and return a list for each subscription, to which its news will be added."""
        ids: list[str] = []
        for method, params in subscriptions:
            call = {"jsonrpc": "2.0", "id": len(ids), "method": method, "params": params}
            self._socket.send(orjson.dumps(call))
            while "result" not in (message := orjson.loads(self._socket.recv())):
                self._note(message)
            ids.append(message["result"])
        self._reader.start()
        return [self._heard.setdefault(each, []) for each in ids]

    def _read(self) -> None:
        try:
            for message in self._socket:
                self._note(orjson.loads(message))
        except ConnectionClosed:
            pass

    def _note(self, message: Any) -> None:
        news = message["params"]
        self._heard.setdefault(news["subscription"], []).append(news["result"])
