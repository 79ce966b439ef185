"""Serial execution of one block's transactions across all shards.

Each transaction is one execution leg, so its position alone orders it in the block. It runs in the shard of its
target, and borrows directly from the other shards' drafts. Nothing else runs meanwhile, so it needs no locks, and no
second run for missing accounts.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.commitments import list_roots
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.legs import ExecutionLeg, Intervention, WriteSet
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.transaction import Transaction
from quarkparsec.development.amendments import Amendment
from quarkparsec.errors import ExecutionFault
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.orders import open_order
from quarkparsec.runners.outcome import Done, Failed, NeedKeys
from quarkparsec.shard.blocks.building import BuiltBlock, build_block, with_list_parts
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.frame_keys import FrameKeys
from quarkparsec.shard.lanes.legs import (
    apply_write_set,
    end_leg,
    include_in_leg,
    intervene,
    run_in_leg,
    sweep,
)
from quarkparsec.shard.lanes.opening import BlockHash, open_block
from quarkparsec.state.resolving import resolve
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import (
    Address,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.epoch import Tickets

RUNS_MAX: Final = 4
"""The most runs of one transaction. It only runs again if an account isn't under the shard key that it names."""

_NO_TICKETS: Final = {ShardId(0): Tickets(0, 1, 0)}


class Sealed(NamedTuple):
    """A block that is built, but not yet committed."""

    root: RootBlock
    shards: Mapping[ShardId, BuiltBlock]
    failures: Mapping[Hash32, Done]
    """The results of the block's failed transactions, by hash."""
    printed: Sequence[bytes]
    """The call data of the block's console.log calls."""


class Sequencer:
    """Builds one block. It changes neither the databases nor the shards' states."""

    def __init__(
        self,
        genesis: Genesis,
        states: Sequence[ShardState],
        parent: RootBlock,
        plan: EpochPlan,
        block_hash: BlockHash,
    ) -> None:
        self._states, self._parent, self._plan = states, parent, plan
        self._printed: Final[list[bytes]] = []
        order = open_order(parent, plan._replace(tickets=_NO_TICKETS), ShardId(0))
        opening = open_block(genesis, parent.hash, order, block_hash)
        self._opening: Final = opening._replace(
            context=opening.context._replace(console=self._printed.append)
        )
        self._drafts: Final[dict[ShardId, BlockDraft]] = {}
        self._participants: Final = {state.shard_id for state in states if state.sweep}
        self._failures: Final[dict[Hash32, Done]] = {}
        self._position = 0
        self._gas_left: int = opening.context.header_gas_limit
        self.count = 0
        """The number of transactions included so far."""

    def amend(self, amendments: Iterable[Amendment]) -> None:
        """Include `amendments` as interventions. Call this before any transaction runs."""
        for amendment in amendments:
            self._position += 1
            intervene(
                self._draft_at(amendment.shard_key),
                Intervention(self._position, 0, (amendment.copy,)),
            )
            self._participants.add(self._shard_of(amendment.shard_key))

    def run(self, candidate: Candidate) -> Failed | None:
        """Execute `candidate` and include it. Return None, or why it can't be included."""
        return self._run(candidate.transaction, self._frame_key(candidate))

    def _run(self, transaction: Transaction, key: ShardKey) -> Failed | None:
        """Execute `transaction` in the shard of `key`, or again under the right key.

        Return why it failed, or None.
        """
        if transaction.gas_limit > self._gas_left:
            return Failed("gas limit reached", False)
        shard_id, draft, places = self._shard_of(key), self._draft_at(key), dict(transaction.named)
        printed = len(self._printed)
        for _ in range(RUNS_MAX):
            del self._printed[printed:]
            lender = _Lender(self._draft_at, draft.state.shard.owns, places)
            # The sender's account replaces any entry that this shard has for the same recipient.
            sender = lender.account(transaction.sender, transaction.origin_key)
            try:
                outcome = run_in_leg(
                    draft, () if sender is None else (sender,), transaction, key, lender=lender
                )
            except ExecutionFault as fault:
                outcome = Failed(str(fault), True)
            if not isinstance(outcome, NeedKeys):
                break
            places |= {need.recipient: need.shard_key for need in outcome.needs}
        if not isinstance(outcome, Done):
            return (
                outcome
                if isinstance(outcome, Failed)
                else Failed("its accounts aren't under the keys that it names", True)
            )
        if (required_key := FrameKeys(draft).required_key(transaction, lender=lender)) is not None:
            draft.journal.rollback(0)
            del self._printed[printed:]
            return self._run(transaction, required_key)
        self._position += 1
        include_in_leg(draft, transaction, outcome)
        end_leg(draft, ExecutionLeg(self._position, self._position, lender.borrowed()))
        self._apply_write_sets(lender, draft.state.borrowed.returned())
        self._participants.add(shard_id)
        self._gas_left, self.count = self._gas_left - outcome.gas_used, self.count + 1
        if not outcome.status:
            self._failures[transaction.hash] = outcome
        return None

    def seal(
        self, *, upcoming: tuple[RuleChange, ...] | None = None, splits: bool = False
    ) -> Sealed:
        """Pay the coinbase, and build the shard blocks and the root block."""
        parent = self._parent
        self._send_row_credits()
        fees = Wei(parent.fees_pending + sum(draft.tips for draft in self._drafts.values()))
        paid = self._coinbase_shard() if fees else None
        participants = tuple(sorted(self._participants))
        built = {}
        for shard_id in participants:
            draft = self._draft_at(ShardKey(shard_id))
            opening = self._opening._replace(parent_hash=parent.summaries[shard_id].block_hash)
            built[shard_id] = build_block(
                self._states[shard_id], draft, fees if shard_id == paid else Wei(0), opening
            )
        outlines = {
            shard_id: block.summary.outline for shard_id, block in built.items() if block.receipts
        }
        roots = list_roots(
            self.count,
            [with_list_parts(built[shard_id], outlines).list_parts for shard_id in outlines],
        )
        summaries = {shard_id: block.summary for shard_id, block in built.items()}
        plan = self._plan._replace(participants=participants)
        root = build_root_block(
            parent, plan, summaries, fees, splits=splits, roots=roots, upcoming=upcoming
        )
        return Sealed(root, built, self._failures, self._printed)

    def _frame_key(self, candidate: Candidate) -> ShardKey:
        """Return the key under which `candidate` runs.

        Its target may be newer than it, so the home is checked, too.
        """
        key = candidate.frame_key
        better = FrameKeys(self._draft_at(key)).corrected_key(candidate.transaction, key)
        if (
            better == key
            and candidate.transaction.to is not None
            and not candidate.transaction.named
        ):
            return FrameKeys(self._draft_at(home_key(candidate.transaction.to))).corrected_key(
                candidate.transaction, key
            )
        return better

    def _apply_write_sets(self, lender: _Lender, returned: Iterable[EntryCopy]) -> None:
        """Write the `returned` copies back to the shards that lent them, and make all lenders participants."""
        by_shard: dict[ShardId, list[EntryCopy]] = {
            self._shard_of(key): [] for key in lender.keys.values()
        }
        for copy in returned:
            by_shard[self._shard_of(lender.keys[copy.recipient])].append(copy)
        for shard_id, copies in by_shard.items():
            if copies:
                apply_write_set(
                    self._drafts[shard_id], WriteSet(self._position, self._position, tuple(copies))
                )
        self._participants.update(by_shard)

    def _send_row_credits(self) -> None:
        """Deliver the drafts' row credits, as lane 3 would.

        Only non-development chains defer any to a block's end.
        """
        for source, draft in sorted(self._drafts.items()):
            for credit in draft.sent_row_credits:
                arrived = self._draft_at(credit.need.shard_key).credits
                arrived[source] = (*arrived.get(source, ()), credit)
                self._participants.add(self._shard_of(credit.need.shard_key))

    def _coinbase_shard(self) -> ShardId:
        """Return the shard where the coinbase lives.

        Make it a participant, and also the home, which an audit reads.
        """
        coinbase = self._opening.context.coinbase
        contract = self._draft_at(home_key(coinbase)).state.shard.contract(coinbase)
        shard_id = self._shard_of(home_key(coinbase) if contract is None else contract.shard_key)
        self._participants.update((shard_id, self._shard_of(home_key(coinbase))))
        return shard_id

    def _draft_at(self, key: ShardKey) -> BlockDraft:
        """Return the draft of the shard that owns `key`.

        On first use, create it and do its garbage collection step.
        """
        shard_id = self._shard_of(key)
        draft = self._drafts.get(shard_id)
        if draft is None:
            state, context = self._states[shard_id], self._opening.context
            draft = self._drafts[shard_id] = BlockDraft(
                context.working_state(state, state.place), context
            )
            sweep(draft, state)
        return draft

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, len(self._states))


class _Lender:
    """Lends one run of a transaction the accounts that it touches in other shards, and records the loan."""

    def __init__(
        self,
        draft_at: Callable[[ShardKey], BlockDraft],
        is_own: Callable[[ShardKey], bool],
        places: Mapping[Recipient, ShardKey],
    ) -> None:
        """`places`: the shard keys of accounts that must not be looked up at their homes."""
        self._draft_at, self._is_own, self._places = draft_at, is_own, places
        self.keys: Final[dict[Recipient, ShardKey]] = {}
        """The shard key under which each account was borrowed."""
        self._copies: Final[dict[Recipient, EntryCopy]] = {}
        self._words: Final[dict[Recipient, dict[Slot, bytes]]] = {}

    def account(
        self, recipient: Recipient, shard_key: ShardKey | None, slot: Slot | None = None
    ) -> EntryCopy | None:
        key = self._places.get(recipient, home_key(recipient)) if shard_key is None else shard_key
        if recipient in self._copies:
            return None
        found = resolve(
            recipient, key, lambda at: None if self._is_own(at) else self._lend(recipient, at)
        )
        if found is None:
            return None
        self.keys[recipient], self._copies[recipient] = found
        self._words[recipient] = {}
        return found.copy

    def has_word(self, recipient: Recipient, slot: Slot) -> bool:
        """Return True, so that a row credit is added at once, and the next transaction sees it."""
        return True

    def word(self, recipient: Recipient, slot: Slot) -> int | None:
        ((_, word),) = self._lend(recipient, self.keys[recipient], (slot,)).slots
        self._words[recipient][slot] = word
        return int.from_bytes(word, "big")

    def code(self, recipient: Recipient) -> bytes:
        if recipient not in self._copies:
            return b""
        code = self._lend(recipient, self.keys[recipient], with_code=True).code
        self._copies[recipient] = replace(self._copies[recipient], code=code)
        return code

    def borrowed(self) -> tuple[EntryCopy, ...]:
        """Return the copies that the transaction borrowed, with the words that it read, as they were before it."""
        return tuple(
            [
                replace(copy, slots=tuple(sorted(self._words[recipient].items())))
                for recipient, copy in sorted(self._copies.items())
            ]
        )

    def _lend(
        self,
        recipient: Recipient,
        key: ShardKey,
        slots: Sequence[Slot] = (),
        *,
        with_code: bool = False,
    ) -> EntryCopy:
        return self._draft_at(key).state.shard.lend(
            Address(recipient, key), slots, with_code=with_code
        )
