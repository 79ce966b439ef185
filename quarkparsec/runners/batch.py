"""Executes *ordinary* transactions in batches: payments, and calls that use only words, codes and logs.

The results are those of `dispatch.execute`, one after the other. But such a call moves no money, and reads only
that of contracts. So all transactions of a batch are checked first, then all calls run in one visit to the native
interpreter, and then all pay. Nothing is journaled in between, and a batch can't be undone.

A transaction that may need anything else isn't ordinary. It ends the batch, and is left to `dispatch.execute`. So is
one that `validity.check` refuses, because a batch underestimates the balances of its senders.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from typing import Final

from quarkparsec.chain.fees import gas_after_refund
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.permissions.roles import ROLE_CONTRACTS
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH
from quarkparsec.errors import Rejected
from quarkparsec.runners import dispatch
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import FAILURE, SUCCESS, BatchCall, BatchResult, Done
from quarkparsec.runners.validity import GasTerms, check
from quarkparsec.state.account import RESERVED_BYTE, Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SELECTOR_BYTES,
    Gas,
    Recipient,
    ShardKey,
    Slot,
    Wei,
)

BATCH_GAS_MAX: Final = 2**21
"""The most that the gas limits in one batch may add up to. The time isn't checked within a batch, and the slowest
takes about a tenth of a second."""

BATCH_MIN: Final = 4
"""Fewer transactions aren't worth a batch."""

Executed = tuple[Done, Iterable[bytes]]
"""A transaction's outcome, and recipient ‖ slot for each word that it has changed."""

_Checked = tuple[Transaction, GasTerms, bool]
"""A transaction, what it has to pay, and whether it is a call."""


class BatchAborts:
    """Counts, by function, the calls that have aborted a batch. Each such call runs twice, so frequent ones are
    excluded.
    """

    def __init__(self) -> None:
        self._counts: Final = Counter[bytes]()
        self._executed = 0

    def note(self, executed: int, given_up: Transaction | None) -> None:
        """Record that a batch has run `executed` calls, and that it was aborted at `given_up` unless that is None."""
        self._executed += executed
        if given_up is not None:
            self._counts[_function_of(given_up)] += 1

    def excludes(self, call: Transaction) -> bool:
        """Return whether `call` is kept out of batches, because calls of its function have aborted too many: at least
        two, plus one for every 16 executed calls."""
        return bool(self._counts) and self._counts[_function_of(call)] >= 2 + self._executed // 16


class Batches:
    """Executes runs of simple transactions in lane 1 of one block, without the journal's overhead. `begin` and `add`
    form a batch, and `run` executes it."""

    def __init__(self, state: WorkingState, block: BlockContext) -> None:
        self.are_possible: Final = (
            block.any_key and block.checks_places and not block.permissions.role_lists
        )
        """Whether the block's rules allow batches at all."""
        self._state: Final = state
        self.block: Final = block
        self._special: Final = special_targets(block)
        self._codes: Final[dict[Recipient, bytes]] = {}
        """The cached codes of the contracts that batches may call. A contract that outlasts a transaction never
        changes its code."""
        self._aborts: Final = BatchAborts()
        self._checked: Final[list[_Checked]] = []
        self._calls: Final[list[BatchCall]] = []
        self._senders: Final[dict[Recipient, tuple[int, int]]] = {}
        """For each sender in the batch: its next nonce, and its balance if all its transactions use all their gas."""
        self._gas_left = 0

    def begin(self, gas_left: int) -> None:
        """Start a new batch, for a block with `gas_left`."""
        self._state.journal.begin_transaction(self._state.journal.frame_key)
        self._checked.clear()
        self._calls.clear()
        self._senders.clear()
        self._gas_left = min(gas_left, BATCH_GAS_MAX)

    def add(self, transaction: Transaction, frame_key: ShardKey, *, is_call: bool | None) -> bool:
        """Add `transaction` to the batch if it is certainly valid, fits, and is *ordinary*: a plain payment, or a
        call without value to an EVM contract, all within this shard. Return whether it was added.

        `is_call` admits only calls (True), only payments (False), or both (None). A call's `frame_key` must be the
        shard key of its contract.
        """
        sender, to, limit = transaction.sender, transaction.to, transaction.gas_limit
        if (
            to in self._special
            or transaction.access_list
            or transaction.authorizations
            or transaction.from_key is not None
            or transaction.to_key is not None
        ):
            return False
        if (known := self._senders.get(sender) or self._nonce_and_balance(sender)) is None:
            return False
        try:
            terms = check(self._state, transaction, self.block, self._gas_left, known)
        except Rejected:
            return False
        if to is None or (target := self._resident(to)) is None:
            return False
        runs_code = target.code_hash != EMPTY_HASH
        if is_call not in (None, runs_code):
            return False
        if runs_code:
            code = self._codes.get(to) or self._ordinary_code(target)
            if not code or transaction.value or target.shard_key != frame_key:
                return False
            if self._aborts.excludes(transaction):
                return False
            self._calls.append((transaction, limit - terms.intrinsic_gas, terms.gas_price, code))
        self._checked.append((transaction, terms, runs_code))
        (nonce, balance), cost = known, limit * transaction.max_fee_per_gas + transaction.value
        self._senders[sender] = nonce + 1, balance - cost
        self._gas_left -= limit
        return True

    def run(
        self, note_accesses: Callable[[Transaction, list[bytes]], None] | None = None
    ) -> list[Executed]:
        """Execute the batch, apply its effects to the journal, and return the outcomes in order. Stop before the
        first call that needs more than a batch supports, so the list may be shorter than the batch.

        `note_accesses` gets each call that has accessed enough keys for a walk (`state.walks`), with those keys.
        """
        journal, block, calls = self._state.journal, self.block, self._calls
        results, version = list[BatchResult](), journal.version
        if calls:
            results, version = dispatch.load_batch_runner()(
                journal, block, calls, self._word, False
            )
            self._aborts.note(
                len(results), calls[len(results)][0] if calls[len(results) :] else None
            )
        executed, words, next_result = list[Executed](), dict[bytes, bytes](), iter(results)
        for transaction, terms, is_call in self._checked:
            sender, price = transaction.sender, terms.gas_price
            if not is_call:
                gas = max(terms.intrinsic_gas, terms.floor_gas)
                done = Done(SUCCESS, gas, Wei(gas * terms.tip), (), b"", None, None)
                journal.pay(
                    sender,
                    gas * price + transaction.value,
                    transaction.to or sender,
                    transaction.value,
                )
                executed.append((done, ()))
                continue
            if (result := next(next_result, None)) is None:
                break
            done = done_of(result, transaction, terms)
            journal.pay(sender, done.gas_used * price, sender, 0)
            words.update(result.changed)
            if result.accessed and note_accesses:
                note_accesses(transaction, result.accessed)
            executed.append((done, result.changed))
        self._adopt(words)
        journal.version = version
        return executed

    def _adopt(self, words: dict[bytes, bytes]) -> None:
        """Write the changed `words`, keyed by recipient ‖ slot, into the journal's working copies."""
        journal, by_holder = self._state.journal, defaultdict[bytes, dict[Slot, int]](dict)
        for key, word in words.items():
            by_holder[key[:RECIPIENT_BYTES]][Slot(key[RECIPIENT_BYTES:])] = int.from_bytes(word)
        for holder, own in by_holder.items():
            journal.adopt_words(journal.entries[Recipient(holder)], own)

    def _resident(self, recipient: Recipient) -> Entry | None:
        """Load and return the entry of `recipient` if that account lives in this shard; else None."""
        shard = self._state.shard
        if (entry := shard.entries.get(recipient)) is None:
            shard.row(recipient)
            return shard.entries.get(recipient)
        return entry

    def _nonce_and_balance(self, sender: Recipient) -> tuple[int, int] | None:
        """Return the nonce and balance of `sender` if it lives in this shard and has no code; else None."""
        entry = self._resident(sender)
        return (entry.nonce, entry.balance) if entry and entry.code_hash == EMPTY_HASH else None

    def _ordinary_code(self, contract: Entry) -> bytes:
        """Return and cache the code of `contract` if a batch may call it: it is EVM code, and its storage isn't
        spread. Otherwise return b""."""
        code = self._state.shard.code(contract)
        if not code or code[0] == RESERVED_BYTE or contract.spread is Spread.STORAGE:
            return b""
        self._codes[contract.recipient] = code
        return code

    def _word(self, recipient: Recipient, slot: Slot) -> int | None:
        """Return the word in `slot` of `recipient` for the interpreter. Return None, which aborts the call, unless
        this shard has that storage itself."""
        shard = self._state.shard
        entry = shard.entries.get(recipient)
        if entry is None or entry.spread is Spread.STORAGE or recipient == HISTORY_ADDRESS:
            return None
        return shard.word(entry, slot)


def special_targets(block: BlockContext) -> frozenset[Recipient | None]:
    """Return the targets for which a transaction may do more than run their code. None stands for a creation."""
    return frozenset(
        (None, SPREAD_ADDRESS, HISTORY_ADDRESS, *ROLE_CONTRACTS, *PRECOMPILES[block.fork])
    )


def done_of(result: BatchResult, call: Transaction, terms: GasTerms) -> Done:
    """Return the outcome of `call` from its `result` in a batch, and the `terms` of its gas."""
    gas = gas_after_refund(call.gas_limit - result.gas_left, result.refund, terms.floor_gas)
    callees = tuple(sorted(result.callees)) if len(result.callees) > 1 else result.callees
    error = result.error
    status, tip = SUCCESS if error is None else FAILURE, Wei(gas * terms.tip)
    return Done(status, gas, tip, result.logs, result.output, None, error, Gas(0), (), callees)


def _function_of(call: Transaction) -> bytes:
    return (call.to or b"") + call.data[:SELECTOR_BYTES]
