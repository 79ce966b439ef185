"""The base class of all tracers, their size limit, and their view of the state."""

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol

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


class Traced(NamedTuple):
    """A transaction that has been traced, with its outcome and its position."""

    transaction: Transaction
    done: Done
    epoch: Epoch
    block_hash: Hash32 | None
    """The hash of its block; None for a call, which is in no block."""
    position: int
    """The transaction's index in the block."""
    first_log_index: int = 0
    """How many logs the block has before those of this transaction."""


class Tracer:
    """Receives the events of one transaction, and renders them as JSON. This base class is noopTracer."""

    sees_steps = False
    """Whether the tracer needs `before` and `after` for each instruction."""
    shows_accounts = False
    """Whether the tracer reports balances and nonces, which can take extra work (`shard.calls.transfer_parties`)."""

    def __init__(self, options: TraceOptions) -> None:
        self.options: Final = options
        self.budget: Final = SizeBudget(options.bytes_max)

    def see_before(self, state: TracedState) -> None:
        """Receive the `state` on which the transaction is about to run."""

    def begin(self, call: CallBegun, world: World) -> None:
        """Handle the start of a call frame."""

    def end(self, result: CallEnded, world: World) -> None:
        """Handle the end of the innermost open call frame."""

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        """Handle an instruction that is about to run."""

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        """Handle an instruction that has run, or has failed with `fault`."""

    def see_after(self) -> None:
        """Handle the end of the transaction, while the state still has its changes."""

    def json(self, traced: Traced) -> bytes:
        """Return the encoded `result`. Raises Rejected if it is too large."""
        encoded = to_json(self.result(traced))
        if len(encoded) > self.options.bytes_max:
            raise too_large(self.options.bytes_max)
        return encoded

    def result(self, traced: Traced) -> Any:
        """Return the trace as a JSON value. The transaction has been undone, so the state is as it was before."""
        return {}


class SizeBudget:
    """The number of bytes that one trace may still collect."""

    def __init__(self, bytes_max: int) -> None:
        self._left_bytes = self._bytes_max = bytes_max

    def take(self, size_bytes: int) -> None:
        """Deduct `size_bytes` from the budget. Raises Rejected if that exceeds it."""
        self._left_bytes -= size_bytes
        if self._left_bytes < 0:
            raise too_large(self._bytes_max)


def too_large(bytes_max: int) -> Rejected:
    """Return the error for a trace that is larger than `bytes_max`."""
    return Rejected(
        f"the trace is larger than {bytes_max} bytes; "
        "show less of each step, set a limit, or use another tracer; "
        + Limits(trace_bytes=bytes_max).cite("rpc.tracesizecap")
    )


class BalanceAndNonce(NamedTuple):
    """The part of an account that can change without a new code or a write to its storage."""

    balance: int = 0
    nonce: int = 0


class OtherShards(Protocol):
    """Provides the data of other shards' accounts that the traced transaction used, but its block doesn't record."""

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        """Return the balance and nonce of `recipient` if the transaction could use it without borrowing it; otherwise
        None.
        """

    def code(self, account: Address, code_hash: Hash32) -> bytes:
        """Return the code with `code_hash` of `account`, which the transaction borrowed without its code."""

    def unused_code(self, recipient: Recipient) -> bytes:
        """Return the code of `recipient`, which an instruction named, but failed before it could borrow it."""


class Coinbase(NamedTuple):
    """The account that gets the tip of the traced transaction (`tracing.PastCoinbase`)."""

    recipient: Recipient
    unpaid_tips: int = 0
    """The tips of earlier transactions that haven't been added to its balance yet."""
    read: Callable[[], tuple[BalanceAndNonce, bytes]] | None = None
    """Returns its account and its code. None if the journal is sure to have them."""


class TracedState:
    """The state as a tracer reads it. Reading doesn't affect the transactions that run afterwards.

    A tracer needs more than the transaction used: the code of a contract whose balance it read, or the balance of a
    contract whose code it ran. A shard's block doesn't record that for a contract of another shard, so it is fetched
    from there. A method returns None for an account or a word that a failed instruction never got.
    """

    def __init__(
        self,
        working: WorkingState,
        others: OtherShards | None = None,
        coinbase: Coinbase | None = None,
    ) -> None:
        """`others` provides remote accounts. It is None if the journal has the accounts of all shards."""
        self.working: Final = working
        self.journal: Final = working.journal
        self._others: Final = others
        self.coinbase: Final = coinbase

    def balance_and_nonce(self, recipient: Recipient) -> BalanceAndNonce | None:
        entry = self._read_if_available(lambda: self.journal.entry(recipient))
        if entry is not None:
            return BalanceAndNonce(entry.balance, self.journal.nonce(recipient))
        found = None if self._others is None else self._others.balance_and_nonce(recipient)
        if found is not None and recipient == HISTORY_ADDRESS and self.working.has_history:
            return found._replace(nonce=found.nonce or HISTORY_NONCE)
        return found

    def code(self, recipient: Recipient) -> bytes | None:
        code = self._read_if_available(lambda: self.journal.code(recipient))
        if code is not None or self._others is None:
            return code
        key = self._read_if_available(lambda: self.journal.key_of_code(recipient))
        if key is None:
            return self._others.unused_code(recipient)
        return self._others.code(Address(recipient, key), self.journal.code_hash(recipient))

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        return self._read_if_available(lambda: self.journal.storage(recipient, slot))

    def _read_if_available[Value](self, read: Callable[[], Value]) -> Value | None:
        """Return `read()`, or None if that needs a remote entry which hasn't been borrowed."""
        # A reconnaissance run would put a placeholder into the journal, and be marked as incomplete.
        missing = self.working.borrowed.missing
        was_reconnaissance, missing.is_reconnaissance = missing.is_reconnaissance, False
        try:
            return read()
        except KeysNeeded:
            return None
        finally:
            missing.is_reconnaissance = was_reconnaissance
