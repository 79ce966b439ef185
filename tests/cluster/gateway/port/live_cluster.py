"""A stub of a node behind a real port, with WebSockets."""

import asyncio
from collections.abc import AsyncIterator, Coroutine, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
import orjson

from cluster.gateway.port.http_server import Handler, HttpServer
from cluster.gateway.port.monitors import LiveNode
from cluster.gateway.port.publisher import Publisher
from quarkparsec.chain.block import RootBlock
from quarkparsec.jsonrpc.key_node import KeyNode
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.policy import AccessPolicy
from quarkparsec.jsonrpc.service import Service
from quarkparsec.types import Epoch, Hash32, ShardKey
from tests.cluster.free_port import free_port
from tests.jsonrpc.stub import Did, StubNode
from tests.patience import PATIENCE_S


class LiveCluster(StubNode):
    """A `LiveNode`."""

    def __init__(self) -> None:
        super().__init__()
        self._sealed = asyncio.Event()

    def seal(self, shards: Mapping[int, Sequence[Did]]) -> RootBlock:
        block = super().seal(shards)
        self._sealed.set()
        self._sealed = asyncio.Event()
        return block

    async def until_cluster_changed(self, limit_s: float) -> None:
        await asyncio.sleep(limit_s)

    def age_ms(self, epoch: Epoch) -> int | None:
        return None

    def receipt_ms(self, transaction_hash: Hash32, epoch: Epoch) -> int | None:
        return None

    async def until_head_changed(self) -> None:
        await self._sealed.wait()


@asynccontextmanager
async def serving(
    cluster: LiveNode, policy: AccessPolicy | None = None, **options: Any
) -> AsyncIterator[str]:
    """The URL of the cluster's port. `options` are the server's."""

    def answer(node: Node) -> Handler:
        return Service(node, METHODS, together=_together, report_fault=_report).handle

    def at_key(key: ShardKey) -> Handler:
        return answer(KeyNode(cluster, key))

    publisher, port = Publisher(cluster), free_port()
    server = HttpServer(
        answer(cluster), policy or AccessPolicy(), at_key=at_key, publisher=publisher, **options
    )
    await server.start("127.0.0.1", port)
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        publisher.close()
        await server.stop()


class Caller:
    """A client of one WebSocket."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self.socket = socket
        self.early: list[Any] = []
        """Messages that came while the caller waited for an answer."""

    async def send(self, method: str, *params: object, request_id: int = 1) -> None:
        request = {"jsonrpc": "2.0", "id": request_id, "method": method, "params": params}
        await self.socket.send_bytes(orjson.dumps(request))

    async def hear(self) -> Any:
        """The next message."""
        if self.early:
            return self.early.pop(0)
        return orjson.loads((await self.socket.receive(timeout=PATIENCE_S)).data)

    async def request(self, method: str, *params: object) -> Any:
        """The answer to a request."""
        await self.send(method, *params)
        while "method" in (
            message := orjson.loads((await self.socket.receive(timeout=PATIENCE_S)).data)
        ):
            self.early.append(message)
        return message.get("result", message.get("error"))

    async def hear_notifications(self, count: int) -> list[tuple[str, Any]]:
        """The next notifications: the id of each subscription, and the result."""
        messages = [await self.hear() for _ in range(count)]
        return [
            (message["params"]["subscription"], message["params"]["result"])
            for message in messages
        ]


@asynccontextmanager
async def calling(url: str, **options: Any) -> AsyncIterator[Caller]:
    """A client of this URL."""
    async with aiohttp.ClientSession() as client, client.ws_connect(url, **options) as socket:
        yield Caller(socket)


async def _together(work: Sequence[Coroutine[Any, Any, list[bytes]]]) -> Sequence[list[bytes]]:
    return await asyncio.gather(*work)


def _report(method: str, fault: Exception) -> None:
    raise AssertionError(method) from fault
