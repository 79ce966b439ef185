"""A batch: the transactions that run on one loan, and which of them are left to the next one.

A run that can't succeed is wasted. So a transaction is *postponed* without a run if

- a lender has skipped one of its slots (`participant`);
- a stored word isn't what its prediction has guessed (`lanes.stored_words`);
- an earlier one has just missed for lack of a code or a pattern that it lacks, too.

That happens only a few times in a round. The first transaction of each submission always waits for its slots, so no
transaction is postponed for ever.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from quarkparsec.broker.agent import Agent
from quarkparsec.shard.lanes.predictor import NO_PREDICTION
from quarkparsec.shard.lanes.tickets.loan import Loan
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.types import SELECTOR_BYTES, Recipient, ShardId
from quarkparsec.wire.borrowing import is_code

Sender = tuple[ShardId, Recipient]


@dataclass(slots=True, eq=False)
class Submission:
    """A Submit that this shard has heard."""

    source: ShardId
    number: int
    tasks: list[Task]
    deadline_ms: int
    commits: list[Agent] = field(default_factory=list)
    """Agents whose commits must finish before this submission is answered."""


class WaitingCall(NamedTuple):
    """A transaction that waits here."""

    task: Task
    submission: Submission
    sender: Sender


@dataclass(slots=True)
class Batch:
    """A batch that hasn't been committed yet."""

    calls: deque[WaitingCall]
    """The transactions that are still to run."""
    left_ms: float
    """The time that the block had left for light calls when the batch was formed."""
    loan: Loan | None = None
    held_back: dict[Sender, Task] = field(default_factory=dict)
    """The senders whose next transaction wasn't executed, each with that one."""
    has_guesses: bool = False
    """Whether a prediction rests on a stored word of another shard."""
    executed: int = 0
    missed_again: int = 0
    has_rivals: bool = False
    """Whether a submission has arrived since the batch was formed."""
    _unserved: set[Task] = field(default_factory=set)
    """The transactions for which the loan doesn't suffice."""
    _followers: set[Task] = field(default_factory=set)
    """The transactions that would only find out what another one has found."""

    def awaited(self) -> set[bytes]:
        """The keys for which the batch waits if another ticket holds them."""
        return {key for task in self._tasks() if task.insists for key in task.expected_keys()}

    def open(self, loan: Loan) -> set[bytes]:
        """Take the loan. Returns the slots that its lenders have skipped."""
        self.loan, skipped = loan, loan.skipped()
        for task in self._tasks():
            if skipped and not skipped.isdisjoint(task.expected_keys()):
                task.has_given_way = True
                self._unserved.add(task)
            if guesses := task.prediction.guesses:
                self.has_guesses = True
                if not all(loan.has(key, word) for key, word in guesses):
                    self._unserved.add(task)
        return skipped

    def leaves_out(self, task: Task, sender: Sender) -> bool:
        """Whether the next transaction gets no run in this batch."""
        if (earlier := self.held_back.get(sender)) is not None:
            task.has_given_way |= earlier.has_given_way
            return True
        is_postponed = task in self._followers or (task in self._unserved and task.postpone())
        if is_postponed or task.refusal is not None:
            self.held_back[sender] = task
        return sender in self.held_back

    def spare_followers(self, scout: Task) -> bool:
        """Postpone the transactions that would miss as this one has. Returns whether there are new ones.

        The first of each submission still run, because one may never finish.
        """
        codes = {need.recipient for need in scout.lacking if is_code(need.key)}
        is_unknown, count = scout.prediction is NO_PREDICTION, len(self._followers)
        for task in self._tasks() if codes or is_unknown else ():
            if task.may_teach or task in self._followers:
                continue
            if task.prediction is NO_PREDICTION:
                follows = is_unknown and _function(task) == _function(scout)
            else:
                needed = [need.recipient for need in task.prediction.needs]
                follows = not codes.isdisjoint(needed)
            if follows:
                self._followers.add(task)
        return len(self._followers) > count

    def _tasks(self) -> Iterator[Task]:
        return (call.task for call in self.calls)


def _function(task: Task) -> tuple[Recipient | None, bytes]:
    return task.transaction.to, task.transaction.data[:SELECTOR_BYTES]
