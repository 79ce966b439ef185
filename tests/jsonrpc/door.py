"""Requests to the JSON-RPC service, without a port."""

import asyncio
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import nullcontext
from typing import Any

import orjson

from quarkparsec.jsonrpc.key_node import KeyNode
from quarkparsec.jsonrpc.method import Client, Method, Subscriber
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.service import Service
from quarkparsec.types import ShardKey
from tests.cluster.steady_loop import run_steadily


class Door:
    """A Service over a node, or over one shard key of it, asked synchronously."""

    def __init__(
        self,
        node: Node,
        key: ShardKey | None = None,
        methods: Mapping[str, Method] = METHODS,
        run: Callable[[Coroutine[Any, Any, bytes]], bytes] = run_steadily,
    ) -> None:
        self._run = run
        self.network_address = "192.0.2.1"
        self.faults: list[tuple[str, Exception]] = []
        self.budget = 10**9
        self.room_bytes = 10**9
        self.pieces: list[bytes] = []
        """The pieces of the last answer, if it was streamed."""
        self.subscriber: Subscriber | None = None
        self.service = Service(
            node if key is None else KeyNode(node, key),
            methods,
            together=_together,
            report_fault=self._report_fault,
        )

    def handle(self, body: bytes) -> bytes:
        """The answer to a body."""
        client = Client(
            self.network_address,
            self._spend,
            self._add_bytes,
            nullcontext(),
            subscriber=self.subscriber,
        )

        async def answer() -> bytes:
            reply = await self.service.handle(body, client)
            self.pieces = [] if isinstance(reply, bytes) else [piece async for piece in reply]
            return reply if isinstance(reply, bytes) else b"".join(self.pieces)

        return self._run(answer())

    def exchange(self, message: object) -> Any:
        """The parsed answer to a message or batch; None for silence."""
        answer = self.handle(orjson.dumps(message))
        return orjson.loads(answer) if answer else None

    def request(self, method: str, *params: object) -> Any:
        """The result of one request; fails if it's an error."""
        answer = self.exchange({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        assert "error" not in answer, answer
        return answer["result"]

    def refusal(self, method: str, *params: object) -> dict[str, Any]:
        """The error of one request; fails if it's a result."""
        answer = self.exchange({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        assert "result" not in answer, answer
        error: dict[str, Any] = answer["error"]
        return error

    def _spend(self, cost: int) -> bool:
        if cost > self.budget:
            return False
        self.budget -= cost
        return True

    def _add_bytes(self, size_bytes: int) -> bool:
        self.room_bytes -= size_bytes
        return self.room_bytes >= 0

    def _report_fault(self, method: str, fault: Exception) -> None:
        self.faults.append((method, fault))


async def _together(
    coroutines: Sequence[Coroutine[Any, Any, list[bytes]]],
) -> Sequence[list[bytes]]:
    return await asyncio.gather(*coroutines)
