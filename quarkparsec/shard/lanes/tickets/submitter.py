"""Sends the transactions of a shard's senders to the shards that execute them, and takes the answers.

Each destination has one submission at a time. It has first one transaction of each sender, then a second, and so on.
A destination that ran out of time in the last round gets only this shard's share of a batch of light calls, and more
as long as it executes them all. So a backlog costs little.

A sender's next transactions for another destination wait for the answer, so its nonces stay in order. Transfers to
other shards are only submitted if a call follows them; the others are left to lane 3, which needs no locks. If a
transaction isn't executed, it and the later ones of its sender wait for another epoch.

If the shard has the epoch's lock `escalation`, one more submission follows all others. It has the
transactions that want an escalation and share their destination with the first of them.

Neither tips nor the shuffle count for a transaction that wants an escalation or may never pay, or some would never be
first. The pool's fair queue orders those instead (`txpool.ranking`).
"""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import count, zip_longest
from math import inf
from typing import Final

from msgspec.structs import replace

from quarkparsec.broker.broker import TicketEnding
from quarkparsec.broker.causes import TicketCause
from quarkparsec.chain.decoded_fields import fields_of
from quarkparsec.limits import RESEND_MS, TRANSACTION_BYTES_MAX
from quarkparsec.shard.candidate import (
    DELAYS_MAX,
    Candidate,
    Finding,
    Kind,
    Stage,
    kind_by_gas,
    kind_of,
)
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import function_of
from quarkparsec.shard.lanes.tickets.batcher import BATCH_MAX
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import Hash32, Recipient, ShardId
from quarkparsec.wire.lanes import (
    NotExecuted,
    Obstacle,
    Outgoing,
    Submit,
    SubmitResponse,
    Submitted,
)
from quarkparsec.wire.sums import Fate

SUBMISSION_BYTES_MAX: Final = TRANSACTION_BYTES_MAX
"""The size of a submission with several transactions. It fits in a frame wherever a single transaction does."""

ALWAYS_NEW: Final = (
    "dropped unpaid: what it reads of other shards keeps changing, and is too much for one block"
)

_NEED_BYTES: Final = 64
_LIGHT: Final = Kind.LIGHT
"""An enum's attributes are slow to read, and a backlog is searched for each submission."""
_ENDINGS: Final = {
    Obstacle.INVALID: TicketEnding.INVALID,
    Obstacle.NEEDS_TURN: TicketEnding.NEEDS_TURN,
}


@dataclass(slots=True)
class _Sent:
    """A submission without an answer."""

    item: Submit
    candidates: list[Candidate]
    sent_ms: int


class Submitter:
    """The submissions of one shard in a round."""

    def __init__(
        self, work: Worklist, lane_router: LaneRouter, lane_ms: int, caches: LaneCaches
    ) -> None:
        self._was_busy, self._busy = caches.busy_shards.copy(), caches.busy_shards
        self._busy.clear()
        self._misfits: Final = caches.misfits
        self._work: Final = work
        self._draft: Final = work.draft
        self._lane_router: Final = lane_router
        self._lane_ms: Final = lane_ms
        self._deadline_ms: int | None = None
        self._numbers: Final = count(1)
        self._ready: Final = defaultdict[ShardId, deque[Recipient]](deque)
        """By destination, the senders whose next transaction can be submitted."""
        self._sent: Final[dict[ShardId, _Sent]] = {}
        """The unanswered submission to each destination. Invariant: a sender has transactions in at most one of
        them."""
        self._gas_left: Final = defaultdict[ShardId, int](lambda: work.draft.context.gas_limit)
        """What each destination's block had left at its last answer."""
        self._executed: Final = Counter[tuple[ShardId, Kind]]()
        """How many transactions of each kind a destination has executed for this shard."""
        self._escalating_senders: Final = deque[Recipient]()
        self._overflowed: Final[dict[Hash32, Candidate]] = {}
        """The calls that have *overflowed*, as they were before: they have moved to this shard for this block,
        because their destination had no room."""

    def _enqueue_all(self) -> None:
        """Queue each sender of deferred transactions for its destination, or for the lock escalation. Ranked senders
        get every second place.

        This runs at the first `submit`, because until then the sums may still execute some of those transactions.
        """
        ranks, queues = self._work.ranks, self._work.deferred
        by_rank = sorted(ranks.keys() & queues.keys(), key=lambda sender: (ranks[sender], sender))
        for sender in by_rank if self._work.has_turn else ():
            if self._joins_escalation(queues[sender]):
                self._escalating_senders.append(sender)
        ranked = [sender for sender in by_rank if queues[sender][0].is_ranked]
        escalating = set(self._escalating_senders)
        for sender in _alternating(ranked, queues) if ranked else queues:
            if sender not in escalating:
                self._enqueue(sender)

    @property
    def is_idle(self) -> bool:
        """Whether everything has been submitted and answered."""
        return not (self._sent or self._ready or self._escalating_senders)

    @property
    def wake_ms(self) -> int | None:
        """When a submission is to be repeated."""
        return min((sent.sent_ms + RESEND_MS for sent in self._sent.values()), default=None)

    def submit(self, now_ms: int) -> list[Outgoing]:
        """Return the Submit messages to send now: a new one for each destination that has none outstanding,
        repetitions of unanswered ones, and, after all others, that of the lock escalation.
        """
        outgoing: list[Outgoing] = []
        if self._deadline_ms is None:
            self._deadline_ms = now_ms + self._lane_ms
            self._enqueue_all()
        for destination, sent in self._sent.items():
            if now_ms - sent.sent_ms >= RESEND_MS:
                sent.sent_ms = now_ms
                outgoing.append((destination, sent.item))
        while free := self._ready.keys() - self._sent.keys():
            senders = self._ready.pop(destination := min(free))
            if now_ms < self._deadline_ms and (candidates := self._choose(destination, senders)):
                outgoing.append(self._send(now_ms, destination, candidates))
            else:
                while senders:
                    self._overflow(senders.popleft(), destination)
            if senders:
                self._ready[destination] = senders
        if self._escalating_senders and not (self._sent or self._ready):
            outgoing += self._submit_escalation(now_ms)
        return outgoing

    def receive(self, source: ShardId, answer: SubmitResponse) -> None:
        """Handle the `answer` to a submission, and queue the next transactions of its senders."""
        sent = self._sent.get(source)
        if sent is None or sent.item.number != answer.number:
            return
        del self._sent[source]
        self._gas_left[source] = answer.gas_left
        executed = len(sent.candidates) - len(answer.refusals)
        self._work.tickets.endings[TicketEnding.EXECUTED] += executed
        refused = {refusal.index for refusal in answer.refusals}
        self._executed.update(
            [
                (source, kind_of(submitted.transaction))
                for index, submitted in enumerate(sent.candidates)
                if index not in refused
            ]
        )
        for index, cost_us in enumerate(answer.costs_us):
            call = sent.candidates[index].transaction
            self._work.costs.note(call, cost_us / 1_000, is_executed=index not in refused)
        put_off: set[Recipient] = set()
        returned = Counter[Recipient]()
        for refusal in answer.refusals:
            candidate = sent.candidates[refusal.index]
            sender = candidate.transaction.sender
            is_late = refusal.obstacle is Obstacle.OUT_OF_TIME
            self._busy.update([source] * (is_late and _is_plain_call(candidate)))
            is_late = is_late and sender not in put_off
            if sender in returned or (is_late and self._can_overflow(candidate, source)):
                self._work.deferred[sender].insert(returned[sender], candidate)
                returned[sender] += 1
            else:
                self._put_off(sent, refusal, is_behind=sender in put_off)
                put_off.add(sender)
        for sender in dict.fromkeys(
            [submitted.transaction.sender for submitted in sent.candidates]
        ):
            self._enqueue(sender)

    def _joins_escalation(self, queue: Sequence[Candidate]) -> bool:
        """Return whether the first transaction of `queue`, one sender's, is submitted for this epoch's lock
        escalation.

        It must want one, and have the same destination as the first that has joined. With another destination, it
        asks for a later escalation.
        """
        router = self._lane_router
        if not (takes_tickets(queue, router) and queue[0].wants_turn):
            return False
        first = (
            self._work.deferred[self._escalating_senders[0]][0]
            if self._escalating_senders
            else queue[0]
        )
        joins = router.destination_of(queue[0]) == router.destination_of(first)
        if not joins:
            self._work.ask_for_turn()
        return joins

    def _submit_escalation(self, now_ms: int) -> list[Outgoing]:
        """Return the submission for the lock escalation, if it has any transactions. Senders that don't fit ask for a
        later escalation.
        """
        senders = self._escalating_senders
        destination = self._lane_router.destination_of(self._work.deferred[senders[0]][0])
        self._gas_left.pop(destination, None)  # the destination must find out if it lacks the gas
        candidates = self._choose(destination, senders, is_turn=True)
        if senders:
            self._work.ask_for_turn()
        while senders:
            self._work.deferred[senders.pop()].clear()
        return [self._send(now_ms, destination, candidates, is_turn=True)] if candidates else []

    def _send(
        self,
        now_ms: int,
        destination: ShardId,
        candidates: list[Candidate],
        *,
        is_turn: bool = False,
    ) -> Outgoing:
        item = Submit(next(self._numbers), tuple(map(self._submitted, candidates)), is_turn)
        self._sent[destination] = _Sent(item, candidates, now_ms)
        cause_of = self._work.ticket_causes.get
        self._work.tickets.causes.update(
            [cause_of(submitted.sender, TicketCause.FEW_CALLS) for submitted in item.transactions]
        )
        return destination, item

    def _enqueue(self, sender: Recipient) -> None:
        """Queue `sender` for the destination of its next transaction, if that belongs to lane 2.

        If that transaction needs a lock escalation, ask for one, and leave all the sender's transactions to a later
        epoch.
        """
        queue = self._work.deferred[sender]
        if not takes_tickets(queue, self._lane_router):
            return
        if queue[0].needs_turn:
            self._work.ask_for_turn()
            queue.clear()
        else:
            self._ready[self._lane_router.destination_of(queue[0])].append(sender)

    def _choose(
        self, destination: ShardId, senders: deque[Recipient], *, is_turn: bool = False
    ) -> list[Candidate]:
        """Remove and return the deferred transactions for one submission to `destination`, round-robin over
        `senders`.

        The destination's remaining gas, the size of a message and this shard's share of light calls limit the choice.
        Senders that weren't reached, or are beyond that share, stay in `senders`. `is_turn`: the submission is for
        the lock escalation.
        """
        router, chosen, again = self._lane_router, list[Candidate](), deque[Recipient]()
        gas, size = self._gas_left[destination], 0
        share = BATCH_MAX // len(router.present) if destination in self._was_busy else inf
        calls, later = share + 2 * self._executed[destination, Kind.LIGHT], []
        calls = 0 if destination in self._busy else calls
        while (senders or again) and gas > 0:
            line = senders or again
            queue = self._work.deferred[line[0]]
            transaction = queue[0].transaction
            if _is_plain_call(queue[0]) and not is_turn and (calls := calls - 1) < 0:
                later += [line.popleft()] * (line is senders)
                continue
            more = len(transaction.raw) + _NEED_BYTES * (2 + len(queue[0].needs))
            if chosen and size + more > SUBMISSION_BYTES_MAX:
                break
            line.popleft()
            if transaction.gas_limit > self._gas_left[destination]:
                if line is senders:  # otherwise the sender's earlier call must be answered first
                    self._overflow(transaction.sender, destination)
                continue
            gas, size = gas - transaction.gas_limit, size + more
            chosen.append(self._moved_to(destination, queue.pop(0)))
            is_alike = (
                takes_tickets(queue, router) and router.destination_of(queue[0]) == destination
            )
            if is_alike and (is_turn or not queue[0].needs_turn):
                again.append(transaction.sender)
        senders.extendleft(reversed(later))
        return chosen

    def _moved_to(self, destination: ShardId, candidate: Candidate) -> Candidate:
        """Return `candidate` as it is submitted to `destination`: under its sender's key, if it has moved to this
        shard (`_overflow`).
        """
        if self._lane_router.destination_of(candidate) == destination:
            return candidate
        self._overflowed[candidate.transaction.hash] = candidate
        return candidate.pinned(candidate.transaction.origin_key)

    def _moved_back(self, candidate: Candidate, obstacle: Obstacle) -> Candidate:
        """Return the refused `candidate` as it was before it overflowed, if this shard had no time for it either.

        Otherwise the next block would borrow the factory for it, while the factory's shard still has room.
        """
        before = self._overflowed.get(candidate.transaction.hash, candidate)
        return before if obstacle is Obstacle.OUT_OF_TIME else candidate

    def _overflow(self, sender: Recipient, destination: ShardId) -> None:
        """Handle a `sender` whose next transaction doesn't fit into `destination` in this block.

        If that transaction may run anywhere, queue it for this shard. Otherwise the sender's transactions wait for
        another epoch.
        """
        queue = self._work.deferred[sender]
        if self._can_overflow(queue[0], destination):
            self._ready[self._lane_router.shard_id].append(sender)
        else:
            queue.clear()

    def _can_overflow(self, candidate: Candidate, destination: ShardId) -> bool:
        """Return whether `candidate` may run in this shard instead of `destination`, whose block lacks the gas or
        the time for it.

        That holds for a call of a factory, which sums can't express (BARRED), if its new contracts go to their homes
        wherever it runs.
        """
        call = candidate.transaction
        is_late = destination in self._busy and _is_plain_call(candidate)
        return (
            destination != self._lane_router.shard_id
            and (is_late or call.gas_limit > self._gas_left[destination])
            and self._misfits.get(function_of(call)) is Fate.BARRED
            and self._draft.context.creates_at_home(call)
            and not (candidate.is_pinned or candidate.stage)
        )

    def _submitted(self, candidate: Candidate) -> Submitted:
        transaction = candidate.transaction
        return Submitted(
            transaction.raw,
            transaction.sender,
            transaction.gas_limit,
            candidate.frame_key,
            self._lane_router.needs_of(candidate),
            misses=candidate.misses,
            fields=fields_of(transaction),
            usual_key=candidate.frame_key if candidate.is_pinned else None,
            delays=candidate.delays,
        )

    def _put_off(self, sent: _Sent, refusal: NotExecuted, *, is_behind: bool) -> None:
        """Handle the `refusal` of a transaction in `sent`, which its destination hasn't executed.

        Drop the transaction if it never will be executed. Otherwise keep for the pool what its runs have found. Its
        sender's later transactions wait for another epoch. `is_behind`: an earlier transaction of its sender was
        refused, too.
        """
        candidate = self._moved_back(sent.candidates[refusal.index], refusal.obstacle)
        transaction, obstacle = candidate.transaction, refusal.obstacle
        self._work.deferred[transaction.sender].clear()
        if candidate.wants_turn:
            self._work.ask_for_turn()
        known = _with_findings(candidate, refusal)
        if obstacle is Obstacle.NEEDS_TURN:
            known = known.after(Finding.DEFEATS_BATCHES)
            # An escalation without progress (a *setback*) counts only for its first transaction. The others had only
            # the time that was left.
            if sent.item.is_turn and not refusal.index:
                known = _after_escalation(known, refusal.progress)
        elif obstacle is Obstacle.OUT_OF_TIME:
            served = self._executed[self._lane_router.destination_of(known), kind_of(transaction)]
            known = _late(known, is_served=served > 0)
        elif obstacle is Obstacle.NO_ROOM and not is_behind:
            known = _without_room(known)
        elif obstacle is Obstacle.SHARD_AWAY:
            self._work.stuck.add(transaction.hash)
        elif (key := refusal.shard_key) is not None:
            known = (
                known.pinned(key)
                if known.is_pinned
                else replace(known, frame_key=key, runs_code=True)
            )
        is_dropped = known.stage is Stage.DROPPED
        ending = TicketEnding.DROPPED if is_dropped else _ENDINGS.get(obstacle, TicketEnding.LATER)
        self._work.tickets.endings[ending] += 1
        if is_dropped or obstacle is Obstacle.INVALID:
            self._work.refuse(transaction, refusal.reason or ALWAYS_NEW)
        elif known is not candidate:
            self._work.learn(known)


def _is_plain_call(candidate: Candidate) -> bool:
    """Return whether `candidate` is a light call that isn't ranked."""
    return kind_by_gas(candidate.transaction.gas_limit) is _LIGHT and not candidate.stage


def _alternating(ranked: Sequence[Recipient], senders: Iterable[Recipient]) -> list[Recipient]:
    """Return `senders` in their order, except that those in `ranked` are taken out and get every second place,
    starting with the first.
    """
    apart = set(ranked)
    others = [sender for sender in senders if sender not in apart]
    return [
        sender for pair in zip_longest(ranked, others) for sender in pair if sender is not None
    ]


def _with_findings(candidate: Candidate, refusal: NotExecuted) -> Candidate:
    """Return `candidate` updated with the needs and the misses that the executing shard reports in `refusal`, if
    there are any.
    """
    if not refusal.needs and refusal.misses <= candidate.misses:
        return candidate
    return candidate.counted(
        needs=refusal.needs or candidate.needs,
        misses=max(candidate.misses, refusal.misses),
    )


def _late(candidate: Candidate, *, is_served: bool) -> Candidate:
    """Return `candidate` with its count of delays updated, after its destination had no time for it.

    `is_served`: the destination did execute others of its kind from this shard. Then the count is reset, and a heavy
    call that had been delayed counts as overtaken.
    """
    if not is_served:
        return candidate.counted(delays=candidate.delays + 1)
    if not candidate.delays:
        return candidate
    is_heavy = kind_of(candidate.transaction) is Kind.HEAVY
    return (candidate.after(Finding.IS_OVERTAKEN) if is_heavy else candidate).counted(delays=0)


def _without_room(candidate: Candidate) -> Candidate:
    """Return `candidate` after a block that took no transaction like it. For a heavy call, that counts as a delay.

    Few epochs may take heavy calls. So this count stops one short of DELAYS_MAX: only a delay in an epoch that does
    take them leads to a lock escalation.
    """
    counts = kind_of(candidate.transaction) is Kind.HEAVY and candidate.delays < DELAYS_MAX - 1
    return candidate.counted(delays=candidate.delays + 1) if counts else candidate


def _after_escalation(candidate: Candidate, progress: int) -> Candidate:
    """Return `candidate` after a lock escalation that didn't finish it. Count a setback unless `progress` is higher
    than last time.
    """
    if progress > candidate.progress:
        return replace(candidate, progress=progress)
    return candidate.counted(progress=progress, setbacks=candidate.setbacks + 1)


def takes_tickets(queue: Sequence[Candidate], lane_router: LaneRouter) -> bool:
    """Return whether the first transaction of `queue`, one sender's deferred transactions, runs in lane 2, under
    locks.

    It runs in lane 3 instead if it is a transfer to another shard, and only transfers follow it. So does a transfer
    between two accounts of the same address, because a run sees only one account of each address.
    """
    if not queue:
        return False
    if not lane_router.crosses(queue[0]):
        return True
    first = queue[0].transaction
    return first.to != first.sender and not all(map(lane_router.may_follow_transfer, queue))
