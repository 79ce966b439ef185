"""A broker starts tickets, guides them, and gives up undecided ones at the deadline."""

from __future__ import annotations

from quarkparsec.broker.agent import Agent, AgentStage, TicketedTransaction, TicketEnding
from quarkparsec.broker.broker import OVERDUE_TICKET_MS, TICKETS_LIVE_MAX, Broker
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import Recipient, ShardId, ShardKey, shard_of
from quarkparsec.wire import lanes
from quarkparsec.wire.epoch import Tickets
from tests.broker.lock_keys import write

DEADLINE_MS = 500
SENDER = Recipient(bytes(20))
HOME, AWAY = ShardId(0), ShardId(1)
TASK = TicketedTransaction(b"raw", SENDER, ShardKey(1), AWAY)


def broker(count: int = 10) -> Broker:
    tickets = Tickets(7, 4, count)
    return Broker(tickets, lambda key: shard_of(key, 2), DEADLINE_MS)


def begun(made: Broker, now_ms: int = 0) -> Agent:
    agent = made.begin(now_ms, TASK, write(SENDER))
    assert agent is not None
    agent.wake(now_ms)
    return agent


def test_tickets_get_the_numbers_of_the_range_in_order() -> None:
    made = broker(3)
    assert [begun(made).ticket for _ in range(3)] == [7, 11, 15]
    assert made.begin(0, TASK, ()) is None


def test_no_ticket_starts_after_the_deadline() -> None:
    assert broker().begin(DEADLINE_MS, TASK, ()) is None


def test_an_answer_goes_to_the_agent_of_its_ticket() -> None:
    made = broker()
    first, second = begun(made), begun(made)
    heard = made.hear(1, HOME, lanes.Locked(second.ticket, 1, ()))
    assert heard == (second, [(HOME, lanes.Prepare(second.ticket, 1))])
    assert (first.stage, second.stage) == (AgentStage.LOCKING, AgentStage.PREPARING)


def test_an_answer_for_a_finished_ticket_is_ignored() -> None:
    made = broker()
    agent = begun(made)
    made.finish(agent)
    assert made.is_idle
    assert made.hear(1, HOME, lanes.Locked(agent.ticket, 1, ())) is None


def test_messages_without_an_answer_are_repeated() -> None:
    made = broker()
    agent = begun(made)
    assert list(made.wake(RESEND_MS // 4)) == []
    lock = lanes.TryLock(agent.ticket, 1, write(SENDER))
    late = Broker(Tickets(7, 4, 1), lambda key: shard_of(key, 2), 10 * RESEND_MS)
    again = late.begin(0, TASK, write(SENDER))
    assert again is not None
    again.wake(0)
    assert list(late.wake(RESEND_MS)) == [(again, [(HOME, lock)])]


def test_an_undecided_ticket_is_rolled_back_at_the_deadline() -> None:
    made = broker()
    agent = begun(made)
    ((woken, said),) = made.wake(DEADLINE_MS)
    assert (woken, said) == (agent, [(HOME, lanes.Rollback(agent.ticket, 1))])
    assert agent.ending is TicketEnding.LATER


def test_only_the_first_overdue_ticket_gets_more_time_and_not_forever() -> None:
    made, overdue = broker(), TASK._replace(is_overdue=True)
    agents = [made.begin(0, task, write(SENDER)) for task in (TASK, overdue, overdue)]

    def out_of_time(now_ms: int) -> list[bool]:
        list(made.wake(now_ms))
        return [agent.is_out_of_time for agent in agents if agent is not None]

    end_ms = DEADLINE_MS + OVERDUE_TICKET_MS
    assert out_of_time(0) == [False, False, False]
    assert out_of_time(DEADLINE_MS) == out_of_time(end_ms - 1) == [True, False, True]
    assert made.wake_ms(end_ms - 1) == end_ms
    assert out_of_time(end_ms) == [True, True, True]


def test_a_ticket_waiting_for_its_decision_continues_after_the_deadline() -> None:
    made = broker()
    agent = begun(made)
    made.hear(1, HOME, lanes.Locked(agent.ticket, 1, ()))
    made.hear(1, HOME, lanes.Prepared(agent.ticket, 1, 0))
    assert [said for _, said in made.wake(DEADLINE_MS)] == []
    assert agent.stage is AgentStage.EXECUTING


def test_the_number_of_live_tickets_is_limited() -> None:
    made = broker(TICKETS_LIVE_MAX)
    agents = [begun(made) for _ in range(TICKETS_LIVE_MAX)]
    assert made.is_full
    made.finish(agents[0])
    assert not made.is_full


def test_it_wakes_for_the_deadline_for_missing_answers_and_after_rests() -> None:
    made = broker()
    assert made.wake_ms(100) is None
    agent = begun(made)
    assert made.wake_ms(100) == DEADLINE_MS < 100 + RESEND_MS
    agent.stage = AgentStage.EXECUTING
    assert made.wake_ms(100) == 100 + RESEND_MS
    agent.stage = AgentStage.RESTING
    assert made.wake_ms(100) == 101
