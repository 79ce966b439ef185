"""The life of a ticket, answer by answer. The test plays the shards that lend.

The numbers in test names refer to PArSEC's scenarios for its coordinator.
"""

from typing import Any

import pytest

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.lanes import CallWrites, Needs, Outgoing
from tests.broker.lock_keys import write

ONE, TWO, THREE = map(ShardId, (1, 2, 3))
TICKET = 9


def at(shard_id: int, letter: bytes = b"\xaa") -> Recipient:
    return Recipient(letter * 16 + shard_id.to_bytes(4, "big"))


def locks_in(*shards: ShardId) -> dict[ShardId, Needs]:
    return {shard: write(at(shard)) for shard in shards}


def copy_of(recipient: Recipient, account: bytes = b"account") -> EntryCopy:
    return EntryCopy(recipient, account)


def kinds(said: list[Outgoing]) -> list[tuple[int, type]]:
    return [(shard, type(item)) for shard, item in said]


WOUNDED = (lanes.Wounded, TICKET - 1, at(ONE))
RESPONSES: dict[type, Any] = {
    lanes.Fetched: (lanes.Fetched, 1, ()),
    lanes.Locked: (lanes.Locked, ()),
    lanes.Wounded: WOUNDED,
    lanes.Prepared: (lanes.Prepared, 3),
    lanes.TicketCommitted: lanes.TicketCommitted,
    lanes.RolledBack: lanes.RolledBack,
}
WAITING = [
    AgentStage.LOCKING,
    AgentStage.PREPARING,
    AgentStage.COMMITTING,
    AgentStage.ROLLING_BACK,
]


class Led:
    """An agent that locks one account in each of these shards, and its latest messages."""

    def __init__(self, *shards: ShardId) -> None:
        self.agent = Agent(TICKET)
        self.said = self.agent.lock(0, locks_in(*shards))

    def is_at(self, stage: AgentStage) -> bool:
        return self.agent.stage is stage

    def receive(self, source: ShardId, item: Any, attempt: int | None = None) -> list[Outgoing]:
        """Give it an answer, with the ticket and the attempt filled in."""
        kind, *rest = item if isinstance(item, tuple) else (item,)
        self.said = self.agent.receive(
            0, source, kind(TICKET, attempt or self.agent.attempt, *rest)
        )
        return self.said

    def hear_all(self, item: Any) -> list[Outgoing]:
        for shard in list(self.agent.locks):
            self.receive(shard, item)
        return self.said

    def go_to(self, stage: AgentStage) -> Led:
        """Give it all answers and orders up to `stage`."""
        agent = self.agent
        while (before := agent.stage) is not stage:
            if stage is AgentStage.ROLLING_BACK:
                self.said = agent.release(0)
            elif before is AgentStage.LOCKING:
                self.hear_all((lanes.Locked, ()))
            elif before is AgentStage.PREPARING:
                self.hear_all((lanes.Prepared, 3))
            elif before is AgentStage.EXECUTING and stage is AgentStage.FETCHING:
                self.said = agent.fetch(0, agent.locks, {})
            elif before is AgentStage.EXECUTING:
                self.said = agent.commit(0, 4, dict.fromkeys(agent.locks, ()))
            else:
                self.hear_all(lanes.TicketCommitted)
            assert agent.stage is not before, f"nothing leads from {before} to {stage}"
        return self


# --- a whole ticket


def test_a_ticket_goes_from_locking_to_finished() -> None:
    led = Led(ONE, TWO)
    assert led.said == [(each, lanes.TryLock(TICKET, 1, write(at(each)))) for each in (ONE, TWO)]
    assert led.receive(ONE, (lanes.Locked, (copy_of(at(ONE)),))) == []
    said = led.receive(TWO, (lanes.Locked, (copy_of(at(TWO)),)))
    assert kinds(said) == [(ONE, lanes.Prepare), (TWO, lanes.Prepare)]
    assert led.receive(ONE, (lanes.Prepared, 5)) == led.receive(TWO, (lanes.Prepared, 3)) == []
    assert led.is_at(AgentStage.EXECUTING)
    assert led.agent.position == 5
    assert led.agent.copies == {each: (copy_of(at(each)),) for each in (ONE, TWO)}
    said = led.go_to(AgentStage.COMMITTING).said
    assert kinds(said) == [(ONE, lanes.CommitTicket), (TWO, lanes.CommitTicket)]
    assert led.receive(ONE, lanes.TicketCommitted) == []
    assert led.is_at(AgentStage.COMMITTING)
    led.receive(TWO, lanes.TicketCommitted)
    assert led.is_at(AgentStage.FINISHED)


def test_each_shard_gets_back_only_what_it_lent_but_all_hear_the_last_position_12() -> None:
    led = Led(ONE, TWO).go_to(AgentStage.EXECUTING)
    changed = CallWrites(4, 99, (copy_of(at(ONE), b"richer"),))
    said: dict[ShardId, Any] = dict(led.agent.commit(0, 7, {ONE: [changed], TWO: []}))
    assert [each for each in said[ONE].by_calls if each.returned] == [changed]
    assert [each for each in said[TWO].by_calls if each.returned] == []
    assert [(each.returned, each.last_position) for each in said.values()] == [((), 7)] * 2


def test_execution_waits_until_all_locks_are_prepared_13() -> None:
    led = Led(ONE, TWO)
    for stage, answer in zip(WAITING, ((lanes.Locked, ()), (lanes.Prepared, 1)), strict=False):
        led.receive(ONE, answer)
        led.receive(ONE, answer)
        assert led.is_at(stage)
        led.receive(TWO, answer)
    assert led.is_at(AgentStage.EXECUTING)


@pytest.mark.parametrize("stage", WAITING[:2])
def test_a_wounded_ticket_rolls_back_and_tries_again_with_the_same_number_14(
    stage: AgentStage,
) -> None:
    led = Led(ONE, TWO).go_to(stage)
    assert led.receive(TWO, WOUNDED) == [(each, lanes.Rollback(TICKET, 1)) for each in (ONE, TWO)]
    assert led.receive(ONE, lanes.RolledBack) == []
    said = led.receive(TWO, lanes.RolledBack)
    assert said == [(each, lanes.TryLock(TICKET, 2, write(at(each)))) for each in (ONE, TWO)]
    assert led.go_to(AgentStage.FINISHED).agent.wounds == 1


@pytest.mark.parametrize("stage", [*WAITING[:2], AgentStage.EXECUTING])
def test_a_released_ticket_rolls_back_every_shard_once_15(stage: AgentStage) -> None:
    led = Led(ONE, TWO).go_to(stage)
    assert led.agent.release(0) == [(each, lanes.Rollback(TICKET, 1)) for each in (ONE, TWO)]
    assert led.hear_all(lanes.RolledBack) == []
    assert [led.receive(ONE, answer) for answer in RESPONSES.values()] == [[]] * len(RESPONSES)
    assert led.agent.repeat(10**6) == []
    assert led.is_at(AgentStage.FINISHED)


def test_a_decided_ticket_repeats_its_commits_until_all_are_answered_16() -> None:
    led = Led(ONE, TWO).go_to(AgentStage.COMMITTING)
    led.receive(ONE, lanes.TicketCommitted)
    assert led.receive(TWO, WOUNDED) == led.receive(TWO, lanes.RolledBack) == []
    assert kinds(led.agent.repeat(1)) == [(TWO, lanes.CommitTicket)]
    led.receive(TWO, lanes.TicketCommitted)
    assert not led.agent.awaits_answers


def test_a_ticket_that_needs_nothing_elsewhere_takes_no_message() -> None:
    led = Led()
    assert led.is_at(AgentStage.EXECUTING)
    assert led.said == led.agent.commit(0, 1, {}) == []
    assert led.is_at(AgentStage.FINISHED)


def test_only_a_single_lender_is_prepared_before_it_has_answered() -> None:
    assert kinds(Led(ONE).said) == [(ONE, lanes.TryLock), (ONE, lanes.Prepare)]
    assert kinds(Led(ONE, TWO).said) == [(ONE, lanes.TryLock), (TWO, lanes.TryLock)]


def test_a_single_lender_whose_answers_are_swapped_is_asked_to_prepare_again() -> None:
    led = Led(ONE)
    assert led.receive(ONE, (lanes.Prepared, 3)) == []
    assert kinds(led.receive(ONE, (lanes.Locked, ()))) == [(ONE, lanes.Prepare)]
    assert led.is_at(AgentStage.PREPARING)


# --- further attempts


def test_more_is_locked_in_the_next_attempt_without_a_rollback() -> None:
    said = Led(ONE).go_to(AgentStage.EXECUTING).agent.lock(0, locks_in(ONE, TWO))
    assert said == [(each, lanes.TryLock(TICKET, 2, write(at(each)))) for each in (ONE, TWO)]


def test_a_shard_that_is_not_needed_any_more_is_told_before_the_next_attempt() -> None:
    led = Led(ONE, TWO).go_to(AgentStage.EXECUTING)
    assert led.agent.lock(0, locks_in(ONE, THREE)) == [(TWO, lanes.Rollback(TICKET, 1))]
    said = led.receive(TWO, lanes.RolledBack)
    assert said == [(each, lanes.TryLock(TICKET, 2, write(at(each)))) for each in (ONE, THREE)]


def test_answers_from_before_a_rollback_are_forgotten() -> None:
    led = Led(ONE, TWO)
    led.hear_all((lanes.Locked, (copy_of(at(ONE)),)))
    led.receive(ONE, (lanes.Prepared, 50))
    led.receive(TWO, WOUNDED)
    led.hear_all(lanes.RolledBack)
    assert (led.agent.attempt, led.agent.copies) == (2, {})
    assert led.go_to(AgentStage.EXECUTING).agent.position == 3


# --- late, repeated and lost answers

EXPECTED = {
    AgentStage.FETCHING: {lanes.Fetched},
    AgentStage.LOCKING: {lanes.Locked, lanes.Wounded},
    AgentStage.PREPARING: {lanes.Prepared, lanes.Wounded},
    AgentStage.COMMITTING: {lanes.TicketCommitted},
    AgentStage.ROLLING_BACK: {lanes.RolledBack},
}


@pytest.mark.parametrize("stage", AgentStage)
@pytest.mark.parametrize("kind", RESPONSES, ids=lambda kind: kind.__name__)
def test_an_answer_only_has_an_effect_in_the_stage_that_expects_it(
    stage: AgentStage, kind: type
) -> None:
    led = Led(ONE, TWO).go_to(stage)
    before = led.agent.repeat(0)
    acted = (
        led.receive(ONE, RESPONSES[kind]) or not led.is_at(stage) or led.agent.repeat(0) != before
    )
    assert bool(acted) == (kind in EXPECTED.get(stage, ()))


@pytest.mark.parametrize("stage", WAITING)
@pytest.mark.parametrize("kind", RESPONSES, ids=lambda kind: kind.__name__)
def test_answers_to_an_older_attempt_are_ignored(stage: AgentStage, kind: type) -> None:
    led = Led(ONE, TWO)
    led.receive(ONE, WOUNDED)
    led.hear_all(lanes.RolledBack)
    before = led.go_to(stage).agent.repeat(0)
    assert led.receive(ONE, RESPONSES[kind], attempt=1) == []
    assert (led.agent.stage, led.agent.attempt, led.agent.repeat(0)) == (stage, 2, before)


@pytest.mark.parametrize("stage", WAITING)
def test_messages_without_an_answer_are_repeated_unchanged(stage: AgentStage) -> None:
    led = Led(ONE, TWO).go_to(stage)
    assert led.agent.repeat(5) == led.said != []
    assert led.agent.sent_ms == 5


def test_messages_are_only_repeated_to_shards_that_have_not_answered() -> None:
    led = Led(ONE, TWO, THREE)
    led.receive(TWO, (lanes.Locked, ()))
    assert kinds(led.agent.repeat(5)) == [(ONE, lanes.TryLock), (THREE, lanes.TryLock)]


@pytest.mark.parametrize("stage", AgentStage)
def test_a_ticket_is_only_undecided_while_it_asks_for_locks(stage: AgentStage) -> None:
    assert Led(ONE, TWO).go_to(stage).agent.is_undecided == (stage in WAITING[:2])


def test_the_answer_to_an_earlier_fetch_is_not_taken_for_that_to_the_last() -> None:
    led = Led(ONE).go_to(AgentStage.FETCHING)
    led.receive(ONE, (lanes.Fetched, 1, ()))
    led.go_to(AgentStage.FETCHING).receive(ONE, (lanes.Fetched, 1, ()))
    assert led.is_at(AgentStage.FETCHING)
    led.receive(ONE, (lanes.Fetched, 2, (copy_of(at(ONE)),)))
    assert (led.agent.stage, led.agent.copies) == (
        AgentStage.EXECUTING,
        {ONE: (copy_of(at(ONE)),)},
    )
