"""Submissions beside shards of release 0.2. The test plays those, with each answer that they give.

The sender is in shard 0, and its transaction is executed in shard 2. Shards 1 and 3 may lend an account each.
"""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from quarkparsec.broker.broker import OVERDUE_TICKET_MS, Broker, TicketCounts
from quarkparsec.broker.single_tickets import ATTEMPTS_MAX, MISSED_RUNS_MAX, SingleTickets
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import ShardId, ShardKey, shard_of
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import MemberWrites, NotExecuted, Obstacle, Outgoing
from tests.broker.lock_keys import read, write
from tests.broker.test_agent import at, copy_of, kinds

HERE, ONE, THERE, THREE = map(ShardId, range(4))
SENDER, FIRST, SECOND = at(HERE), at(ONE), at(THREE)
TICKET, DEADLINE_MS, GAS_LIMIT = 8, 500, 30_000_000
CALL = lanes.Submitted(b"raw", SENDER, 50_000, ShardKey(THERE), write(SENDER), 0, False, False)
BORROWING = replace(CALL, needs=write(SENDER, FIRST))


class Upgraded:
    """Shard 0, which has submitted these transactions."""

    def __init__(self, *submitted: lanes.Submitted, tickets: int = 10) -> None:
        self.broker = Broker(Tickets(TICKET, 4, tickets), DEADLINE_MS, TicketCounts())
        self.single = SingleTickets(self.broker, HERE, lambda key: shard_of(key, 4), GAS_LIMIT)
        self.submission = lanes.Submit(1, submitted)
        assert list(self.single.translate([(THERE, self.submission)])) == []
        self.said, self.answers = self.single.advance(0)
        self.order: Any = None
        """The last `Execute`."""

    def hear(self, source: ShardId, item: Any) -> list[Outgoing]:
        self.said = self.broker.hear(0, source, item)
        begun, answers = self.single.advance(0)
        self.said += begun
        self.answers += answers
        return self.said

    def lend(self) -> Upgraded:
        """Let the lenders answer, until only the destination is asked or nobody."""
        asked = list(self.said)
        for shard, item in asked:
            if isinstance(item, lanes.Execute):
                assert shard == THERE
                self.order = item
            else:
                asked += self.hear(shard, _answer_to(item))
        return self

    def decide(self, kind: type, *fields: Any) -> list[Outgoing]:
        """The destination answers the last order."""
        return self.hear(THERE, kind(self.order.ticket, self.order.attempt, *fields))

    @property
    def refusals(self) -> tuple[NotExecuted, ...]:
        ((source, answer),) = self.lend().answers
        assert isinstance(answer, lanes.SubmitResponse)
        assert (source, answer.number, self.broker.is_idle) == (THERE, 1, True)
        return answer.refusals


def _answer_to(item: Any) -> lanes.LaneItem:
    if isinstance(item, lanes.TryLock):
        lent = dict.fromkeys(need.recipient for need in item.needs)
        return lanes.Locked(item.ticket, item.attempt, tuple(map(copy_of, lent)))
    if isinstance(item, lanes.Prepare):
        return lanes.Prepared(item.ticket, item.attempt, 3)
    kind = lanes.RolledBack if isinstance(item, lanes.Rollback) else lanes.TicketCommitted
    return kind(item.ticket, item.attempt)


# --- out


def test_the_order_has_the_locks_and_copies_of_all_shards_but_the_destination() -> None:
    shard = Upgraded(replace(CALL, needs=write(SENDER, FIRST, at(THERE)), abandoned_gas=7)).lend()
    locks, copies = write(SENDER, FIRST), (copy_of(SENDER), copy_of(FIRST))
    assert shard.order == lanes.Execute(TICKET, 1, 3, b"raw", SENDER, THERE, locks, copies, 7)


def test_each_lender_gets_back_its_part_of_what_a_group_has_changed() -> None:
    shard = Upgraded(BORROWING).lend()
    sender, first = copy_of(SENDER, b"poorer"), copy_of(FIRST, b"richer")
    said = shard.decide(lanes.TicketExecuted, 4, (sender,), (MemberWrites(5, 77, (first,)),))
    assert dict(said) == {
        HERE: lanes.CommitTicket(TICKET, 1, 4, (sender,), (MemberWrites(5, 77, ()),)),
        ONE: lanes.CommitTicket(TICKET, 1, 4, (), (MemberWrites(5, 77, (first,)),)),
    }
    assert shard.answers == [], "not before the commits have arrived"
    assert shard.refusals == ()


@pytest.mark.parametrize(
    ("answer", "refusal"),
    [
        ((lanes.TicketRefused, "why", 5), NotExecuted(0, Obstacle.INVALID, 5, reason="why")),
        ((lanes.TicketRefused, "", 5), NotExecuted(0, Obstacle.NO_ROOM, 5)),
        ((lanes.TicketRefused, "", 5, True), NotExecuted(0, Obstacle.SHARD_AWAY, 5)),
        ((lanes.Reroute, 7), NotExecuted(0, Obstacle.ELSEWHERE, 0, shard_key=ShardKey(7))),
    ],
)
def test_a_refused_transaction_is_rolled_back_and_the_next_of_its_sender_is_not_tried(
    answer: tuple[Any, ...], refusal: NotExecuted
) -> None:
    shard = Upgraded(CALL, CALL).lend()
    assert shard.decide(*answer) == [(HERE, lanes.Rollback(TICKET, 1))]
    assert shard.refusals == (refusal, NotExecuted(1, Obstacle.NO_ROOM, 0))


def test_senders_go_at_once_but_the_transactions_of_each_one_after_the_other() -> None:
    other = replace(CALL, raw=b"other", sender=at(HERE, b"\1"), needs=write(at(HERE, b"\1")))
    shard = Upgraded(other, CALL, replace(CALL, raw=b"next"))
    assert [item.ticket for _, item in shard.said if isinstance(item, lanes.TryLock)] == [8, 12]
    assert shard.lend().order.raw == b"raw"
    shard.decide(lanes.TicketExecuted, 4, ())
    assert (shard.lend().order.raw, shard.order.ticket) == (b"next", 16)


def test_a_repeated_submission_gets_no_further_ticket() -> None:
    shard = Upgraded(CALL)
    assert list(shard.single.translate([(THERE, shard.submission)])) == []
    assert shard.single.advance(0) == ([], [])


def test_without_a_number_the_transaction_waits() -> None:
    assert Upgraded(CALL, tickets=0).refusals == (NotExecuted(0, Obstacle.NO_ROOM, 0),)


def test_missing_keys_are_locked_with_those_for_others_and_no_lock_is_weakened() -> None:
    shard, slot = Upgraded(BORROWING).lend(), SECOND + bytes(32)
    said = shard.decide(lanes.MissingKeys, read(FIRST), 500, write(slot))
    assert said == [
        (HERE, lanes.TryLock(TICKET, 2, write(SENDER))),
        (ONE, lanes.TryLock(TICKET, 2, write(FIRST))),
        (THREE, lanes.TryLock(TICKET, 2, read(SECOND) + write(slot))),
    ]
    assert shard.lend().order.abandoned_gas == 500


def test_an_account_is_only_locked_where_it_was_found_last() -> None:
    shard = Upgraded(BORROWING).lend()
    said = shard.decide(lanes.MissingKeys, (Need(FIRST, ShardKey(THREE)),))
    assert said == [(ONE, lanes.Rollback(TICKET, 1))]
    assert [need.shard_key for need in shard.lend().order.needs] == [HERE, THREE]


@pytest.mark.parametrize(
    ("had_dry_run", "gas", "misses", "obstacle"),
    [
        (False, 100, MISSED_RUNS_MAX + 1, Obstacle.NEEDS_DRY_RUN),
        (True, 100, ATTEMPTS_MAX, Obstacle.NO_ROOM),
        (False, 0, ATTEMPTS_MAX, Obstacle.NO_ROOM),
    ],
    ids=["before a dry run", "after it", "without a run"],
)
def test_a_transaction_cannot_lack_something_forever(
    had_dry_run: bool, gas: int, misses: int, obstacle: Obstacle
) -> None:
    shard = Upgraded(replace(CALL, had_dry_run=had_dry_run))
    for count in range(1, misses + 1):
        assert shard.lend().order.attempt == count
        shard.decide(lanes.MissingKeys, read(FIRST), count * gas)
    assert shard.refusals == (NotExecuted(0, obstacle, misses * gas, read(FIRST)),)


def test_a_ticket_that_gives_way_tries_again_with_its_number_but_not_forever() -> None:
    shard = Upgraded(CALL)
    for attempt in range(1, ATTEMPTS_MAX + 1):
        assert (shard.lend().order.ticket, shard.order.attempt) == (TICKET, attempt)
        assert shard.decide(lanes.Retry) == [(HERE, lanes.Rollback(TICKET, attempt))]
    assert shard.refusals == (NotExecuted(0, Obstacle.NO_ROOM, 0),)


def test_a_member_of_a_group_releases_its_locks_and_commits_nothing() -> None:
    shard = Upgraded(BORROWING).lend()
    assert kinds(shard.decide(lanes.JoinedGroup)) == [
        (HERE, lanes.Rollback),
        (ONE, lanes.Rollback),
    ]
    assert shard.lend().answers == []
    assert shard.broker.wake(RESEND_MS) == [(THERE, shard.order)]
    said = shard.decide(lanes.TicketExecuted, 4, ())
    assert lanes.CommitTicket not in dict(kinds(said)).values()
    assert shard.refusals == ()


def test_a_member_whose_rollbacks_are_lost_repeats_them_until_they_are_answered() -> None:
    shard = Upgraded(BORROWING).lend()
    rollbacks = shard.decide(lanes.JoinedGroup)
    assert shard.decide(lanes.JoinedGroup) == rollbacks
    assert shard.decide(lanes.TicketExecuted, 4, ()) == rollbacks
    assert shard.broker.wake(RESEND_MS) == rollbacks
    assert shard.refusals == ()


def test_a_member_that_comes_to_lead_locks_again_and_commits() -> None:
    shard = Upgraded(CALL).lend()
    shard.decide(lanes.JoinedGroup)
    shard.lend().decide(lanes.MissingKeys, write(FIRST))
    assert (shard.lend().order.attempt, shard.order.needs) == (2, write(SENDER, FIRST))
    said = shard.decide(lanes.TicketExecuted, 4, ())
    assert kinds(said) == [(HERE, lanes.CommitTicket), (ONE, lanes.CommitTicket)]


def test_only_the_first_overdue_transaction_gets_more_time_and_not_forever() -> None:
    senders = [at(HERE, bytes((number,))) for number in range(3)]
    shard = Upgraded(*[replace(CALL, sender=who, is_overdue=who != senders[0]) for who in senders])

    def given_up(now_ms: int) -> set[int]:
        said = shard.broker.wake(now_ms)
        return {item.ticket for _, item in said if isinstance(item, lanes.Rollback)}

    end_ms = DEADLINE_MS + OVERDUE_TICKET_MS
    assert given_up(DEADLINE_MS) == given_up(end_ms - 1) == {8, 16}
    assert given_up(end_ms) == {12}
    shard.said = [(HERE, lanes.Rollback(ticket, 1)) for ticket in (8, 12, 16)]
    assert [each.obstacle for each in shard.refusals] == [Obstacle.OUT_OF_TIME] * 3


# --- in


@pytest.mark.parametrize(
    ("refusal", "answer"),
    [
        (None, lanes.TicketExecuted(5, 2, 0, ())),
        (NotExecuted(0, Obstacle.INVALID, 9, reason="why"), lanes.TicketRefused(5, 2, "why", 9)),
        (NotExecuted(0, Obstacle.NO_ROOM, 9, reason="full"), lanes.TicketRefused(5, 2, "", 9)),
        (NotExecuted(0, Obstacle.OUT_OF_TIME, 9), lanes.TicketRefused(5, 2, "", 9)),
        (NotExecuted(0, Obstacle.SHARD_AWAY, 9), lanes.TicketRefused(5, 2, "", 9, True)),
        (NotExecuted(0, Obstacle.ELSEWHERE, 9, shard_key=ShardKey(0)), lanes.Reroute(5, 2, 0)),
    ],
)
def test_an_order_joins_the_batches_and_gets_an_answer_that_its_release_knows(
    refusal: NotExecuted | None, answer: lanes.LaneItem
) -> None:
    single = Upgraded().single
    order = lanes.Execute(
        5, 2, 0, b"raw", FIRST, ShardKey(HERE), write(FIRST), (), 7, read(SECOND)
    )
    joined, submission = single.take(order)
    (submitted,) = submission.transactions
    assert joined == lanes.JoinedGroup(5, 2)
    assert (submitted.needs, submitted.abandoned_gas) == (read(SECOND) + write(FIRST), 7)
    response = lanes.SubmitResponse(submission.number, 0, (refusal,) if refusal else ())
    assert list(single.translate([(ONE, response)])) == [(ONE, answer)]


def test_what_a_shard_says_to_itself_and_to_lenders_is_not_translated() -> None:
    said: list[Outgoing] = [
        (HERE, lanes.Submit(1, (CALL,))),
        (HERE, lanes.SubmitResponse(1, 0, ())),
        (ONE, lanes.Prepare(TICKET, 1)),
    ]
    assert list(Upgraded().single.translate(said)) == said
