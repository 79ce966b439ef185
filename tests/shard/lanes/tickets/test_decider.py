"""The last participant decides: it executes a transaction, then commits it at once or rolls it back.

The test plays the other shards, which submit, lend and hold locks.
"""

from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Corrupt
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.runners.outcome import Outcome
from quarkparsec.shard.candidate import HEAVY_RUN_MISSES, MISSES_MAX, Kind
from quarkparsec.shard.lanes.block_time import UNPAID_TIME_MS
from quarkparsec.shard.lanes.legs import run_in_leg
from quarkparsec.shard.lanes.tickets import decider as deciders
from quarkparsec.state.missing import MISSING_MAX
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import Demand, Recipient, ShardKey, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import Need, code_key_of
from quarkparsec.wire.lanes import NotExecuted, Obstacle
from tests.broker.lock_keys import read, write
from tests.runners.assembler import assemble
from tests.shard.four_shards import (
    ETHER,
    PRICE,
    contract_at,
    home_of,
    sign,
)
from tests.shard.lanes.given_patterns import predict
from tests.shard.lanes.tickets.deciding import (
    ALL_SHARDS,
    AWAY,
    COUNTING,
    CREATING,
    DEADLINE_MS,
    EXECUTED,
    FROM,
    GENEROUS,
    GUEST,
    HERE,
    LOCAL,
    OLDER,
    OTHER_SHARD,
    PAYING,
    TICKET,
    WATCHING,
    YOUNGER,
    Shard,
    refused,
    submitted,
)
from tests.shard.programs import COUNTER, paying, watching

POISONOUS = contract_at(0, 6)
IDENTITY = Recipient((4).to_bytes(20, "big"))


def test_a_transaction_without_a_conflict_is_committed_at_once() -> None:
    shard = Shard()
    assert shard.execute(COUNTING) == EXECUTED
    assert shard.balance_back() == ETHER - shard.draft.receipts[0].gas_used * PRICE
    assert (shard.scene.slot(COUNTING, 0), shard.positions) == (1, [1])


def test_a_transaction_comes_after_all_commits_of_its_participants() -> None:
    shard = Shard()
    for shard.position in (7, 2):
        shard.execute(COUNTING)
    shard.hold(YOUNGER, LOCAL, prepared=True)
    shard.commit(YOUNGER, position=20)
    shard.execute(COUNTING)
    assert shard.positions == [8, 9, 21]


def test_a_repeated_submission_is_executed_once_and_answered_after_its_commit() -> None:
    shard, submission = Shard(), (FROM, lanes.Submit(1, (submitted(COUNTING),)))
    shard.unanswered = (lanes.CommitTicket,)
    assert shard.step(submission) == shard.step(submission) == []
    assert [shard.lane.has_ended] == [False]
    assert shard.step((FROM, lanes.TicketCommitted(TICKET, 1))) == EXECUTED
    assert shard.step(submission) == EXECUTED
    assert (shard.scene.slot(COUNTING, 0), shard.positions) == (1, [1])
    assert shard.lane.has_ended


# --- other tickets


@pytest.mark.parametrize("to", [PAYING, WATCHING], ids=["written", "read"])
def test_younger_holders_of_accessed_keys_are_wounded(to: Recipient) -> None:
    shard = Shard()
    shard.hold(YOUNGER, LOCAL, prepared=False)
    assert shard.execute(to) == EXECUTED
    assert shard.sent(lanes.Wounded, OTHER_SHARD) == [lanes.Wounded(YOUNGER, 1, TICKET, LOCAL)]


@pytest.mark.parametrize("prepared", [True, False])
@pytest.mark.parametrize("to", [PAYING, WATCHING], ids=["written", "read"])
def test_a_transaction_gives_way_to_an_older_holder_and_keeps_its_ticket(
    to: Recipient, prepared: bool
) -> None:
    shard = Shard()
    shard.hold(OLDER, LOCAL, prepared=prepared)
    assert shard.execute(to) == []
    assert shard.sent(lanes.Rollback, FROM) == [lanes.Rollback(TICKET, 1)]
    assert shard.is_untouched()
    assert shard.rollback(OLDER) == EXECUTED
    assert [(each.ticket, each.attempt) for each in shard.sent(lanes.CommitTicket)] == [
        (TICKET, 2)
    ]


@pytest.mark.parametrize("ending", ["commit", "rollback"])
def test_a_transaction_waits_for_a_younger_prepared_holder_and_then_runs_again(
    ending: str,
) -> None:
    shard = Shard()
    shard.hold(YOUNGER, LOCAL, prepared=True)
    assert shard.execute(PAYING) == shard.step() == shard.sent(lanes.Rollback) == []
    assert shard.is_untouched()
    assert getattr(shard, ending)(YOUNGER) == EXECUTED
    assert shard.positions == [4 if ending == "commit" else 1]
    assert shard.scene.entry(LOCAL).balance == 105


def test_a_waiting_transaction_is_judged_again_when_the_holder_changes() -> None:
    shard = Shard()
    shard.hold(YOUNGER, LOCAL, prepared=True)
    shard.execute(PAYING)
    shard.hold(OLDER, LOCAL, prepared=False)
    assert shard.rollback(YOUNGER) == []
    assert shard.sent(lanes.Rollback, FROM) == [lanes.Rollback(TICKET, 1)]
    assert shard.is_untouched()


@pytest.mark.parametrize("holder", [OLDER, YOUNGER])
def test_a_transaction_does_not_run_again_before_the_conflict_is_over(
    monkeypatch: pytest.MonkeyPatch, holder: int
) -> None:
    shard, runs = Shard(), list[Transaction]()

    def counted(*arguments: Any, **options: Any) -> Outcome:
        runs.append(arguments[2])
        return run_in_leg(*arguments, **options)

    monkeypatch.setattr(deciders, "run_in_leg", counted)
    shard.hold(holder, LOCAL, prepared=True)
    shard.execute(PAYING)
    assert [shard.step() for _ in range(9)] == [[]] * 9
    assert len(runs) == len(shard.sent(lanes.TryLock)) == 1
    assert shard.rollback(holder) == EXECUTED
    assert len(runs) == 2


def test_locks_on_keys_that_it_does_not_access_are_ignored() -> None:
    shard = Shard()
    shard.hold(OLDER, LOCAL, prepared=True)
    assert shard.execute(COUNTING) == EXECUTED


def test_the_balance_of_a_precompiled_contract_is_read_under_the_locks() -> None:
    """A precompiled contract is warm from the start, so reading it makes nothing warm."""
    shard, watcher = Shard(), contract_at(0, 9)
    shard.scene.contract(watcher, watching(IDENTITY))
    shard.hold(OLDER, IDENTITY, prepared=True)
    assert shard.execute(watcher) == []
    assert shard.rollback(OLDER) == EXECUTED


# --- time and room


def test_nothing_runs_after_the_block_time_is_used_up() -> None:
    shard, now_ms = Shard(), [0.0]
    with shard.time.job(Stopwatch(lambda: now_ms[0], lambda: 0.0)):
        assert not shard.time.must_wait(Kind.LIGHT)
        now_ms[0] += BLOCK_TIME_MS
        assert shard.execute(COUNTING, gas_limit=100_000) == refused(Obstacle.OUT_OF_TIME)
    assert shard.is_untouched()
    assert shard.time.demand is Demand.UNMET


@pytest.mark.parametrize("hindrance", ["a silent lender", "an older ticket"])
def test_a_transaction_waits_until_the_deadline(hindrance: str) -> None:
    shard, end_ms = Shard(), DEADLINE_MS
    shard.hold(OLDER, LOCAL, prepared=True)
    shard.unanswered = (lanes.TryLock,) if hindrance == "a silent lender" else ()
    shard.execute(PAYING)
    shard.now_ms = end_ms - 1
    assert (shard.step(), shard.lane.wake_ms) == ([], end_ms)
    shard.now_ms = end_ms
    assert shard.step() == refused(Obstacle.OUT_OF_TIME)
    assert shard.lane.has_ended


def test_the_time_of_a_shard_begins_when_its_first_submission_arrives() -> None:
    shard = Shard()
    shard.now_ms = 10 * DEADLINE_MS
    assert shard.execute(COUNTING) == EXECUTED
    shard.now_ms += DEADLINE_MS
    assert shard.execute(COUNTING) == refused(Obstacle.OUT_OF_TIME)


def test_transactions_that_keep_missing_have_only_a_share_of_the_time() -> None:
    shard, now_ms = Shard(ALL_SHARDS - {home_of(AWAY)}), [0.0]

    def slowly(*arguments: Any, **options: Any) -> Outcome:
        now_ms[0] += UNPAID_TIME_MS
        return run_in_leg(*arguments, **options)

    with (
        shard.time.job(Stopwatch(lambda: now_ms[0], lambda: 0.0)),
        patch.object(deciders, "run_in_leg", slowly),
    ):
        answers = [shard.execute(GENEROUS, gas_limit=100_000, misses=2) for _ in range(2)]
        assert shard.execute(COUNTING, gas_limit=100_000) == EXECUTED
    assert [refusal.obstacle for ((refusal,),) in answers] == [
        Obstacle.SHARD_AWAY,
        Obstacle.OUT_OF_TIME,
    ]
    assert now_ms == [2 * UNPAID_TIME_MS]


def test_a_call_that_misses_once_costs_nothing_even_if_its_rerun_is_much_faster() -> None:
    shard, now_ms, runs_ms = Shard(), [0.0], [4, 1]

    def slowly(*arguments: Any, **options: Any) -> Outcome:
        now_ms[0] += runs_ms.pop(0)
        return run_in_leg(*arguments, **options)

    with (
        shard.time.job(Stopwatch(lambda: now_ms[0], lambda: 0.0)),
        patch.object(deciders, "run_in_leg", slowly),
    ):
        assert shard.execute(GENEROUS, gas_limit=100_000) == EXECUTED
    ((cost_us,),) = [answer.costs_us for answer in shard.sent(lanes.SubmitResponse)]
    assert not runs_ms
    assert cost_us < 0


def test_a_transaction_that_does_not_fit_is_invalid_or_postponed_and_its_successor_waits() -> None:
    shard, after = Shard(), submitted(COUNTING, nonce=1)
    reason = "intrinsic gas too low: have 20000, want 21000"
    assert shard.submit(submitted(COUNTING, gas_limit=20_000), after) == [
        (NotExecuted(0, Obstacle.INVALID, 0, reason=reason), NotExecuted(1, Obstacle.NO_ROOM, 0))
    ]
    large = submitted(COUNTING, gas_limit=30_000_001)
    assert shard.submit(large, after) == refused(Obstacle.OUT_OF_TIME, Obstacle.NO_ROOM)
    assert shard.is_untouched()


@pytest.mark.parametrize("tickets", [0, 1])
def test_a_transaction_is_postponed_if_no_number_is_left_for_it(tickets: int) -> None:
    shard = Shard(tickets=tickets)
    assert shard.execute(COUNTING) == refused(Obstacle.NO_ROOM)
    assert shard.is_untouched()


# --- what is missing


@pytest.mark.parametrize(("before", "costly_misses"), [(0, 1), (1, HEAVY_RUN_MISSES)])
def test_a_run_that_has_used_much_gas_counts_as_several_misses_unless_it_is_the_first(
    before: int, costly_misses: int
) -> None:
    shard, costly = Shard(ALL_SHARDS - {home_of(AWAY)}), contract_at(0, 9)
    shard.scene.contract(costly, assemble("0 500000 MSTORE") + paying(AWAY, 5), balance=9)
    found = [shard.execute(to, misses=before)[0][0].misses for to in (GENEROUS, costly)]
    assert found == [before + 1, before + costly_misses]


def test_a_run_that_is_stopped_for_lacking_too_much_is_not_repeated_in_its_block() -> None:
    shard, greedy = Shard(), contract_at(0, 9)
    reads = [f"{4 * number + 1001} BALANCE POP" for number in range(MISSING_MAX + 1)]
    shard.scene.contract(greedy, assemble(" ".join(reads)))
    ((refusal,),) = shard.execute(greedy)
    assert (refusal.obstacle, refusal.misses) == (Obstacle.NO_ROOM, HEAVY_RUN_MISSES)
    assert len(shard.sent(lanes.TryLock)) == 1


def test_nothing_is_locked_for_a_call_whose_contract_has_another_key() -> None:
    shard = Shard()
    ((refusal,),) = shard.submit(replace(submitted(COUNTING), frame_key=ShardKey(4)))
    assert (refusal.obstacle, refusal.shard_key) == (Obstacle.ELSEWHERE, home_key(COUNTING))
    assert shard.sent(lanes.TryLock) == []


def test_a_transaction_that_has_missed_too_often_needs_a_turn() -> None:
    shard = Shard()
    ((refusal,),) = shard.execute(GENEROUS, misses=MISSES_MAX - 1, gas_limit=100_000)
    assert refusal.obstacle is Obstacle.NEEDS_TURN
    assert {need.key for need in refusal.needs} == {GUEST.recipient, AWAY, code_key_of(AWAY)}
    assert shard.is_untouched()


def test_missing_keys_are_found_in_one_run_and_locked_under_the_same_ticket() -> None:
    shard = Shard()
    contracts = {create_address(CREATING, nonce) for nonce in (1, 2)}
    needs = set(write(GUEST.recipient, *[each for each in contracts if home_of(each) != HERE]))
    assert shard.execute(CREATING) == EXECUTED
    orders = shard.sent(lanes.TryLock)
    assert {(each.ticket, each.attempt) for each in orders} == {(TICKET, 1), (TICKET, 2)}
    assert {need for each in orders for need in each.needs} == needs
    calls = [call for each in shard.sent(lanes.CommitTicket) for call in each.by_calls]
    returned = {copy.recipient for call in calls for copy in call.returned}
    assert returned == {need.recipient for need in needs}


def test_what_is_written_elsewhere_must_be_locked_for_writing() -> None:
    shard = Shard()
    assert shard.execute(GENEROUS, needs=read(AWAY)) == EXECUTED
    assert [each.needs for each in shard.sent(lanes.TryLock, 3)] == [read(AWAY), write(AWAY)]
    assert (shard.balance_back(AWAY), shard.scene.slot(GENEROUS, 0)) == (ETHER + 5, 1)


def test_a_transaction_that_needs_an_absent_shard_is_postponed() -> None:
    shard = Shard(ALL_SHARDS - {home_of(AWAY)})
    ((refusal,),) = shard.execute(GENEROUS)
    assert refusal.obstacle is Obstacle.SHARD_AWAY
    assert shard.is_untouched()


def test_a_wrong_prediction_does_not_make_a_transaction_wait_for_an_absent_shard() -> None:
    shard = Shard(ALL_SHARDS - {home_of(AWAY)})
    predict(shard, sign(GUEST, 0, COUNTING), read(AWAY))
    assert shard.execute(COUNTING) == EXECUTED
    assert shard.sent(object, home_of(AWAY)) == []


def test_a_prediction_does_not_send_a_ticket_back_to_the_home_of_a_contract_that_it_has_found() -> (
    None
):
    shard, found = Shard(), Need(AWAY, ShardKey(2))
    predict(shard, sign(GUEST, 0, COUNTING), read(AWAY + bytes(32)))
    assert shard.execute(COUNTING, needs=(found,)) == EXECUTED
    assert [each.needs for each in shard.sent(lanes.TryLock, 2)] == [(found,)]
    assert shard.sent(object, home_of(AWAY)) == []


def test_a_needless_prediction_is_forgotten_and_leaves_nothing_in_the_block() -> None:
    shard, call = Shard(), sign(GUEST, 0, COUNTING)
    predict(shard, call, write(AWAY))
    shard.execute(COUNTING)
    assert [each.needs for each in shard.sent(lanes.TryLock, 3)] == [write(AWAY)]
    assert [copy.recipient for copy in shard.draft.legs.calls[0].borrowed] == [GUEST.recipient]
    table = WordTable(shard.draft.state.shard, shard.caches.stale, {})
    assert not shard.caches.predictor.needs(call, table)


def test_a_call_of_a_contract_that_lives_elsewhere_is_rerouted() -> None:
    shard, key = Shard(), ShardKey(0x32)
    shard.scene.contract(LOCAL, COUNTER, shard_key=key)
    assert shard.execute(LOCAL) == [(NotExecuted(0, Obstacle.ELSEWHERE, 0, shard_key=key),)]
    assert shard.is_untouched()


# --- errors


def test_an_internal_error_leaves_the_transaction_out_and_costs_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def breaks(_: CallData) -> bytes:
        raise ZeroDivisionError("in a precompiled contract")

    monkeypatch.setitem(RULES["prague"].precompiles, IDENTITY, Precompile(lambda _: 15, breaks))
    shard = Shard()
    shard.scene.contract(POISONOUS, assemble("7 0 SSTORE 0 0 0 0 0 4 GAS CALL STOP"))
    ((refusal,),) = shard.execute(POISONOUS)
    assert refusal.obstacle is Obstacle.NEEDS_TURN
    assert "ZeroDivisionError('in a precompiled contract')" in refusal.reason
    assert shard.is_untouched()
    assert [type(each.error) for each in shard.scene.journal.faults] == [ZeroDivisionError] * 2
    assert shard.execute(COUNTING) == EXECUTED


def test_a_fault_of_the_replica_does_not_fail_the_transaction(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def breaks(_: CallData) -> bytes:
        raise Corrupt("the disk lies")

    monkeypatch.setitem(RULES["prague"].precompiles, IDENTITY, Precompile(lambda _: 15, breaks))
    shard = Shard()
    shard.scene.contract(POISONOUS, assemble("0 0 0 0 0 4 GAS CALL STOP"))
    with pytest.raises(Corrupt):
        shard.execute(POISONOUS)


def test_a_miss_also_finds_that_the_run_writes_what_it_had_locked_for_reading() -> None:
    shard, at, payees = Shard(), contract_at(0, 99), (contract_at(2), contract_at(3))
    payments = [f"0 0 0 0 5 {int.from_bytes(payee)} GAS CALL" for payee in payees]
    shard.scene.contract(at, assemble(" ".join(payments)), balance=1_000)
    assert shard.execute(at, needs=read(payees[0])) == [()]
    assert shard.work.tickets.retries == 1
