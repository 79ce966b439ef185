"""The calls of an execution, as a tree. Several tracers show it in their own ways."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.log import Log
from quarkparsec.runners.evm.watched import CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.tracer import Traced, Tracer
from quarkparsec.types import Recipient
from quarkparsec.wire.traces import TraceOptions

REVERTED: Final = "execution reverted"
_CALL_BYTES: Final = 500
"""What a call without data takes in JSON."""
_LEVEL_BYTES: Final = 8
"""What each call around it adds, if its place in the tree is shown."""


class PlacedLog(NamedTuple):
    """A log, with its place in its call and in its transaction."""

    log: Log
    position: int
    """How many calls its contract had made before it."""
    logs_before: int
    """How many logs its transaction had before it, without those of failed calls."""


@dataclass(slots=True)
class CallNode:
    """A call, with the calls that it has made."""

    kind: str
    sender: Recipient
    to: Recipient
    value: int
    data: bytes
    gas: int
    is_precompile: bool = False
    gas_used: int = 0
    output: bytes = b""
    error: str | None = None
    """As geth words it."""
    calls: list[CallNode] = field(default_factory=list)
    logs: list[PlacedLog] = field(default_factory=list)
    details: dict[str, Any] = field(default_factory=dict)
    """Further fields that a tracer shows."""

    @property
    def is_creation(self) -> bool:
        return self.kind in ("CREATE", "CREATE2")

    def forget_logs(self) -> None:
        """A call that fails emits nothing, and neither do those that it has made."""
        self.logs.clear()
        for call in self.calls:
            call.forget_logs()


class CallTree(Tracer):
    """Collects the calls."""

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self.first: CallNode | None = None
        """The transaction's own call."""
        self._open: Final[list[CallNode]] = []
        """The calls that haven't ended yet."""
        self._logs_seen = 0

    def begin(self, call: CallBegun, world: World) -> None:
        self._take_logs(world)
        is_shown = not (self.options.only_top_call and self._open)
        data = b""
        if is_shown:
            self.room.take(_CALL_BYTES + _LEVEL_BYTES * len(self._open) + 2 * len(call.data))
            data = call.data[:]
        node = CallNode(call.kind, call.sender, call.to, call.value, data, call.gas)
        node.is_precompile = call.to in world.rules.precompiles
        if not self._open:
            self.first = node
        elif is_shown:
            self._open[-1].calls.append(node)
        self._open.append(node)

    def end(self, result: CallEnded, world: World) -> None:
        self._take_logs(world)
        node = self._open.pop()
        node.gas_used, node.output, node.error = result
        self.room.take(2 * len(node.output))
        if node.error is not None:
            node.forget_logs()

    @property
    def running(self) -> CallNode:
        """The innermost call that hasn't ended yet."""
        return self._open[-1]

    def root(self, traced: Traced) -> CallNode:
        """The transaction's own call. Its gas includes what the transaction pays before it begins."""
        transaction, done = traced.transaction, traced.done
        root = self.first or self._never_begun(traced)
        root.gas, root.gas_used = transaction.gas_limit, done.gas_used
        return root

    def _never_begun(self, traced: Traced) -> CallNode:
        """The call of a transaction that was given up without a run."""
        transaction = traced.transaction
        to = transaction.to or create_address(transaction.sender, transaction.nonce)
        kind = "CALL" if transaction.to else "CREATE"
        node = CallNode(kind, transaction.sender, to, transaction.value, transaction.data, 0)
        node.error = traced.done.error
        return node

    def _take_logs(self, world: World) -> None:
        """The logs since the last event are from the call that has run since then."""
        if self._open:
            node = self._open[-1]
            for logs_before, log in enumerate(world.logs[self._logs_seen :], self._logs_seen):
                self.room.take(_CALL_BYTES + 2 * len(log.data))
                node.logs.append(PlacedLog(log, len(node.calls), logs_before))
        self._logs_seen = len(world.logs)
