"""The life of a ticket, answer by answer. The test plays the shards.

The sender and the agent are in shard 0, and the transaction is executed in shard 2. It may use two accounts of
shards 1 and 3. The numbers in test names refer to PArSEC's scenarios for its coordinator.
"""

from __future__ import annotations

from typing import Any

import pytest

from quarkparsec.broker.agent import (
    MISSED_RUNS_MAX,
    TICKET_ATTEMPTS_MAX,
    TICKET_REST_MS,
    TRANSITIONS,
    Agent,
    AgentStage,
    TicketedTransaction,
    TicketEnding,
)
from quarkparsec.types import Recipient, ShardId, ShardKey, shard_of
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.lanes import Outgoing
from tests.broker.lock_keys import READ, WRITE, read, write

HERE, FIRST_HOME, THERE, SECOND_HOME = map(ShardId, range(4))
TICKET = 9
SLOT = bytes(31) + b"\x05"


def at(shard_id: int, letter: bytes = b"\xaa") -> Recipient:
    return Recipient(letter * 16 + shard_id.to_bytes(4, "big"))


SENDER = at(HERE, b"\x11")
FIRST, SECOND = at(FIRST_HOME), at(SECOND_HOME)


class Led:
    """An agent and its latest messages. Unless the destination is the sender's shard, it needs the sender."""

    def __init__(
        self, *used: Recipient, destination: ShardId = THERE, had_dry_run: bool = False
    ) -> None:
        task = TicketedTransaction(
            b"raw", SENDER, ShardKey(destination), destination, had_dry_run=had_dry_run
        )
        self.agent = Agent(TICKET, task, lambda key: shard_of(key, 4), now_ms=0)
        self.agent.need(write(*used) if destination == HERE else write(SENDER, *used))
        self.now_ms = 0
        self.said: list[Outgoing] = self.agent.wake(0)

    @property
    def stage(self) -> AgentStage:
        return self.agent.stage

    def is_at(self, stage: AgentStage) -> bool:
        return self.stage is stage

    @property
    def attempt(self) -> int:
        return self.agent._attempt

    def hear(self, source: ShardId, item: Any, attempt: int | None = None) -> list[Outgoing]:
        """Give it an answer, with the ticket and the attempt filled in."""
        kind, *rest = item if isinstance(item, tuple) else (item,)
        made = kind(TICKET, self.attempt if attempt is None else attempt, *rest)
        self.said = self.agent.hear(self.now_ms, source, made)
        return self.said

    def hear_all(self, *answers: tuple[ShardId, Any]) -> list[Outgoing]:
        for source, item in answers:
            self.hear(source, item)
        return self.said

    def go_to(self, stage: AgentStage) -> Led:
        """Give it all answers up to `stage`."""
        while (before := self.stage) is not stage:
            self._answer_all()
            assert self.stage is not before, f"no answer leads from {before} to {stage}"
        return self

    def _answer_all(self) -> None:
        places = sorted(self.agent._locks)
        if self.stage is AgentStage.LOCKING:
            self.hear_all(*((place, (lanes.Locked, ())) for place in places))
        elif self.stage is AgentStage.PREPARING:
            self.hear_all(*((place, (lanes.Prepared, 3)) for place in places))
        elif self.stage is AgentStage.EXECUTING:
            self.hear(THERE, EXECUTED)
        else:
            self.hear_all(*((place, lanes.TicketCommitted) for place in places))


WOUNDED = (lanes.Wounded, TICKET - 1, FIRST)
EXECUTED = (lanes.TicketExecuted, 4, ())

RESPONSES: dict[type, Any] = {
    lanes.Locked: (lanes.Locked, ()),
    lanes.Wounded: WOUNDED,
    lanes.Prepared: (lanes.Prepared, 3),
    lanes.TicketExecuted: EXECUTED,
    lanes.MissingKeys: (lanes.MissingKeys, write(SECOND)),
    lanes.JoinedGroup: lanes.JoinedGroup,
    lanes.Retry: lanes.Retry,
    lanes.TicketRefused: (lanes.TicketRefused, "why"),
    lanes.Reroute: (lanes.Reroute, 7),
    lanes.TicketCommitted: lanes.TicketCommitted,
    lanes.RolledBack: lanes.RolledBack,
}


def copy_of(recipient: Recipient, account: bytes = b"account") -> EntryCopy:
    return EntryCopy(recipient, account)


def kinds(said: list[Outgoing]) -> list[tuple[int, type]]:
    return [(shard, type(item)) for shard, item in said]


# --- a whole ticket


def test_a_ticket_goes_from_locking_to_finished() -> None:
    led = Led(FIRST)
    assert led.said == [
        (HERE, lanes.TryLock(TICKET, 1, write(SENDER))),
        (FIRST_HOME, lanes.TryLock(TICKET, 1, write(FIRST))),
    ]
    assert led.hear(HERE, (lanes.Locked, (copy_of(SENDER),))) == []
    assert kinds(led.hear(FIRST_HOME, (lanes.Locked, (copy_of(FIRST),)))) == [
        (HERE, lanes.Prepare),
        (FIRST_HOME, lanes.Prepare),
    ]
    assert led.hear(HERE, (lanes.Prepared, 5)) == []
    ((shard, execute),) = led.hear(FIRST_HOME, (lanes.Prepared, 3))
    assert isinstance(execute, lanes.Execute)
    assert (shard, execute.position, execute.raw) == (THERE, 5, b"raw")
    assert (execute.sender, execute.needs) == (SENDER, write(SENDER, FIRST))
    assert execute.borrowed == (copy_of(SENDER), copy_of(FIRST))
    assert kinds(led.hear(THERE, EXECUTED)) == [
        (HERE, lanes.CommitTicket),
        (FIRST_HOME, lanes.CommitTicket),
    ]
    assert led.hear(HERE, lanes.TicketCommitted) == []
    assert led.is_at(AgentStage.COMMITTING)
    led.hear(FIRST_HOME, lanes.TicketCommitted)
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.EXECUTED)


def test_each_shard_gets_back_only_what_it_lent_12() -> None:
    led = Led(FIRST, SECOND).go_to(AgentStage.EXECUTING)
    sender, first = copy_of(SENDER, b"poorer"), copy_of(FIRST, b"richer")
    said = dict(led.hear(THERE, (lanes.TicketExecuted, 4, (sender, first))))
    assert said == {
        HERE: lanes.CommitTicket(TICKET, 1, 4, (sender,)),
        FIRST_HOME: lanes.CommitTicket(TICKET, 1, 4, (first,)),
        SECOND_HOME: lanes.CommitTicket(TICKET, 1, 4, ()),
    }


def test_execution_waits_until_all_locks_are_prepared_13() -> None:
    led = Led(FIRST)
    led.hear(HERE, (lanes.Locked, ()))
    assert led.is_at(AgentStage.LOCKING)
    led.hear(FIRST_HOME, (lanes.Locked, ()))
    led.hear(FIRST_HOME, (lanes.Prepared, 1))
    assert led.is_at(AgentStage.PREPARING)
    led.hear(FIRST_HOME, (lanes.Prepared, 1))
    assert led.is_at(AgentStage.PREPARING)


@pytest.mark.parametrize("at_stage", [AgentStage.LOCKING, AgentStage.PREPARING])
def test_a_wounded_ticket_rolls_back_and_tries_again_with_the_same_number_14(
    at_stage: AgentStage,
) -> None:
    led = Led(FIRST).go_to(at_stage)
    said = led.hear(FIRST_HOME, WOUNDED)
    assert said == [
        (HERE, lanes.Rollback(TICKET, 1)),
        (FIRST_HOME, lanes.Rollback(TICKET, 1)),
    ]
    assert led.hear(HERE, lanes.RolledBack) == []
    said = led.hear(FIRST_HOME, lanes.RolledBack)
    assert said == [
        (HERE, lanes.TryLock(TICKET, 2, write(SENDER))),
        (FIRST_HOME, lanes.TryLock(TICKET, 2, write(FIRST))),
    ]
    led.go_to(AgentStage.FINISHED)
    assert led.agent.ending is TicketEnding.EXECUTED


def test_a_refused_transaction_is_rolled_back_once_15() -> None:
    led = Led().go_to(AgentStage.EXECUTING)
    assert led.hear(THERE, (lanes.TicketRefused, "why")) == [(HERE, lanes.Rollback(TICKET, 1))]
    led.hear(HERE, lanes.RolledBack)
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.INVALID)
    assert led.agent.reason == "why"
    for answer in RESPONSES.values():
        assert led.hear(THERE, answer) == []
    assert led.agent.wake(10**6) == []
    assert led.agent.ending is TicketEnding.INVALID


def test_a_refusal_without_a_reason_postpones_the_transaction() -> None:
    led = Led().go_to(AgentStage.EXECUTING)
    led.hear(THERE, (lanes.TicketRefused, ""))
    led.hear(HERE, lanes.RolledBack)
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.LATER)


def test_a_call_of_a_contract_on_another_shard_is_postponed_with_its_key() -> None:
    led = Led().go_to(AgentStage.EXECUTING)
    assert led.hear(THERE, (lanes.Reroute, 7)) == [(HERE, lanes.Rollback(TICKET, 1))]
    led.hear(HERE, lanes.RolledBack)
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.LATER)
    assert led.agent.key_elsewhere == 7


def test_a_decided_ticket_repeats_its_commits_until_all_are_answered_16() -> None:
    led = Led(FIRST).go_to(AgentStage.COMMITTING)
    led.hear(HERE, lanes.TicketCommitted)
    assert not led.agent.is_undecided
    for answer in (WOUNDED, lanes.Retry, lanes.RolledBack, (lanes.TicketRefused, "why")):
        assert led.hear(FIRST_HOME, answer) == []
    assert kinds(led.agent.wake(1)) == [(FIRST_HOME, lanes.CommitTicket)]
    led.hear(FIRST_HOME, lanes.TicketCommitted)
    assert led.agent.ending is TicketEnding.EXECUTED


# --- further attempts


def test_missing_keys_are_locked_in_the_next_attempt_without_a_rollback() -> None:
    led = Led(FIRST).go_to(AgentStage.EXECUTING)
    led.hear(THERE, (lanes.MissingKeys, write(SECOND, at(THERE)), 500))
    assert led.said == [
        (HERE, lanes.TryLock(TICKET, 2, write(SENDER))),
        (FIRST_HOME, lanes.TryLock(TICKET, 2, write(FIRST))),
        (SECOND_HOME, lanes.TryLock(TICKET, 2, write(SECOND))),
    ]
    ((_, execute),) = led.go_to(AgentStage.EXECUTING).said
    assert isinstance(execute, lanes.Execute)
    assert execute.abandoned_gas == 500


def test_a_shard_that_is_not_needed_any_more_is_told_before_the_next_attempt() -> None:
    led = Led(FIRST).go_to(AgentStage.EXECUTING)
    moved = Need(FIRST, ShardKey(SECOND_HOME), READ)
    assert led.hear(THERE, (lanes.MissingKeys, (moved,))) == [
        (FIRST_HOME, lanes.Rollback(TICKET, 1))
    ]
    assert led.hear(FIRST_HOME, lanes.RolledBack) == [
        (HERE, lanes.TryLock(TICKET, 2, write(SENDER))),
        (SECOND_HOME, lanes.TryLock(TICKET, 2, (Need(FIRST, ShardKey(SECOND_HOME), WRITE),))),
    ]


def test_a_lock_for_writing_is_never_weakened() -> None:
    led = Led().go_to(AgentStage.EXECUTING)
    led.hear(THERE, (lanes.MissingKeys, read(FIRST, FIRST + SLOT)))
    led.go_to(AgentStage.EXECUTING)
    led.hear(THERE, (lanes.MissingKeys, write(FIRST + SLOT)))
    led.go_to(AgentStage.EXECUTING)
    led.hear(THERE, (lanes.MissingKeys, read(FIRST + SLOT)))
    assert dict(led.said)[FIRST_HOME] == lanes.TryLock(
        TICKET, 4, read(FIRST) + write(FIRST + SLOT)
    )


def test_a_ticket_that_must_retry_waits_longer_each_time() -> None:
    led = Led()
    for attempt in (1, 2, 3):
        led.go_to(AgentStage.EXECUTING)
        led.hear(THERE, lanes.Retry)
        assert led.hear(HERE, lanes.RolledBack) == []
        assert led.is_at(AgentStage.RESTING)
        led.now_ms += TICKET_REST_MS * attempt
        assert led.agent.wake(led.now_ms - 1) == []
        assert kinds(led.agent.wake(led.now_ms)) == [(HERE, lanes.TryLock)]


def test_answers_from_before_a_rollback_are_requested_again() -> None:
    led = Led(FIRST)
    led.hear_all((HERE, (lanes.Locked, ())), (FIRST_HOME, (lanes.Locked, (copy_of(FIRST),))))
    led.hear(HERE, (lanes.Prepared, 50))
    led.hear(FIRST_HOME, WOUNDED)
    led.hear_all((HERE, lanes.RolledBack), (FIRST_HOME, lanes.RolledBack))
    ((_, execute),) = led.go_to(AgentStage.EXECUTING).said
    assert isinstance(execute, lanes.Execute)
    assert (execute.attempt, execute.borrowed, execute.position) == (2, (), 3)


def test_the_number_of_attempts_is_limited() -> None:
    led = Led()
    for _ in range(TICKET_ATTEMPTS_MAX):
        assert led.is_at(AgentStage.LOCKING)
        led.hear(HERE, WOUNDED)
        led.hear(HERE, lanes.RolledBack)
    assert led.said == [(HERE, lanes.Rollback(TICKET, TICKET_ATTEMPTS_MAX))]
    led.hear(HERE, lanes.RolledBack)
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.LATER)


def test_locks_of_the_last_attempt_are_released_after_missing_keys_too() -> None:
    led = Led(FIRST)
    for _ in range(TICKET_ATTEMPTS_MAX):
        led.go_to(AgentStage.EXECUTING).hear(THERE, (lanes.MissingKeys, read(SECOND)))
    assert kinds(led.said) == [
        (shard, lanes.Rollback) for shard in (HERE, FIRST_HOME, SECOND_HOME)
    ]
    led.hear_all(*((shard, lanes.RolledBack) for shard in (HERE, FIRST_HOME, SECOND_HOME)))
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.LATER)


# --- dry runs


def miss(led: Led, times: int, gas_used: int = 100) -> None:
    """Let so many runs lack another slot each."""
    for _ in range(times):
        led.go_to(AgentStage.EXECUTING)
        slot = FIRST + led.attempt.to_bytes(32, "big")
        abandoned_gas = led.agent.abandoned_gas + gas_used
        led.hear(THERE, (lanes.MissingKeys, read(slot), abandoned_gas))


def test_a_transaction_that_lacks_something_again_and_again_waits_for_a_dry_run() -> None:
    led = Led()
    miss(led, MISSED_RUNS_MAX)
    assert led.is_at(AgentStage.LOCKING)
    miss(led, 1)
    assert kinds(led.said) == [(HERE, lanes.Rollback), (FIRST_HOME, lanes.Rollback)]
    led.hear_all((HERE, lanes.RolledBack), (FIRST_HOME, lanes.RolledBack))
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.NEEDS_DRY_RUN)
    assert len(led.agent.needs) == 1 + MISSED_RUNS_MAX + 1, "the rehearsal may fail"


def test_a_dry_run_transaction_goes_on_whatever_it_lacks() -> None:
    led = Led(had_dry_run=True)
    miss(led, MISSED_RUNS_MAX + 5)
    assert led.is_at(AgentStage.LOCKING)


def test_what_is_missing_before_a_run_does_not_count() -> None:
    led = Led()
    miss(led, MISSED_RUNS_MAX + 5, gas_used=0)
    assert led.is_at(AgentStage.LOCKING)


# --- one phase


def test_a_ticket_that_needs_nothing_elsewhere_is_executed_at_once() -> None:
    led = Led(destination=HERE)
    ((shard, execute),) = led.said
    assert isinstance(execute, lanes.Execute)
    assert (shard, execute.needs, execute.borrowed) == (HERE, (), ())
    assert led.hear(HERE, EXECUTED) == []
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.EXECUTED)


def test_a_transaction_of_the_senders_shard_locks_only_what_it_needs_elsewhere() -> None:
    led = Led(FIRST, destination=HERE)
    assert led.said == [(FIRST_HOME, lanes.TryLock(TICKET, 1, write(FIRST)))]


def test_nothing_is_locked_in_the_shard_of_execution() -> None:
    assert kinds(Led(at(THERE)).said) == [(HERE, lanes.TryLock)]


def test_a_one_phase_ticket_retries_without_a_rollback() -> None:
    led = Led(destination=HERE)
    assert led.hear(HERE, lanes.Retry) == []
    assert led.is_at(AgentStage.RESTING)
    led.agent.wake(TICKET_REST_MS)
    assert (led.stage, led.attempt) == (AgentStage.EXECUTING, 2)


# --- late, repeated and lost answers

REACHED = [
    AgentStage.LOCKING,
    AgentStage.PREPARING,
    AgentStage.EXECUTING,
    AgentStage.COMMITTING,
]


@pytest.mark.parametrize("stage", REACHED)
@pytest.mark.parametrize("kind", RESPONSES, ids=lambda kind: kind.__name__)
def test_an_answer_only_has_an_effect_in_the_stage_that_expects_it(
    stage: AgentStage, kind: type
) -> None:
    led = Led(FIRST).go_to(stage)
    said = led.hear(THERE if stage is AgentStage.EXECUTING else HERE, RESPONSES[kind])
    acted = said or led.stage is not stage or len(led.agent._awaited) != _awaited_at(stage)
    assert bool(acted) == ((stage, kind) in TRANSITIONS)


def _awaited_at(stage: AgentStage) -> int:
    return len(Led(FIRST).go_to(stage).agent._awaited)


@pytest.mark.parametrize("kind", RESPONSES, ids=lambda kind: kind.__name__)
def test_answers_to_an_older_attempt_are_ignored(kind: type) -> None:
    for stage in REACHED:
        led = Led(FIRST)
        led.hear(HERE, WOUNDED)
        led.hear_all((HERE, lanes.RolledBack), (FIRST_HOME, lanes.RolledBack))
        led.go_to(stage)
        before = set(led.agent._awaited)
        assert led.hear(HERE, RESPONSES[kind], attempt=1) == []
        assert (led.stage, led.attempt, led.agent._awaited) == (stage, 2, before)


@pytest.mark.parametrize("stage", [*REACHED, AgentStage.ROLLING_BACK])
def test_messages_without_an_answer_are_repeated_unchanged(stage: AgentStage) -> None:
    led = Led(FIRST)
    if stage is AgentStage.ROLLING_BACK:
        led.hear(HERE, WOUNDED)
    else:
        led.go_to(stage)
    assert led.said
    assert led.agent.wake(5) == led.said
    assert led.agent.said_ms == 5


def test_messages_are_only_repeated_to_shards_that_have_not_answered() -> None:
    led = Led(FIRST, SECOND)
    led.hear(FIRST_HOME, (lanes.Locked, ()))
    assert kinds(led.agent.wake(5)) == [(HERE, lanes.TryLock), (SECOND_HOME, lanes.TryLock)]


@pytest.mark.parametrize("stage", REACHED[:2])
def test_giving_up_rolls_back_every_shard(stage: AgentStage) -> None:
    led = Led(FIRST).go_to(stage)
    assert led.agent.is_undecided
    said = led.agent.give_up(1)
    assert kinds(said) == [(HERE, lanes.Rollback), (FIRST_HOME, lanes.Rollback)]
    led.hear_all((HERE, lanes.RolledBack), (FIRST_HOME, lanes.RolledBack))
    assert (led.stage, led.agent.ending) == (AgentStage.FINISHED, TicketEnding.LATER)


@pytest.mark.parametrize("stage", REACHED[2:])
def test_an_agent_cannot_give_up_once_it_has_requested_the_decision(
    stage: AgentStage,
) -> None:
    assert not Led(FIRST).go_to(stage).agent.is_undecided


def test_the_table_covers_every_answer_and_every_waiting_stage() -> None:
    assert {kind for _, kind in TRANSITIONS} == set(RESPONSES)
    waiting = {
        AgentStage.LOCKING,
        AgentStage.PREPARING,
        AgentStage.EXECUTING,
        AgentStage.COMMITTING,
    }
    assert {stage for stage, _ in TRANSITIONS} == waiting | {AgentStage.ROLLING_BACK}
