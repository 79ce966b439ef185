"""What all tracers have in common."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol, TypeVar

from quarkparsec.chain.transaction import Transaction
from quarkparsec.codec.json_text import to_json
from quarkparsec.errors import Rejected
from quarkparsec.operator_limits import Limits
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.watched import CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import Done
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_NONCE
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Epoch, Hash32, Recipient, Slot
from quarkparsec.wire.traces import TraceOptions

_Value = TypeVar("_Value")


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
    """Whether it shows balances and nonces. Some of them take extra work (`shard.calls.transfer_parties`)."""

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


# The state that a tracer reads.
#
# A tracer wants to know more than the transaction has used: the code of a contract whose balance it has read, or the
# balance of one whose code it has run. A shard's block doesn't have that if the contract lives in another shard, so a
# tracer gets it from there. Reading changes nothing for the transactions that run afterwards.


class BalanceAndNonce(NamedTuple):
    """The part of an account that can change without a new code or a write to its storage."""

    balance: int = 0
    nonce: int = 0


class OtherShards(Protocol):
    """What a shard's block lacks of the accounts that the traced transaction has used."""

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        """An account that the transaction could use without borrowing it; None for any other."""

    def code(self, contract: Address) -> bytes:
        """The code of a contract that the transaction has borrowed without it."""


class Coinbase(NamedTuple):
    """The account that gets the tip of the traced transaction (`shard.calls.tracing`)."""

    recipient: Recipient
    unpaid_tips: int = 0
    """What earlier transactions have earned it, and its balance doesn't have yet."""
    read: Callable[[], tuple[BalanceAndNonce, bytes]] | None = None
    """Gives its account and its code, if the journal may lack them."""


class TracedState:
    """Reads a journal. An answer is None if it is about something that the transaction ran out of gas for."""

    def __init__(
        self,
        working: WorkingState,
        others: OtherShards | None = None,
        coinbase: Coinbase | None = None,
    ) -> None:
        """`others`: None if the journal has the accounts of all shards."""
        self.working: Final = working
        self.journal: Final = working.journal
        self._others: Final = others
        self.coinbase: Final = coinbase

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        entry = self._if_present(lambda: self.journal.entry(recipient))
        if entry is not None:
            return BalanceAndNonce(entry.balance, self.journal.nonce(recipient))
        found = None if self._others is None else self._others.balance_and_nonce(recipient)
        if found is not None and recipient == HISTORY_ADDRESS and self.working.has_history:
            return found._replace(nonce=found.nonce or HISTORY_NONCE)
        return found

    def code(self, recipient: Recipient) -> bytes | None:
        code = self._if_present(lambda: self.journal.code(recipient))
        if code is not None or self._others is None:
            return code
        key = self._if_present(lambda: self.journal.key_of_code(recipient))
        return None if key is None else self._others.code(Address(recipient, key))

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        return self._if_present(lambda: self.journal.storage(recipient, slot))

    def _if_present(self, read: Callable[[], _Value]) -> _Value | None:
        # A scouting run would put a stand-in into the journal, and count as one that has missed something.
        missing = self.working.borrowed.missing
        was_scouting, missing.is_reconnaissance = missing.is_reconnaissance, False
        try:
            return read()
        except KeysNeeded:
            return None
        finally:
            missing.is_reconnaissance = was_scouting
