"""Sends the transactions of a shard's senders to the shards that execute them, and takes the answers.

Each destination has one submission at a time. It holds as many transactions as a block could, first one of each
sender, then a second, and so on. A sender's next transactions for another destination wait for the answer, so its
nonces stay in order. Transfers to other shards are only submitted if a call follows them; the others are left to lane
3, which needs no locks. If a transaction isn't executed, it and the later ones of its sender wait for another epoch.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import count
from typing import Final

from msgspec.structs import replace

from quarkparsec.broker.broker import TicketEnding
from quarkparsec.limits import RESEND_MS, TRANSACTION_BYTES_MAX
from quarkparsec.shard.candidate import Candidate, DryRun
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire.lanes import (
    NotExecuted,
    Obstacle,
    Outgoing,
    Submit,
    SubmitResponse,
    Submitted,
)

SUBMISSION_BYTES_MAX: Final = TRANSACTION_BYTES_MAX
"""Of several transactions together. So a submission fits in a frame wherever a single transaction does."""

_NEED_BYTES: Final = 64
_ENDINGS: Final = {
    Obstacle.INVALID: TicketEnding.INVALID,
    Obstacle.NEEDS_DRY_RUN: TicketEnding.NEEDS_DRY_RUN,
}


@dataclass(slots=True)
class _Sent:
    """A submission without an answer."""

    item: Submit
    candidates: list[Candidate]
    said_ms: int


class Submitter:
    """The submissions of one shard in a round."""

    def __init__(self, draft: BlockDraft, lane_router: LaneRouter, deadline_ms: int) -> None:
        self._draft: Final = draft
        self._lane_router: Final = lane_router
        self._deadline_ms: Final = deadline_ms
        self._numbers: Final = count(1)
        self._ready: Final = defaultdict[ShardId, deque[Recipient]](deque)
        """By destination, the senders whose next transaction can be submitted."""
        self._sent: Final[dict[ShardId, _Sent]] = {}
        self._gas_left: Final = defaultdict[ShardId, int](lambda: draft.context.gas_limit)
        """What each destination's block had left at its last answer."""
        for sender in draft.deferred:
            self._line_up(sender)

    @property
    def is_idle(self) -> bool:
        """Whether everything has been submitted and answered."""
        return not (self._sent or self._ready)

    @property
    def wake_ms(self) -> int | None:
        """When a submission is to be repeated."""
        return min((each.said_ms + RESEND_MS for each in self._sent.values()), default=None)

    def submit(self, now_ms: int) -> list[Outgoing]:
        """Submit what is ready, and repeat what has had no answer for too long."""
        said: list[Outgoing] = []
        for destination, sent in self._sent.items():
            if now_ms - sent.said_ms >= RESEND_MS:
                sent.said_ms = now_ms
                said.append((destination, sent.item))
        for destination in sorted(self._ready.keys() - self._sent.keys()):
            senders = self._ready.pop(destination)
            if now_ms < self._deadline_ms and (candidates := self._choose(destination, senders)):
                item = Submit(next(self._numbers), tuple(map(self._submitted, candidates)))
                self._sent[destination] = _Sent(item, candidates, now_ms)
                said.append((destination, item))
            else:
                for sender in senders:
                    self._draft.deferred[sender].clear()
                senders.clear()
            if senders:
                self._ready[destination] = senders
        return said

    def hear(self, source: ShardId, answer: SubmitResponse) -> None:
        """Take an answer. The senders whose transactions were all executed can go on."""
        sent = self._sent.get(source)
        if sent is None or sent.item.number != answer.number:
            return
        del self._sent[source]
        self._gas_left[source] = answer.gas_left
        executed = len(sent.candidates) - len(answer.refusals)
        self._draft.tickets.endings[TicketEnding.EXECUTED] += executed
        for refusal in answer.refusals:
            self._put_off(sent.candidates[refusal.index], refusal)
        for sender in dict.fromkeys([each.transaction.sender for each in sent.candidates]):
            self._line_up(sender)

    def _line_up(self, sender: Recipient) -> None:
        row = self._draft.deferred[sender]
        if takes_tickets(row, self._lane_router):
            self._ready[self._lane_router.destination_of(row[0])].append(sender)

    def _choose(self, destination: ShardId, senders: deque[Recipient]) -> list[Candidate]:
        """Take the transactions of a submission. The senders of which it has none stay in line."""
        router, chosen, again = self._lane_router, list[Candidate](), deque[Recipient]()
        gas, size = self._gas_left[destination], 0
        while (senders or again) and gas > 0:
            line = senders or again
            row = self._draft.deferred[line[0]]
            transaction = row[0].transaction
            size += len(transaction.raw) + _NEED_BYTES * (2 + len(row[0].needs))
            if chosen and size > SUBMISSION_BYTES_MAX:
                break
            line.popleft()
            if transaction.gas_limit > self._gas_left[destination]:
                row.clear()
                continue
            gas -= transaction.gas_limit
            chosen.append(row.pop(0))
            if takes_tickets(row, router) and router.destination_of(row[0]) == destination:
                again.append(transaction.sender)
        return chosen

    def _submitted(self, candidate: Candidate) -> Submitted:
        transaction = candidate.transaction
        return Submitted(
            transaction.raw,
            transaction.sender,
            transaction.gas_limit,
            candidate.frame_key,
            self._lane_router.needs_of(candidate),
            candidate.abandoned_gas,
            candidate.dry_run is DryRun.DONE,
            candidate.is_overdue,
        )

    def _put_off(self, candidate: Candidate, refusal: NotExecuted) -> None:
        """Handle a transaction that wasn't executed: refuse it if it is invalid, otherwise keep what its runs have
        found."""
        draft, transaction, obstacle = self._draft, candidate.transaction, refusal.obstacle
        draft.tickets.endings[_ENDINGS.get(obstacle, TicketEnding.LATER)] += 1
        draft.deferred[transaction.sender].clear()
        if obstacle is Obstacle.INVALID:
            draft.refuse(transaction, refusal.reason)
            return
        needs = {need.key: need for need in (*candidate.needs, *refusal.needs)}
        gas_used = refusal.abandoned_gas - candidate.abandoned_gas
        known = candidate.abandoned(gas_used, tuple(needs.values()))
        if obstacle is Obstacle.NEEDS_DRY_RUN:
            known = replace(known, dry_run=DryRun.WANTED)
        elif obstacle is Obstacle.OUT_OF_TIME:
            known = replace(known, is_overdue=True)
        elif obstacle is Obstacle.SHARD_AWAY:
            draft.stuck.add(transaction.hash)
        elif refusal.shard_key is not None:
            known = replace(known, frame_key=refusal.shard_key, runs_code=True)
        if known != candidate:
            draft.learn(known)


def takes_tickets(row: Sequence[Candidate], lane_router: LaneRouter) -> bool:
    """Whether a sender's next transaction belongs to lane 2. If it is a transfer to another shard, and only transfers
    follow it, lane 3 has them all.

    Lane 3 also has those that move money between two accounts of the same recipient, because code sees only one.
    """
    if not row:
        return False
    if not lane_router.crosses(row[0]):
        return True
    first = row[0].transaction
    return first.to != first.sender and not all(map(lane_router.may_follow_transfer, row))
