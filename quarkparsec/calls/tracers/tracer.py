"""What all tracers have in common."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from quarkparsec.calls.tracers.state import TracedState
from quarkparsec.chain.transaction import Transaction
from quarkparsec.codec.json_text import to_json
from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.watched import CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import Done
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.traces import TraceOptions


class Traced(NamedTuple):
    """A transaction that has been traced."""

    transaction: Transaction
    done: Done
    epoch: Epoch
    block_hash: Hash32 | None
    """The hash of its block; None for a call, which is in no block."""
    position: int
    """The transaction's index in the block."""
    first_log_index: int = 0
    """How many logs the block has before the transaction's."""


class Tracer:
    """Watches a transaction, and then shows it. This base class is noopTracer, which shows nothing."""

    sees_steps = False
    shows_accounts = False
    """Whether it shows balances and nonces. Some of them take extra work (`calls.transfer_parties`)."""

    def __init__(self, options: TraceOptions) -> None:
        self.options: Final = options
        self.room: Final = Room(options.bytes_max)

    def see_before(self, state: TracedState) -> None:
        """The transaction is about to run on this state."""

    def begin(self, call: CallBegun, world: World) -> None:
        """A call begins."""

    def end(self, result: CallEnded, world: World) -> None:
        """The last call that has begun ends."""

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        """An instruction is about to run."""

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        """An instruction has run, or failed."""

    def see_after(self) -> None:
        """The transaction is over, and the state has its changes."""

    def json(self, traced: Traced) -> bytes:
        """The result, encoded. Raises Rejected if it is too large."""
        encoded = to_json(self.result(traced))
        if len(encoded) > self.options.bytes_max:
            raise too_large(self.options.bytes_max)
        return encoded

    def result(self, traced: Traced) -> Any:
        """The JSON value. The transaction has been undone, so the state is as before it."""
        return {}


class Room:
    """The room that one trace has left."""

    def __init__(self, bytes_max: int) -> None:
        self._left_bytes = self._bytes_max = bytes_max

    def take(self, size_bytes: int) -> None:
        """Use some of it. Raises Rejected if there isn't enough."""
        self._left_bytes -= size_bytes
        if self._left_bytes < 0:
            raise too_large(self._bytes_max)


def too_large(bytes_max: int) -> Rejected:
    """The error of a trace that doesn't fit in so many bytes."""
    return Rejected(
        f"the trace is larger than {bytes_max} bytes; "
        "show less of each step, set a limit, or use another tracer; "
        + Limits(trace_bytes=bytes_max).cite("rpc.tracesizecap")
    )
