"""Executes a block's body again, leg by leg, and records what each leg accessed.

It calls the product's functions in the same order as `quarkparsec.shard.blocks.replay`, and reads the journal after
each.
"""

from typing import Final

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import Credit, ExecutionLeg, TicketLeg, WriteSet
from quarkparsec.chain.receipt import BlockReceipts
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done, Outcome
from quarkparsec.runners.transfer import debit
from quarkparsec.runners.trial import Trial
from quarkparsec.runners.validity import check
from quarkparsec.shard.blocks.building import BuiltBlock, build_block
from quarkparsec.shard.blocks.replay import Watch
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.legs import apply_write_set, end_leg, run_in_leg, sweep
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import Epoch, Lane, ShardKey
from tests.serializability.recording import RecordingState
from tests.serializability.step import Place, Step
from tests.serializability.violation import Violation, require


class Reexecution:
    """The second execution of one block."""

    def __init__(self, state: ShardState, block: ShardBlock, opening: Opening) -> None:
        self.steps: Final[list[Step]] = []
        self._state: Final = state
        self._block: Final = block
        self._opening: Final = opening
        self._working: Final = RecordingState(state, opening.context.history_contract)
        self._journal: Final = self._working.journal
        self._draft: Final = BlockDraft(self._working, opening.context)
        self._draft.begin_spreading(opening.spreading, state)
        self._entries: Final = iter([_decode(block, index) for index in range(len(block.entries))])

    @property
    def receipts(self):
        """The receipts of the transactions that have been executed."""
        return BlockReceipts.with_blooms(self._draft.receipts)

    def run(self, watch: Watch) -> BuiltBlock:
        """Execute all lanes and rebuild the block. Raises Violation if the block differs.

        `watch` looks at the state after each leg, as in a replay.
        """
        block, legs = self._block, self._block.legs
        sweep(self._draft, self._state)
        for _ in range(block.in_shard_count):
            self._run_in_shard()
        self._run_tickets(watch)
        self._run_transfers()
        self._note_credits()
        self._draft.credits = {each.source: each.credits for each in legs.credits}
        built = build_block(self._state, self._draft, block.fees, self._opening)
        require(
            built.hash == block.hash,
            f"another block {block.number} comes out of a replay",
        )
        return built

    def _run_in_shard(self) -> None:
        transaction, to_key, trial = next(self._entries)
        draft = self._draft
        outcome = execute(self._working, transaction, to_key, draft.context, draft.gas_left, trial)
        self._note(self._place(Lane.IN_SHARD), transaction, to_key, _done(outcome))

    def _run_tickets(self, watch: Watch) -> None:
        watch(self._working, None)
        for leg in self._block.legs.tickets:
            self._run_ticket(leg)
            watch(self._working, leg)

    def _run_ticket(self, leg: TicketLeg) -> None:
        place = Place(Epoch(self._block.number), Lane.TICKETS, leg.position, leg.ticket)
        if isinstance(leg, ExecutionLeg):
            for index in range(leg.size):
                transaction, to_key, trial = next(self._entries)
                borrowed = () if index else leg.borrowed
                outcome = run_in_leg(self._draft, borrowed, transaction, to_key, trial)
                self._working.keep_for_leg()
                self._note(place, transaction, to_key, _done(outcome), leg)
            end_leg(self._draft, leg)
            return
        assert isinstance(leg, WriteSet)  # the simulated chains are no development chains
        apply_write_set(self._draft, leg)
        self.steps.append(self._step(place)._replace(leg=leg))

    def _run_transfers(self) -> None:
        journal, draft = self._journal, self._draft
        for transaction, to_key, _ in self._entries:
            journal.begin_transaction(to_key, transaction.named)
            terms = check(self._working, transaction, draft.context, draft.gas_left)
            done = debit(journal, transaction, terms)
            self._note(self._place(Lane.TRANSFERS), transaction, to_key, done)
            draft.transfer_count += 1

    def _note_credits(self) -> None:
        """Record the entries and rows that lane 4 will write. It reads none of them."""
        for source in self._block.legs.credits:
            for credit in source.credits:
                step = self._step(self._place(Lane.CREDITS))
                key = credit.recipient if isinstance(credit, Credit) else credit.need.key
                access = step.access._replace(writes=frozenset((key,)))
                self.steps.append(step._replace(access=access, credit=credit))

    def _note(
        self,
        place: Place,
        transaction: Transaction,
        to_key: ShardKey,
        done: Done,
        leg: TicketLeg | None = None,
    ) -> None:
        self._draft.include(transaction, to_key, done)
        step = self._step(place)
        self.steps.append(
            step._replace(transaction=transaction, to_key=to_key, done=done, leg=leg)
        )

    def _step(self, place: Place) -> Step:
        return Step(place, self._state.shard_id, self._journal.take_access())

    def _place(self, lane: Lane) -> Place:
        return Place(Epoch(self._block.number), lane, self._state.shard_id, len(self.steps))


def _decode(block: ShardBlock, index: int) -> tuple[Transaction, ShardKey, Trial]:
    entry = block.entries[index]
    transaction = decode_transaction(entry.raw, entry.sender)
    return transaction, entry.frame_key, Trial(entry.abandoned_gas)


def _done(outcome: Outcome) -> Done:
    if not isinstance(outcome, Done):
        raise Violation(f"a block holds a transaction that it can't hold: {outcome}")
    return outcome
