"""Collects the calls of an execution as a tree, which several tracers render in their own formats."""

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
"""The size of a call without data in JSON."""
_LEVEL_BYTES: Final = 8
"""What each enclosing call adds to that size, in formats that list a call's path in the tree."""


class PlacedLog(NamedTuple):
    """A log, with its position in its call and in its transaction."""

    log: Log
    position: int
    """How many subcalls the emitting call had made before the log."""
    logs_before: int
    """How many logs the transaction had emitted before this log, not counting those of failed calls."""


@dataclass(slots=True)
class CallNode:
    """A call frame, with its subcalls."""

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
    """The error in geth's words; None if the call succeeded."""
    calls: list[CallNode] = field(default_factory=list)
    logs: list[PlacedLog] = field(default_factory=list)
    details: dict[str, Any] = field(default_factory=dict)
    """Further JSON fields that a tracer adds to this call."""

    @property
    def is_creation(self) -> bool:
        return self.kind in ("CREATE", "CREATE2")

    def forget_logs(self) -> None:
        """Remove the logs of this call and all its subcalls, because a failed call emits none."""
        self.logs.clear()
        for call in self.calls:
            call.forget_logs()


class CallTree(Tracer):
    """The base class of tracers that collect the tree of calls."""

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self.first: CallNode | None = None
        """The transaction's top-level call; None until it has started."""
        self._open: Final[list[CallNode]] = []
        """The call stack: the calls that have started and not ended, outermost first."""
        self._logs_seen = 0

    def begin(self, call: CallBegun, world: World) -> None:
        self._collect_logs(world)
        is_shown = not (self.options.only_top_call and self._open)
        data = b""
        if is_shown:
            self.budget.take(_CALL_BYTES + _LEVEL_BYTES * len(self._open) + 2 * len(call.data))
            data = call.data[:]
        node = CallNode(call.kind, call.sender, call.to, call.value, data, call.gas)
        node.is_precompile = call.to in world.rules.precompiles
        if not self._open:
            self.first = node
        elif is_shown:
            self._open[-1].calls.append(node)
        self._open.append(node)

    def end(self, result: CallEnded, world: World) -> None:
        self._collect_logs(world)
        node = self._open.pop()
        node.gas_used, node.output, node.error = result
        self.budget.take(2 * len(node.output))
        if node.error is not None:
            node.forget_logs()

    @property
    def running(self) -> CallNode:
        """The innermost call that hasn't ended yet."""
        return self._open[-1]

    def root(self, traced: Traced) -> CallNode:
        """Return the top-level call, with the transaction's gas limit and gas used, including the intrinsic gas."""
        transaction, done = traced.transaction, traced.done
        root = self.first or self._unexecuted_call(traced)
        root.gas, root.gas_used = transaction.gas_limit, done.gas_used
        return root

    def _unexecuted_call(self, traced: Traced) -> CallNode:
        """Build the top-level call of a transaction that was abandoned without being executed."""
        transaction = traced.transaction
        to = transaction.to or create_address(transaction.sender, transaction.nonce)
        kind = "CALL" if transaction.to else "CREATE"
        node = CallNode(kind, transaction.sender, to, transaction.value, transaction.data, 0)
        node.error = traced.done.error
        return node

    def _collect_logs(self, world: World) -> None:
        """Attach the logs emitted since the last event to the call that was running meanwhile."""
        if self._open:
            node = self._open[-1]
            for logs_before, log in enumerate(world.logs[self._logs_seen :], self._logs_seen):
                self.budget.take(_CALL_BYTES + 2 * len(log.data))
                node.logs.append(PlacedLog(log, len(node.calls), logs_before))
        self._logs_seen = len(world.logs)
