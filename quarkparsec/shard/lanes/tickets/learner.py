"""What a shard learns from the calls that it executes in lane 2, so that similar ones cost less.

- A *hint* (`hints`) says what to lock from the start.
- A *reference* (`state.visibility`) lets a contract's code run without any lock.
- A *route* (`lanes.routes`) names a shard that would have had to borrow less.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.routes import better_route
from quarkparsec.shard.lanes.tickets.hints import Hints
from quarkparsec.shard.lanes.tickets.loan import Loan
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.types import LockType, Recipient
from quarkparsec.wire.borrowing import Need, is_code, is_slot
from quarkparsec.wire.lanes import Needs, Route

ROUTE_SAMPLING: Final = 32
"""One in so many calls has its route checked although its hint was right. That costs a tenth of a swap."""

REFERENCES_MAX: Final = 8
"""Codes that a block carries although its shard has them, so that their contracts get references."""


class Learner:
    """Looks at the executed transactions of one shard in a round."""

    def __init__(self, draft: BlockDraft, hints: Hints, shard_count: int) -> None:
        self._draft: Final = draft
        self._hints: Final = hints
        self._shard_count: Final = shard_count
        self._referred: Final[set[Recipient]] = set()

    def learn(self, task: Task, loan: Loan, done: Done) -> None:
        """Learn from the transaction that the journal has just run on this loan."""
        if is_surprise := self._is_surprise(task, loan):
            self._correct_hint(task.transaction, loan)
        if done.status and (is_surprise or task.index % ROUTE_SAMPLING == 0):
            task.route = self._route_of(task)

    def _is_surprise(self, task: Task, loan: Loan) -> bool:
        """Whether the hint for an executed transaction wasn't good enough."""
        if task.has_missed:
            return True
        transaction, journal = task.transaction, self._draft.journal
        # The sender comes first, and is borrowed in any case.
        has_borrowed = loan.has_lent(chain(journal.accessed, transaction.warm_from_start[1:]))
        return not journal.contracts.spread_slots and has_borrowed != bool(
            self._hints.of(transaction)
        )

    def _route_of(self, task: Task) -> Route | None:
        """Where an executed call should have run, if not here."""
        call, journal, usual_key = task.transaction, self._draft.journal, task.submitted.usual_key
        is_free = usual_key != journal.frame_key and self._draft.can_route(call)
        if (
            not (call.to and is_free and journal.originals)
            or journal.newborn
            or self._draft.state.runs_with_caller(call.to)
        ):
            return None
        key = journal.frame_key if usual_key is None else usual_key
        return better_route(self._draft.state, call, key, self._shard_count)

    def _correct_hint(self, transaction: Transaction, loan: Loan) -> None:
        """Correct the hint for the sender's next call."""
        state = self._draft.state
        accessed, parts = self._draft.accessed_by(transaction), state.spread.used_parts()
        # What a call puts back as it was, such as a guard against reentrancy, can be shared with other tickets.
        changed = {
            key: lock
            for key, lock in accessed.items()
            if lock is LockType.WRITE and state.borrowed.has_changed(key)
        }
        needs = [
            need
            for need in loan.used(accessed, changed)
            if need.recipient not in parts and self._will_be_needed(need, transaction)
        ]
        self._hints.learn(transaction, self._keep_references(needs, loan))

    def _keep_references(self, needs: Sequence[Need], loan: Loan) -> Needs:
        """Let this shard keep references to the contracts of which a call has only needed the code. Returns the other
        needs."""
        journal, referred = self._draft.journal, set[bytes]()
        with_state = {need.recipient for need in needs if is_slot(need.key)} | journal.touched
        for need in needs if self._draft.context.runs_anywhere else ():
            has_room = len(self._referred) < REFERENCES_MAX or need.recipient in self._referred
            if (
                has_room
                and need.recipient not in with_state
                and (code := self._draft.state.code_without_reference(need.recipient))
            ):
                loan.add_code(need.recipient, code)
                self._referred.add(need.recipient)
                referred.add(need.key)
        return tuple([need for need in needs if need.key not in referred])

    def _will_be_needed(self, need: Need, transaction: Transaction) -> bool:
        """Whether a need belongs in a hint. The sender is known anyway, and a new contract and all code stay here."""
        journal = self._draft.journal
        entry = journal.entries.get(need.recipient)
        if (
            need.key == transaction.sender
            or is_code(need.key)
            or (entry is not None and entry.created)
        ):
            return False
        return not (
            need.key == need.recipient
            and need.lock_type is LockType.READ
            and self._draft.state.has_portable_code(need.recipient)
        )
