"""A broker numbers tickets, guides them, and gives up undecided ones at their deadlines."""

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.broker import Broker, TicketCounts
from quarkparsec.broker.round_trips import RoundTrips
from quarkparsec.limits import RESEND_MS
from quarkparsec.types import ShardId
from quarkparsec.wire import lanes
from quarkparsec.wire.epoch import Tickets
from tests.broker.lock_keys import A, write

DEADLINE_MS = RESEND_MS // 2
LENDER = ShardId(1)


def broker(count: int = 10, counts: TicketCounts | None = None, round_trips=None) -> Broker:
    return Broker(Tickets(7, 4, count), counts or TicketCounts(), round_trips or RoundTrips())


def begun(made: Broker, deadline_ms: int | None = DEADLINE_MS) -> Agent:
    ticket = made.oldest_number()
    assert ticket is not None
    agent = Agent(ticket)
    made.lock(0, agent, {LENDER: write(A)}, deadline_ms)
    return agent


def test_each_number_of_the_range_is_given_once_from_either_end() -> None:
    made = broker(3)
    assert [made.oldest_number(), made.youngest_number(), made.oldest_number()] == [7, 15, 11]
    assert made.oldest_number() is made.youngest_number() is None


def test_an_answer_goes_to_the_agent_of_its_ticket() -> None:
    made = broker()
    first, second = begun(made), begun(made)
    heard = made.receive(1, LENDER, lanes.Locked(second.ticket, 1, ()))
    assert heard == [(LENDER, lanes.Prepare(second.ticket, 1))]
    assert (first.stage, second.stage) == (AgentStage.LOCKING, AgentStage.PREPARING)


def test_an_answer_for_a_finished_ticket_is_ignored() -> None:
    made = broker()
    agent = begun(made)
    agent.release(0)
    assert [made.is_idle] == [False]
    made.receive(1, LENDER, lanes.RolledBack(agent.ticket, 1))
    assert made.is_idle
    assert made.receive(1, LENDER, lanes.Locked(agent.ticket, 1, ())) == []


def test_messages_without_an_answer_are_repeated() -> None:
    made = broker()
    agent = begun(made, 10 * RESEND_MS)
    assert made.wake(RESEND_MS - 1) == []
    assert made.wake(RESEND_MS) == [(LENDER, lanes.TryLock(agent.ticket, 1, write(A)))]
    assert made.wake(RESEND_MS + 1) == []


def test_each_undecided_ticket_is_rolled_back_at_its_own_deadline() -> None:
    made = broker()
    first, second = begun(made), begun(made, DEADLINE_MS + 7)
    assert made.wake(DEADLINE_MS - 1) == []
    assert made.wake(DEADLINE_MS) == [(LENDER, lanes.Rollback(first.ticket, 1))]
    assert made.wake_ms(DEADLINE_MS) == DEADLINE_MS + 7
    assert made.wake(DEADLINE_MS + 7) == [(LENDER, lanes.Rollback(second.ticket, 1))]


def test_a_ticket_waiting_for_its_decision_continues_after_the_deadline() -> None:
    made = broker()
    agent = begun(made)
    made.receive(1, LENDER, lanes.Locked(agent.ticket, 1, ()))
    made.receive(1, LENDER, lanes.Prepared(agent.ticket, 1, 0))
    assert made.wake(DEADLINE_MS) == []
    assert (agent.stage, made.wake_ms(DEADLINE_MS)) == (AgentStage.EXECUTING, None)


def test_a_wound_counts_as_one_retry_even_if_it_is_repeated() -> None:
    counts = TicketCounts()
    made = broker(counts=counts)
    wound = lanes.Wounded(begun(made).ticket, 1, 3, A)
    made.receive(1, LENDER, wound)
    made.receive(1, LENDER, wound)
    assert counts.retries == 1


def test_a_broker_wakes_for_the_deadline_and_for_missing_answers() -> None:
    made = broker()
    assert made.wake_ms(100) is None
    agent = begun(made)
    assert made.wake_ms(100) == DEADLINE_MS
    agent.release(100)
    assert made.wake_ms(100) == 100 + RESEND_MS
    assert made.wake_ms(2 * RESEND_MS) == 2 * RESEND_MS + 1


def test_a_ticket_without_a_deadline_waits_for_its_locks_however_long_that_takes() -> None:
    made = broker()
    agent = begun(made, None)
    assert made.wake(10**9) == [(LENDER, lanes.TryLock(agent.ticket, 1, write(A)))]


def test_only_an_awaited_answer_is_progress_and_measures_a_round_trip() -> None:
    round_trips = RoundTrips()
    made = broker(round_trips=round_trips)
    agent = begun(made)
    made.receive(5, LENDER, lanes.RolledBack(agent.ticket, 1))
    assert (made.answers, round_trips.longest_ms(5)) == (0, 0)
    made.receive(70, LENDER, lanes.Locked(agent.ticket, 1, ()))
    made.receive(70, LENDER, lanes.Locked(agent.ticket, 1, ()))
    made.receive(70, LENDER, lanes.Prepared(agent.ticket, 1, 0))
    assert (made.answers, round_trips.longest_ms(70)) == (2, 70)
