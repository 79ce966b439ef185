"""An HTTP client for attackers. It adds nothing to what the test sends."""

import contextlib
import http.client
import socket
import threading
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import orjson

from tests.patience import PATIENCE_S

SILENCE_S = 0.5
RETRY_S = 0.2
JSON = "application/json"
END_OF_HEAD = b"\r\n\r\n"


class Reply(NamedTuple):
    """A response."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    def json(self) -> Any:
        assert self.status == 200, (self.status, self.body)
        return orjson.loads(self.body)


def post(port: int, body: bytes, headers: Mapping[str, str], *, method: str = "POST") -> Reply:
    """Send a complete body. `headers` replace the usual ones."""
    ordinary = {"Host": f"127.0.0.1:{port}", "Content-Type": JSON}
    ordinary |= {"Content-Length": str(len(body))}
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    try:
        connection.putrequest(method, "/", skip_host=True, skip_accept_encoding=True)
        for name, value in (ordinary | dict(headers)).items():
            connection.putheader(name, value)
        connection.endheaders()
        connection.send(body)
        response = connection.getresponse()
        return Reply(response.status, dict(response.getheaders()), response.read())
    finally:
        connection.close()


def exchange(port: int, sent: bytes, awaited: bytes = b"") -> bytes:
    """Send only these bytes. Returns what `read_all` receives."""
    with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as connection:
        with contextlib.suppress(ConnectionError):
            # the peer closed the connection before everything was sent
            connection.sendall(sent)
        return read_all(connection, awaited)


@contextlib.contextmanager
def connections(port: int, count: int, source: str = "127.0.0.1") -> Iterator[list[socket.socket]]:
    """Several connections to a port, all from the same address."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(_connect(port, source)) for _ in range(count)]


@contextlib.contextmanager
def holding(port: int, count: int, source: str = "127.0.0.1") -> Iterator[None]:
    """A constant number of silent connections to a port. Each one that is closed is replaced."""
    is_over = threading.Event()

    def hold() -> None:
        held: list[socket.socket] = []
        while not is_over.wait(RETRY_S):
            closed = {one for one in held if _is_closed(one)}
            for one in closed:
                one.close()
            held = [one for one in held if one not in closed]
            with contextlib.suppress(OSError):
                while len(held) < count:
                    held.append(_connect(port, source))
        for one in held:
            one.close()

    holder = threading.Thread(target=hold)
    holder.start()
    try:
        yield
    finally:
        is_over.set()
        holder.join()


def _connect(port: int, source: str) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), PATIENCE_S, (source, 0))


def _is_closed(connection: socket.socket) -> bool:
    """Whether the peer has closed the connection. Received data stays unread."""
    try:
        return not connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def read_all(connection: socket.socket, awaited: bytes = b"") -> bytes:
    """Everything that is received until the peer closes the connection, or is silent after the `awaited` bytes."""
    received = bytearray()
    with contextlib.suppress(ConnectionError, TimeoutError):
        while True:
            connection.settimeout(SILENCE_S if awaited in received else PATIENCE_S)
            if not (chunk := connection.recv(65_536)):
                break
            received += chunk
    return bytes(received)
