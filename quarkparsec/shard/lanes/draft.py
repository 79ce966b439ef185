"""The draft of a block: what the lanes of one epoch have done in one shard so far.

The lanes write to the draft and its journal one after the other, and sealing turns them into a block. A replay makes
the same draft from a block's body.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.broker.broker import TicketCounts
from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.block_order import outline_of
from quarkparsec.chain.fees import effective_gas_price
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Legs, TicketLeg
from quarkparsec.chain.log import EMPTY_BLOOM, bloom
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.serial_order import SerialOrder
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import invariant
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.lanes.frame_keys import key_before_revision_4, required_key
from quarkparsec.shard.lanes.quarantine import Probation, Ruling
from quarkparsec.state.readers.borrowed import Lender
from quarkparsec.state.sweeping import Piece
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import WORD_MAX, Epoch, Gas, Hash32, LockType, Recipient, ShardId, ShardKey
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, RowCredit


class Extent(NamedTuple):
    """How much of a draft is written. Entries and legs are only appended, so everything within an extent is final."""

    entries: int
    ticket_legs: int
    transfers: int


class BlockDraft:
    """The work of one shard in one round."""

    def __init__(
        self,
        state: WorkingState,
        context: BlockContext,
        *,
        has_turn: bool = False,
        kept_gas: int = 0,
    ) -> None:
        invariant(
            state.has_history == bool(context.history_since), "a draft has its block's state"
        )
        self.state: Final = state
        self.journal: Final = state.journal
        self.context = context
        self.probation = Probation()
        """Which transactions the lanes may try, and have tried."""
        self.swept: Piece | None = None
        """The entries that lane 0 has swept; None if there was nothing to sweep."""
        self.entries: list[BodyEntry] = []
        self.positions = Positions(self.entries)
        self.receipts: list[Receipt] = []
        self.callees: Final[dict[int, tuple[Recipient, ...]]] = {}
        """By position, for the transactions that have internal calls."""
        self.gas_used = 0
        self.tips = 0
        self.minted = 0
        """What the user of a development chain has given to accounts."""
        self.invalid: list[Invalid] = []
        self.learned: dict[Hash32, Candidate] = {}
        """What the lanes have learned about transactions that keep waiting."""
        self.stuck: set[Hash32] = set()
        """Transactions that need a shard that is away."""
        self.has_turn = has_turn
        """Whether the epoch's turn is for the transactions of this shard's pool (`tickets.turn`)."""
        self.wants_turn = False
        """Whether a transaction of this shard's pool still waits for a turn."""
        self.turn_gas = 0
        """The highest gas limit among the transactions that want a turn, as far as the lanes have seen them."""
        self.ranks: Final[dict[Recipient, tuple[int, int]]] = {}
        """By sender, the pool's rank and sequence number of its first transaction that wants a turn or is ranked."""
        self.kept_gas = kept_gas
        """What no other transaction gets until the turn of this epoch has begun here, or lane 2 is over."""
        self.has_run_turn = False
        """Whether this shard has locked all shards for a turn."""
        self.deferred: dict[Recipient, list[Candidate]] = {}
        """Transactions that lane 1 has left to later lanes, by sender, in nonce order."""
        self.ticket_legs: list[TicketLeg] = []
        self.tickets: Final = TicketCounts()
        self.transfer_count = 0
        self._row_credits: Final[dict[bytes, int]] = {}
        """recipient ‖ slot → what this block's transactions add to rows when it ends."""
        self.credits: dict[ShardId, tuple[Credit | RowCredit, ...]] = {}
        """What other shards have sent."""
        self.witnesses: Final[set[ShardKey]] = set()
        """Keys of shards that must take part in the epoch, even if they get nothing. Lane 3 enlists them."""
        self._contract_keys: Final[dict[Recipient, ShardKey]] = {}
        """The keys of the called contracts whose code runs where they live. Neither code nor key can change."""

    @property
    def gas_left(self) -> int:
        """The gas that the block has left, apart from what it keeps for a turn."""
        left = self.context.gas_limit - self.gas_used - self.kept_gas
        return left if left > 0 else 0

    @property
    def extent(self) -> Extent:
        """The present extent."""
        return Extent(len(self.entries), len(self.ticket_legs), self.transfer_count)

    def serial_order(self, extent: Extent) -> SerialOrder:
        """The order of the transactions within `extent`."""
        legs = self.ticket_legs[: extent.ticket_legs]
        executed = tuple([leg for leg in legs if isinstance(leg, ExecutionLeg)])
        return SerialOrder(Epoch(self.context.number), extent.entries, executed, extent.transfers)

    @property
    def outline(self) -> bytes:
        """Where its transactions belong in the block of the cluster."""
        return outline_of(self.serial_order(self.extent), self.receipts)

    @property
    def sent_row_credits(self) -> tuple[RowCredit, ...]:
        """What this block's transactions add to rows when it ends, one for each row."""
        return tuple([RowCredit.of(*credit) for credit in sorted(self._row_credits.items())])

    @property
    def legs(self) -> Legs:
        """The legs in the form of the block's body."""
        ordered = sorted(self.ticket_legs, key=lambda leg: (leg.position, leg.ticket))
        sources = [source for source in sorted(self.credits) if self.credits[source]]
        return Legs(
            tuple(ordered),
            self.transfer_count,
            tuple([CreditsFrom(source, self.credits[source]) for source in sources]),
            self.sent_row_credits,
        )

    def include(self, transaction: Transaction, frame_key: ShardKey, done: Done) -> None:
        """Add an executed transaction to the block."""
        self.gas_used += done.gas_used
        self.tips += done.tip
        if done.callees:
            self.callees[len(self.entries)] = done.callees
        self.entries.append(
            BodyEntry(transaction.raw, transaction.sender, frame_key, done.abandoned_gas)
        )
        self.receipts.append(
            Receipt(
                transaction.type,
                done.status,
                Gas(self.gas_used),
                bloom(done.logs) if done.logs else EMPTY_BLOOM,
                done.logs,
                done.gas_used,
                effective_gas_price(transaction, self.context.base_fee),
                done.contract,
            )
        )
        for credit in done.row_credits:
            key = credit.need.key
            self._row_credits[key] = (self._row_credits.get(key, 0) + credit.amount) & WORD_MAX

    def accessed_by(self, transaction: Transaction) -> Mapping[bytes, LockType]:
        """Everything that the last run has read or written, even in frames that failed."""
        context, journal = self.context, self.journal
        # Precompiled contracts are always warm, too. Nobody has read the balance of one that isn't loaded.
        loaded = [each for each in PRECOMPILES[context.fork] if each in journal.entries]
        always = WHOLE_SHARD_KEY, context.coinbase, *sorted(loaded)
        return journal.touches((*always, *transaction.warm_from_start))

    def rule(self, transaction: Transaction) -> Ruling:
        """What the quarantine lets the block do with a transaction. Ask before any work on it."""
        ruling = self.probation.rule(transaction.hash)
        if ruling is Ruling.REFUSE:
            self.witnesses.update(map(ShardKey, self.probation.witnesses))
        return ruling

    def refuse(self, transaction: Transaction, reason: str) -> None:
        """Record a transaction that no block can include at present."""
        self.invalid.append(Invalid(transaction.hash, reason))

    def learn(self, candidate: Candidate) -> None:
        """Record new knowledge about a transaction, for the pool."""
        self.learned[candidate.transaction.hash] = candidate
        if candidate.wants_turn:
            self.wants_turn = True
            self.turn_gas = max(self.turn_gas, candidate.transaction.gas_limit)

    def newest(self, candidate: Candidate) -> Candidate:
        """The candidate with everything that the lanes have learned about it."""
        learned = self.learned
        return learned.get(candidate.transaction.hash, candidate) if learned else candidate

    def rerouted(self, candidate: Candidate) -> Candidate:
        """The candidate with the right key, in case this shard knows better where its contract is."""
        key = self.true_key(candidate.transaction, candidate.frame_key)
        if key == candidate.frame_key or candidate.usual_key is not None:
            return candidate
        rerouted = replace(candidate, frame_key=key, runs_code=True)
        self.learn(rerouted)
        return rerouted

    def true_key(self, transaction: Transaction, frame_key: ShardKey) -> ShardKey:
        """The key of the transaction's target if this shard knows it to be a contract; otherwise `frame_key`.

        The contract may have been created while the transaction was on its way. Under the contract rule, a key that
        the sender has signed is never changed: it decides what the transaction can call.

        Portable code runs in its caller's shard, so the key is the sender's.
        """
        to, context = transaction.to, self.context
        is_fixed = transaction.to_key is not None and not context.any_key
        if to is None or to in context.everywhere or is_fixed:
            return frame_key
        if to in self._contract_keys:
            return self._contract_keys[to]
        contract = self.state.shard.contract(to)
        if contract is None:
            return frame_key
        is_named = transaction.to_key is not None and context.checks_places
        if is_named and self.state.shard.is_delegated(contract):
            return frame_key  # a user has a separate account under each key
        if context.any_key and self.state.shard.is_portable(contract):
            return transaction.origin_key
        if not self.state.shard.is_delegated(contract):
            self._contract_keys[to] = contract.shard_key
        return contract.shard_key

    def can_route(self, transaction: Transaction) -> bool:
        """Whether a transaction is a call that may run under any key, as long as it creates no contract."""
        is_plain_call = transaction.to is not None and transaction.from_key is None
        return is_plain_call and self.context.runs_anywhere

    def due_key(
        self,
        transaction: Transaction,
        usual_key: ShardKey | None = None,
        lender: Lender | None = None,
    ) -> ShardKey | None:
        """The key that the last run should have had, if another one can change its result. Raises KeysNeeded.

        `usual_key`: the key that the transaction had before it took a route. `lender`: that of the run.
        """
        state, context, had = self.state, self.context, self.journal.frame_key
        if (
            context.any_key
            and not self.journal.newborn
            and transaction.to_key is None
            and transaction.to
        ):
            return None  # most transactions, so they are spared the rest
        state.borrowed.missing.begin(is_scouting=False)
        state.borrowed.begin_loan((), lender)
        try:
            if context.checks_places:
                key = required_key(state, transaction, context)
            else:
                guess = had if usual_key is None else usual_key
                key = key_before_revision_4(state, transaction, context, guess)
        finally:
            state.borrowed.end_loan()
        return None if key == had else key

    def defer(self, candidate: Candidate) -> None:
        """Leave a transaction to a later lane."""
        self.deferred.setdefault(candidate.transaction.sender, []).append(candidate)

    # --- turns

    def ask_for_turn(self) -> None:
        """Record that a transaction of this shard's pool waits for a turn. The master hears it after the lane."""
        self.wants_turn = True

    def line_up_for_turn(self, transaction: Transaction) -> None:
        """Enter a transaction for this epoch's turn, or ask for a later one."""
        self.turn_gas = max(self.turn_gas, transaction.gas_limit)
        self.wants_turn |= not self.has_turn

    def note_turn(self) -> None:
        """Record that this shard locks all shards for a turn."""
        self.has_run_turn = True

    def release_kept_gas(self) -> None:
        """Let transactions use the gas that the block has kept for the turn."""
        self.kept_gas = 0


class Positions:
    """The positions of transactions in a body that may still grow."""

    def __init__(self, entries: Sequence[BodyEntry]) -> None:
        self._entries: Final = entries
        self._known: Final[dict[Hash32, int]] = {}

    def find(self, transaction_hash: Hash32, count: int) -> int | None:
        """The position of a transaction among the first `count`, which must exist."""
        known = self._known
        for position in range(len(known), count):
            known[keccak(self._entries[position].raw)] = position
        position_found = known.get(transaction_hash)
        return None if position_found is None or position_found >= count else position_found
