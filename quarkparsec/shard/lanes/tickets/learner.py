"""What a shard learns from the calls that it executes in lane 2, so that similar ones cost less.

- The call's *footprint* corrects the `predictor`: this shard's, and that of the sender's shard if the call should
  have run elsewhere. A call that lacks nothing is only looked at if the routes concern it, and it has no pattern.
- A *reference* (`state.visibility`) lets a contract's code run without any lock.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.permits import role_needs
from quarkparsec.shard.candidate import Kind
from quarkparsec.shard.lanes.frame_keys import can_route
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import NO_PREDICTION, Predictor
from quarkparsec.shard.lanes.routes import Router
from quarkparsec.shard.lanes.tallies import changes_of, main_contract
from quarkparsec.shard.lanes.tickets.loan import Loan
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.account import Spread
from quarkparsec.state.missing import is_variable
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import is_slot
from quarkparsec.wire.lanes import Footprint, StoredWord, Use

USES_MAX: Final = 128
"""A call that uses more accounts and slots teaches only its route."""

RECORDINGS_MAX: Final = 4
"""Runs of a round that record what they hash. Each takes as long as dozens of others."""

REFERENCES_MAX: Final = 8
"""Codes that a block carries although its shard has them, so that their contracts get references."""


class Learner:
    """Looks at the executed transactions of one shard in a round."""

    def __init__(self, work: Worklist, lane_router: LaneRouter, predictor: Predictor) -> None:
        self._draft: Final = work.draft
        self._meetings: Final = work.routes.meetings
        self._router: Final = Router(work, lane_router, predictor)
        self._predictor: Final = predictor
        self._referred: Final[set[Recipient]] = set()
        self._recordings = 0

    def wants_recording(self, task: Task, done: Done) -> bool:
        """Whether a call that has just run to its end should run again, and record what it hashes."""
        is_due = done.status and not task.hashed and (task.misses or self._lacks_pattern(task))
        if not is_due or task.kind is Kind.IN_TURN or self._recordings >= RECORDINGS_MAX:
            return False
        call, shard = task.transaction, self._draft.state.shard
        is_wanted = not task.misses or self._predictor.wants_preimages(call, task.needs, shard)
        self._recordings += is_wanted
        return is_wanted

    def learn(self, task: Task, loan: Loan, done: Done) -> None:
        """Learn from the transaction that the journal has just run on this loan."""
        call, shard, predicted = task.transaction, self._draft.state.shard, task.prediction
        # A failed call has mostly stopped early, and would spoil the pattern of those that succeed.
        if call.to is None or not (
            done.status or (task.misses and not self._predictor.knows(call, shard))
        ):
            return
        is_in_vain = not task.misses and self._has_borrowed_in_vain(task, loan)
        is_surprise = task.misses or task.hashed or predicted.lacks_reference or is_in_vain
        if not (is_surprise or (task.may_teach and self._is_misplaced(task))):
            return
        uses = [*self._uses(call, loan)]
        self._keep_references(uses, loan)
        footprint = Footprint(
            tuple(uses) if len(uses) <= USES_MAX else (),
            self._main_contract(task, done),
            tuple(self._places(uses[:USES_MAX])),
            tuple(task.hashed.values()),
            tuple(self._words(uses)) if len(uses) <= USES_MAX else (),
        )
        self._predictor.learn(call, footprint, shard, forgets=is_in_vain)
        if task.may_teach and done.status and self._is_misplaced(task):
            task.lesson = self._predictor.lesson(call, shard)

    def _has_borrowed_in_vain(self, task: Task, loan: Loan) -> bool:
        """Whether a call has used nothing of what was predicted. Then the next one might take lane 1."""
        if not task.prediction.needs:
            return False
        journal = self._draft.journal
        # The sender comes first, and is borrowed in any case.
        used = chain(
            journal.accessed, journal.contracts.spread_slots, task.transaction.warm_from_start[1:]
        )
        return not loan.has_lent(used)

    # --- routes

    def _is_free(self, task: Task) -> bool:
        """Whether the call that has just run could have run in any shard."""
        call, draft = task.transaction, self._draft
        is_pinned = task.submitted.usual_key == draft.journal.frame_key
        return can_route(call, draft.context) and not (is_pinned or draft.journal.has_given_key)

    def _lacks_pattern(self, task: Task) -> bool:
        """Whether the call that has just run needs a pattern before it can follow the epoch's routes."""
        if task.prediction is not NO_PREDICTION or not task.may_teach or not self._is_free(task):
            return False
        call = task.transaction
        hot = self._meetings.keys() & changes_of(self._draft.journal, call)
        return any(map(self._needs_formula, hot)) or self._router.leaves(call, task.usual_key)

    def _needs_formula(self, key: bytes) -> bool:
        """Whether a hot slot meets in another shard, or is an entry of a mapping, whose holder a formula names."""
        meets_here = self._draft.state.shard.owns(ShardKey(self._meetings[key]))
        return not (meets_here and is_variable(Slot(key[RECIPIENT_BYTES:])))

    def _is_misplaced(self, task: Task) -> bool:
        """Whether this shard would have sent the call that has just run to another shard."""
        route = self._router.route(task.transaction, task.usual_key)
        return not self._draft.state.shard.owns(route.key) and self._is_free(task)

    def _main_contract(self, task: Task, done: Done) -> Recipient | None:
        """A call that has failed, or changed no storage, says nothing about where similar ones write."""
        draft, call = self._draft, task.transaction
        is_known = done.status and draft.journal.originals and self._is_free(task)
        if is_known and not draft.state.runs_with_caller(call.to or call.sender):
            main = main_contract(changes_of(draft.journal, call), task.usual_key)
            return None if main is None else main.recipient
        forecast = self._predictor.forecast(call, draft.state.shard)
        return None if forecast is None else forecast.main

    # --- the footprint

    def _uses(self, call: Transaction, loan: Loan) -> Iterator[Use]:
        """What the call has used in any shard, apart from its sender's account and role, and new contracts.

        What it puts back as it was, such as a guard against reentrancy, it only reads: other tickets can share that.
        """
        journal, changed = self._draft.journal, self._draft.journal.changed()
        spread = journal.contracts.spread_slots
        taken = [need.key for need in loan.used(())]
        keys = {
            *journal.accessed,
            *journal.touched,
            *journal.originals,
            *call.warm_from_start,
            *taken,
        }
        roles = [need.key for need in role_needs(call, self._draft.context.permissions)]
        locks = {
            key: LockType(key in changed) for key in sorted(keys.difference(roles).union(spread))
        }
        slots = dict(self._slots(locks))
        yield from (Use(key, lock_type) for key, lock_type in slots.items())
        with_slots = {key[:RECIPIENT_BYTES] for key in slots}
        left_out = {call.sender, *self._draft.state.spread.used_parts()}
        for key, lock_type in locks.items():
            if len(key) == RECIPIENT_BYTES and key not in left_out:
                yield from self._account(Recipient(key), lock_type, has_slots=key in with_slots)

    def _slots(self, locks: Mapping[bytes, LockType]) -> Iterator[tuple[bytes, LockType]]:
        """The loaded slots among the keys. The slots of parts become those of their spread contracts."""
        journal = self._draft.journal
        for key, lock_type in locks.items():
            recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            entry = journal.entries.get(recipient)
            if is_slot(key) and entry is not None and slot in entry.storage and not entry.created:
                yield journal.contracts.spread_slots.get(key, recipient) + slot, lock_type

    def _words(self, uses: Iterable[Use]) -> Iterator[StoredWord]:
        """The words in the used slots, before and after the call."""
        journal = self._draft.journal
        parts = {
            it + key[RECIPIENT_BYTES:]: key for key, it in journal.contracts.spread_slots.items()
        }
        for name in [use.key for use in uses if is_slot(use.key)]:
            key = parts.get(name, name)
            entry = journal.entries[Recipient(key[:RECIPIENT_BYTES])]
            after = entry.storage[Slot(key[RECIPIENT_BYTES:])]
            before = journal.originals.get(key, after)
            yield StoredWord(name, scalar_bytes(before), scalar_bytes(after))

    def _account(
        self, recipient: Recipient, lock_type: LockType, *, has_slots: bool
    ) -> Iterator[Use]:
        state = self._draft.state
        entry, known = state.journal.entries.get(recipient), state.shard.contract(recipient)
        if entry is None:
            if state.borrowed.reference(recipient) is not None:
                yield Use(recipient, None)
        elif not entry.created:
            is_contract = entry.has_code and not state.shard.is_delegated(entry)
            # A call that borrows a contract beside its reference, and not for a slot, reads its balance.
            is_for_slot = has_slots and entry.spread is not Spread.STORAGE
            reads_balance = known is not None and known is not entry and not is_for_slot
            is_read = reads_balance or recipient in state.journal.touched or not is_contract
            yield Use(recipient, lock_type if is_read else None)

    def _places(self, uses: list[Use]) -> Iterator[tuple[Recipient, ShardKey]]:
        """Where the used contracts live. A user's other accounts only concern the transaction that names them."""
        state = self._draft.state
        for recipient in [Recipient(use.key) for use in uses if not is_slot(use.key)]:
            entry = state.journal.entries.get(recipient) or state.borrowed.reference(recipient)
            is_placed = entry and (entry.has_code or entry.shard_key != home_key(recipient))
            if entry and is_placed and recipient not in state.borrowed.named:
                yield recipient, entry.shard_key

    def _keep_references(self, uses: list[Use], loan: Loan) -> None:
        """Let this shard keep references to the contracts of which a call has only needed the code."""
        with_slots = {use.key[:RECIPIENT_BYTES] for use in uses if is_slot(use.key)}
        for use in uses if self._draft.context.runs_anywhere else ():
            recipient = Recipient(use.key)
            has_room = len(self._referred) < REFERENCES_MAX or recipient in self._referred
            if (
                has_room
                and use.lock_type is None
                and recipient not in with_slots
                and (code := self._draft.state.code_without_reference(recipient))
            ):
                loan.add_code(recipient, code)
                self._referred.add(recipient)
