"""Shard 0 of two in lanes 2 and 3. The test plays the master and the other shard."""

import pytest

from quarkparsec.chain.legs import Credit, CreditsFrom
from quarkparsec.limits import RESEND_MS
from quarkparsec.primitives.effects import Run, Tick
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.tickets.escalation import LockEscalation
from quarkparsec.state.account import Account
from quarkparsec.types import Epoch, Nonce, Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire import epoch as wire
from quarkparsec.wire import lanes
from quarkparsec.wire.amounts import from_amount, to_amount
from quarkparsec.wire.borrowing import EntryCopy
from tests.broker.lock_keys import read, write
from tests.shard.cluster_of_one import TERM, DrivenShard, Said, summary_of
from tests.shard.one_of_two import BOB, GENESIS, HERE, TAKEN, THERE, hear
from tests.simulation.wallet import GWEI, wallets

ALICE = wallets(2, 3)[ShardId(0)][0]
ROUND = wire.Round(Epoch(1), TERM, 0)
NEW = Recipient(b"\xcc" * 16 + bytes(4))
"""An unused address whose home is this shard."""
LOCK = lanes.TryLock(7, 1, write(NEW))
LOCKED = lanes.Locked(7, 1, (EntryCopy(NEW, b""),))


def opened(*candidates: Candidate) -> DrivenShard:
    driven = DrivenShard(genesis=GENESIS)
    driven.welcome()
    for candidate in candidates:
        driven.take(candidate)
    driven.open()
    return driven


def transfer(nonce: int = 0, value: int = 5) -> Candidate:
    return Candidate(ALICE.sign(nonce, BOB, value), home_key(BOB))


def call(nonce: int = 0) -> Candidate:
    return Candidate(ALICE.sign(nonce, BOB, 5, gas_limit=50_000), home_key(BOB), runs_code=True)


def said_to_shard(said: list[Said]) -> list[lanes.LaneItem]:
    """The messages to shard 1."""
    messages = [each for each in said if isinstance(each, lanes.LaneMessages)]
    assert all(
        (each.source, each.shard_id, each.round) == (HERE, THERE, ROUND) for each in messages
    )
    return [item for message in messages for item in message.items]


def ended(said: list[Said]) -> list[wire.LaneEnded]:
    return [each for each in said if isinstance(each, wire.LaneEnded)]


def test_the_shard_requests_later_lanes_after_lane_1() -> None:
    driven = opened(transfer())
    (answer,) = ended(driven.said)
    assert (answer.lane, answer.wants, answer.reaches) == (1, (3,), (THERE,))
    (answer,) = ended(opened(call()).said)
    assert (answer.lane, answer.wants, answer.reaches) == (1, (2,), (THERE,))


def test_a_lane_ends_at_once_if_the_shard_has_nothing_to_do() -> None:
    driven = opened()
    for lane in (2, 3):
        (answer,) = ended(driven.open_lane(lane))
        assert (answer.lane, answer.wants) == (lane, ())
        assert driven.state_name() == "Crossing"


def test_a_repeated_order_to_open_a_lane_gets_the_same_answer() -> None:
    driven = opened(transfer())
    first = driven.open_lane(3)
    assert said_to_shard(first) != []
    assert driven.open_lane(3) == []
    answer = hear(driven, TAKEN, lane=3)
    assert driven.open_lane(3) == driven.open_lane(2) == ended(answer) != []


def test_a_shard_still_answers_others_after_its_own_part() -> None:
    driven = opened()
    driven.open_lane(2)
    assert said_to_shard(hear(driven, LOCK)) == [LOCKED]
    assert said_to_shard(hear(driven, LOCK)) == [LOCKED]


@pytest.mark.parametrize("lane", [2, 3])
def test_messages_that_arrive_before_a_lane_opens_are_kept(lane: int) -> None:
    item, answer = (LOCK, LOCKED) if lane == 2 else (lanes.Credits(1, ()), TAKEN)
    driven = opened()
    assert hear(driven, item, lane=lane) == []
    if lane == 3:
        assert said_to_shard(driven.open_lane(2)) == []
        assert hear(driven, item, lane=lane) == []
    assert answer in said_to_shard(driven.open_lane(lane))


def test_messages_of_an_earlier_lane_are_ignored() -> None:
    driven = opened()
    driven.open_lane(2)
    driven.open_lane(3)
    assert hear(driven, LOCK, lane=2) == []
    assert driven.open_lane(2) == ended(driven.said)[-1:]


def test_messages_of_another_round_are_ignored() -> None:
    driven = opened()
    assert driven.open_lane(2, attempt=1) == []
    assert driven.state_name() == "AtBarrier"
    driven.open_lane(2)
    assert hear(driven, LOCK, attempt=1) == []
    assert driven.open_lane(3, attempt=1) == []
    assert driven.seal(attempt=1) == []
    assert driven.state_name() == "Crossing"


def test_a_transfer_is_sealed_once_its_destination_has_accepted_it() -> None:
    driven = opened(transfer())
    (credits_,) = said_to_shard(driven.open_lane(3))
    assert isinstance(credits_, lanes.Credits)
    assert [(each.recipient, from_amount(each.amount)) for each in credits_.credits] == [(BOB, 5)]
    assert driven.seal() == []
    assert driven.state_name() == "Crossing"
    (answer,) = ended(hear(driven, TAKEN, lane=3))
    assert from_amount(answer.tips) == 21_000 * 2 * GWEI
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    block = driven.announced[0].block
    assert (len(block.entries), block.legs.transfer_count) == (1, 1)
    assert block.header.extra_data == block.legs.commitment(block.sweep) != b""
    account = driven.machine.shard_state.account(ALICE.recipient)
    assert account is not None
    assert account.nonce == 1


def test_received_money_is_credited_when_the_block_is_sealed() -> None:
    driven = opened()
    driven.open_lane(3)
    hear(driven, lanes.Credits(1, (lanes.SentCredit(NEW, ShardKey(0), to_amount(9)),)), lane=3)
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    account = driven.machine.shard_state.account(NEW)
    assert account is not None
    assert account.balance == 9
    credit = Credit(NEW, home_key(NEW), Wei(9))
    assert driven.announced[0].block.legs.credits == (CreditsFrom(THERE, (credit,)),)


def test_a_sealed_block_with_legs_is_restored_after_a_crash() -> None:
    driven = opened(transfer())
    driven.open_lane(3)
    hear(
        driven,
        TAKEN,
        lanes.Credits(1, (lanes.SentCredit(NEW, ShardKey(0), to_amount(9)),)),
        lane=3,
    )
    (sealed,) = driven.seal()
    again = DrivenShard(driven.store, GENESIS)
    again.welcome(1, summary_of(sealed).block_hash)
    account = again.machine.shard_state.account(NEW)
    assert account is not None
    assert account.balance == 9


def test_a_refused_transfer_stays_in_the_pool_as_a_call() -> None:
    driven = opened(transfer())
    driven.open_lane(3)
    said = hear(
        driven, lanes.CreditsResponse(1, (lanes.RefusedCredit(0, ShardKey(0x33)),)), lane=3
    )
    assert said_to_shard(said) == [lanes.Credits(2, ())]
    hear(driven, lanes.CreditsResponse(2, ()), lane=3)
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    (request,) = driven.machine.pool.candidates(Wei(1), 10)
    waiting = request.candidate
    assert (waiting.frame_key, waiting.runs_code) == (0x33, True)


def test_a_tick_repeats_messages_without_an_answer() -> None:
    driven = opened(transfer())
    said = said_to_shard(driven.open_lane(3))
    driven.now_ms = RESEND_MS
    assert said_to_shard(driven.give(Tick())) == said


@pytest.mark.parametrize("lane", [2, 3])
def test_an_abort_in_a_lane_loses_no_transaction(lane: int) -> None:
    driven = opened(transfer())
    driven.open_lane(lane)
    (report,) = driven.abort()
    assert report == wire.HasWork(HERE, TERM, wire.Work.READY)
    assert driven.state_name() == "Idle"
    driven.open(attempt=1)
    assert len(said_to_shard_in(driven.open_lane(3, attempt=1))) == 1


def said_to_shard_in(said: list[Said]) -> list[lanes.LaneMessages]:
    return [each for each in said if isinstance(each, lanes.LaneMessages)]


def test_messages_that_arrive_during_a_step_are_for_the_next_one() -> None:
    driven = opened()
    driven.hold = Run
    driven.open_lane(2)
    assert hear(driven, LOCK) == []
    assert len(driven.held) == 1
    driven.do(driven.held[0])
    assert [each.lane for each in ended(driven.said)] == [1, 2]
    assert len(driven.held) == 2
    driven.do(driven.held[1])
    assert said_to_shard(driven.said)[-1] == LOCKED
    assert [each.lane for each in ended(driven.said)] == [1, 2]


def test_a_step_that_ends_after_its_lane_sends_nothing() -> None:
    driven = opened()
    driven.open_lane(2)
    driven.hold = Run
    hear(driven, LOCK)
    driven.open_lane(3)
    late, third = driven.held
    before = len(driven.said)
    driven.do(late)
    assert driven.said[before:] == []
    driven.do(third)
    assert [each.lane for each in ended(driven.said[before:])] == [3]


def test_a_step_of_an_aborted_round_changes_nothing() -> None:
    driven = opened(transfer())
    driven.hold = Run
    driven.open_lane(3)
    driven.abort()
    before = len(driven.said)
    driven.do(driven.held[0])
    assert driven.said[before:] == []
    assert driven.state_name() == "Idle"


def test_a_call_is_executed_on_the_other_shard_and_paid_for_here() -> None:
    driven = opened(call())
    (submit,) = said_to_shard(driven.open_lane(2))
    assert [each.raw for each in submit.transactions] == [call().transaction.raw]
    lock = lanes.TryLock(7, 1, submit.transactions[0].needs)
    locked, _ = said_to_shard(hear(driven, lock, lanes.Prepare(7, 1)))
    (lent,) = locked.copies
    before = Account.decode(lent.account)
    assert (lent.recipient, before.balance) == (ALICE.recipient, 10**18)
    after = before._replace(nonce=Nonce(1), balance=Wei(10**18 - 30_000 * 3 * GWEI - 5))
    back = EntryCopy(ALICE.recipient, after.encode())
    hear(driven, lanes.CommitTicket(7, 1, 4, (), (lanes.CallWrites(4, 9, (back,)),)))
    (answer,) = ended(hear(driven, lanes.SubmitResponse(submit.number, 0, ())))
    assert (answer.lane, answer.wants) == (2, ())
    driven.open_lane(3)
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    assert driven.machine.shard_state.account(ALICE.recipient) == after


def test_a_repeated_order_is_answered_by_working_during_a_step() -> None:
    driven = opened(transfer())
    driven.hold = Run
    assert driven.open_lane(3) == []
    assert driven.open_lane(3) == [wire.Working(HERE, TERM)]
    driven.do(driven.held.pop())
    assert driven.open_lane(3) == [], "it waits for shard 1, and has nothing to say for it"


def test_a_shard_also_reports_work_that_it_does_for_another() -> None:
    driven = opened()
    (over,) = ended(driven.open_lane(2))
    driven.hold = Run
    assert hear(driven, LOCK) == []
    assert driven.open_lane(2) == [wire.Working(HERE, TERM)]
    driven.do(driven.held.pop())
    assert driven.open_lane(2) == [over]


def test_a_shard_reports_that_it_is_working_while_its_tickets_get_answers() -> None:
    driven, transaction = opened(), wallets(2, 3)[THERE][0].sign(0, NEW, gas_limit=50_000)
    (over,) = ended(driven.open_lane(2))
    submitted = lanes.Submitted(transaction.raw, BOB, 50_000, ShardKey(0), write(BOB))
    lock, _ = said_to_shard(hear(driven, lanes.Submit(1, (submitted,))))
    assert driven.open_lane(2) == [over]
    hear(driven, lanes.Locked(lock.ticket, 1, (EntryCopy(BOB, b""),)))
    assert [driven.open_lane(2), driven.open_lane(2)] == [[wire.Working(HERE, TERM)], [over]]


def test_a_call_that_needs_a_turn_waits_until_the_rules_have_turns() -> None:
    driven = opened(call())
    (submit,) = said_to_shard(driven.open_lane(2))
    refusal = lanes.NotExecuted(0, lanes.Obstacle.NEEDS_TURN, needs=read(NEW))
    (answer,) = ended(hear(driven, lanes.SubmitResponse(submit.number, 0, (refusal,))))
    assert not answer.wants_turn
    driven.open_lane(3)
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    (waiting,) = driven.machine.pool
    assert (waiting.candidate.needs_turn, waiting.candidate.needs) == (True, read(NEW))
    (answer,) = ended(driven.open(epoch=2))
    assert (answer.wants, answer.wants_turn) == ((), False)


def test_an_abort_gives_a_turn_a_last_job_that_ends_its_run(monkeypatch) -> None:
    driven, transaction = opened(), wallets(2, 3)[THERE][0].sign(0, NEW, gas_limit=50_000)
    driven.open_lane(2)
    submitted = lanes.Submitted(transaction.raw, BOB, 50_000, ShardKey(0), write(BOB))
    hear(driven, lanes.Submit(1, (submitted,), is_turn=True))
    ended_runs = []
    monkeypatch.setattr(LockEscalation, "end_run", lambda turn: ended_runs.append(turn))
    driven.hold = Run
    driven.abort()
    assert not ended_runs
    driven.do(driven.held.pop())
    assert (len(ended_runs), driven.state_name()) == (1, "Idle")
