"""A shard's side of the epoch protocol."""

from typing import get_args

import pytest

from quarkparsec.errors import Corrupt
from quarkparsec.primitives.effects import Persist, Run
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard import states
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.events import Event, RunsUndone
from quarkparsec.shard.machine import TRANSITIONS, ShardMachine
from quarkparsec.types import Epoch, ShardId, ShardKey
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount, to_amount
from quarkparsec.wire.lanes import LaneMessages
from tests.shard.cluster_of_one import (
    ALICE,
    BOB,
    CAROL,
    GENESIS,
    ROOT_0,
    TERM,
    DrivenShard,
    joined,
    summary_of,
)

STATES = {
    states.Absent,
    states.Joining,
    states.Replaying,
    states.Idle,
    states.Executing,
    states.AtBarrier,
    states.Crossing,
    states.Building,
    states.Storing,
    states.InDoubt,
    states.Committing,
    states.Splitting,
    states.Settling,
}

# The states in which each event has an effect. Elsewhere it is late, repeated, or already being answered.
ACTS_IN: dict[type, str] = {
    wire.Invite: "Joining Idle Executing AtBarrier Crossing Building Storing InDoubt",
    wire.Welcome: "Joining",
    wire.Open: "Idle Executing AtBarrier Crossing Building Storing InDoubt Committing",
    wire.OpenLane: "Executing AtBarrier Crossing",
    LaneMessages: "Idle Executing AtBarrier Crossing Building Storing InDoubt Committing",
    wire.Seal: "AtBarrier Crossing Building Storing InDoubt",
    wire.Commit: "Replaying Idle Executing AtBarrier Crossing Building Storing InDoubt Committing",
    wire.Abort: "Idle Executing AtBarrier Crossing Building Storing InDoubt Committing",
}


def test_the_table_of_moves_is_total() -> None:
    assert set(TRANSITIONS) == set(get_args(Event))
    assert set(get_args(states.State)) == STATES
    for moves in TRANSITIONS.values():
        assert set(moves) <= STATES


@pytest.mark.parametrize("message", ACTS_IN)
def test_each_message_only_has_an_effect_in_its_states(message: type) -> None:
    assert {state.__name__ for state in TRANSITIONS[message]} == set(ACTS_IN[message].split())


def test_a_shard_sends_nothing_before_its_incarnation_is_durable() -> None:
    driven = DrivenShard.__new__(DrivenShard)
    driven.hold, driven.held, driven.said, driven.announced = Persist, [], [], []
    driven.now_ms = 0
    fresh = DrivenShard()
    driven.store, driven.machine = fresh.store, fresh.machine
    driven.carry_out(driven.machine.start(0))
    assert driven.said == []
    assert driven.held[0].sync
    driven.do(driven.held[0])
    assert isinstance(driven.said[0], wire.Join)


def test_each_start_has_a_new_incarnation() -> None:
    first = DrivenShard()
    second = DrivenShard(first.store)
    incarnations = [each.join_attempt.incarnation for d in (first, second) for each in d.said]  # type: ignore[union-attr]
    assert incarnations == [1, 2]


def test_a_lost_database_repeats_no_incarnation_because_the_clock_goes_on() -> None:
    first, second = (
        ShardMachine(GENESIS, ShardId(0), store, open_shard(store, GENESIS, ShardId(0)), clock_ms)
        for store, clock_ms in ((MemoryStore(), 5_000), (MemoryStore(), 6_000))
    )
    assert first.incarnation < second.incarnation


def test_an_epoch_goes_from_open_to_committed() -> None:
    driven = joined()
    transaction_hash = driven.admit(ALICE, 0)
    assert isinstance(driven.said[-1], wire.HasWork)
    (ended,) = driven.open()
    assert isinstance(ended, wire.LaneEnded)
    assert from_amount(ended.tips) == 21_000 * 2 * 10**9
    (sealed,) = driven.seal()
    summary = summary_of(sealed)
    assert summary.transaction_count == 1
    assert driven.machine.blocks.place(transaction_hash) is None
    (committed,) = driven.commit(summary.block_hash)
    assert committed == wire.Committed(ShardId(0), TERM, Epoch(1), wire.Work.NONE)
    assert driven.machine.blocks.place(transaction_hash) == (1, 0)
    assert len(driven.machine.pool) == 0
    assert driven.announced[0].block.hash == summary.block_hash


def test_fees_are_credited_on_sealing_and_recorded_in_the_body() -> None:
    driven = joined()
    driven.open()
    (sealed,) = driven.seal(fees=77)
    driven.commit(summary_of(sealed).block_hash)
    coinbase = driven.machine.shard_state.account(b"\xc0" * 20)  # type: ignore[arg-type]
    assert coinbase is not None
    assert coinbase.balance == 77
    block = driven.machine.blocks.block(Epoch(1))
    assert block is not None
    assert block.fees == 77


def test_an_abort_loses_no_transaction() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    driven.open()
    driven.seal()
    (report,) = driven.abort()
    assert report == wire.HasWork(ShardId(0), TERM, wire.Work.READY)
    driven.open(attempt=1)
    (sealed,) = driven.seal(attempt=1)
    assert summary_of(sealed).transaction_count == 1


def test_a_later_open_replaces_a_round_whose_abort_was_lost() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    driven.open()
    (ended,) = driven.open(attempt=1)
    assert ended.round.attempt == 1  # type: ignore[union-attr]
    assert driven.seal(attempt=0) == []


def test_the_result_of_an_aborted_rounds_job_is_ignored() -> None:
    driven = joined()
    driven.hold = Run
    driven.open()
    driven.open(attempt=1)
    driven.do(driven.held[0])
    assert driven.state_name() == "Executing"
    driven.do(driven.held[1])
    assert driven.state_name() == "AtBarrier"


def test_repeated_orders_get_the_same_answers() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    assert driven.open() == driven.open()
    sealed = driven.seal()
    assert driven.seal() == driven.open() == sealed
    committed = driven.commit(summary_of(sealed[0]).block_hash)
    driven.root_hash = ROOT_0
    assert driven.commit(summary_of(sealed[0]).block_hash) == committed


def test_orders_repeated_during_a_job_or_a_write_are_answered_by_working() -> None:
    driven = joined()
    working = [wire.Working(ShardId(0), TERM)]
    driven.hold = Run
    assert driven.open() == []
    assert driven.open() == working
    driven.do(driven.held.pop())
    assert driven.seal() == []
    assert driven.seal() == working
    driven.hold = Persist
    driven.do(driven.held.pop())
    assert driven.seal() == working
    driven.do(driven.held.pop())
    block_hash = summary_of(driven.said[-1]).block_hash
    assert driven.commit(block_hash) == []
    driven.root_hash = ROOT_0
    assert driven.commit(block_hash) == working


def test_a_shard_that_replays_a_missed_commit_reports_working() -> None:
    driven = joined()
    driven.open()
    (sealed,) = driven.seal()
    again = DrivenShard(driven.store)
    again.hold = Run
    block_hash = summary_of(sealed).block_hash
    assert again.welcome(1, block_hash) == []
    assert again.commit(block_hash) == [wire.Working(ShardId(0), TERM)]


def test_later_orders_of_an_aborted_round_are_ignored() -> None:
    driven = joined()
    driven.open()
    driven.abort()
    assert driven.open() == []
    assert driven.state_name() == "Idle"


def test_a_block_is_reported_as_sealed_once_its_record_is_durable() -> None:
    driven = joined()
    driven.open()
    driven.hold = Persist
    assert driven.seal() == []
    assert driven.held[0].sync
    driven.do(driven.held[0])
    assert isinstance(driven.said[-1], wire.Sealed)


def test_a_commit_without_our_block_drops_it_and_keeps_the_transactions() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    driven.open()
    driven.seal()
    (committed,) = driven.commit(driven.machine.blocks.header(Epoch(0)).hash)  # type: ignore[union-attr]
    assert committed.work == wire.Work.READY  # type: ignore[union-attr]
    assert driven.machine.shard_state.head == 0


def test_a_commit_of_a_missing_block_stops_the_shard() -> None:
    driven = joined()
    with pytest.raises(Corrupt):
        driven.commit(bytes(32))


def test_a_committed_block_is_replayed_after_a_crash() -> None:
    driven = joined()
    transaction_hash = driven.admit(ALICE, 0)
    driven.open()
    (sealed,) = driven.seal()
    again = DrivenShard(driven.store)
    (join,) = again.said
    assert isinstance(join, wire.Join)
    assert join.sealed == sealed
    again.welcome(1, summary_of(sealed).block_hash)
    assert again.machine.blocks.place(transaction_hash) == (1, 0)
    assert again.machine.root_head.epoch == 1


def test_a_replay_without_faults_reports_no_undone_runs() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    driven.open()
    (sealed,) = driven.seal()
    again = DrivenShard(driven.store)
    again.hold = RunsUndone
    again.welcome(1, summary_of(sealed).block_hash)
    assert (len(again.announced), again.held) == (1, [])


def test_a_crash_loses_admitted_transactions_but_no_sealed_ones() -> None:
    driven = joined()
    sealed_hash = driven.admit(ALICE, 0)
    driven.open()
    (sealed,) = driven.seal()
    admitted_hash = driven.admit(BOB, 0)
    again = DrivenShard(driven.store)
    again.welcome(1, summary_of(sealed).block_hash)
    assert again.machine.blocks.place(sealed_hash) == (1, 0)
    assert again.machine.pool.find(admitted_hash) is None
    assert again.machine.blocks.place(admitted_hash) is None


def test_an_uncommitted_sealed_block_is_dropped_after_a_crash() -> None:
    driven = joined()
    driven.admit(ALICE, 0)
    driven.open()
    driven.seal()
    again = DrivenShard(driven.store)
    again.welcome()
    assert again.machine.shard_state.head == 0
    assert again.state_name() == "Idle"


def test_a_welcome_for_another_join_attempt_is_ignored() -> None:
    driven = DrivenShard()
    (join,) = driven.said
    assert isinstance(join, wire.Join)
    driven.give(wire.Invite(ShardId(0), 2, wire.JoinAttempt(0, 0)))
    join_attempt = wire.JoinAttempt(join.join_attempt.incarnation, join.join_attempt.number + 1)
    hashes = (bytes(32),)
    fee = to_amount(1)
    late = wire.Welcome(
        ShardId(0), join_attempt, 2, Epoch(0), hashes, join.block_hash, Epoch(0), fee, 1
    )
    driven.give(late)
    assert driven.state_name() == "Joining"


def test_an_old_invitation_does_not_make_a_shard_join_again() -> None:
    driven = joined()
    assert driven.give(wire.Invite(ShardId(0), TERM, wire.JoinAttempt(0, 0))) == []
    (join,) = driven.give(wire.Invite(ShardId(0), TERM, wire.JoinAttempt(1, 1)))
    assert isinstance(join, wire.Join)


def test_a_new_master_learns_of_the_sealed_block() -> None:
    driven = joined()
    driven.open()
    (sealed,) = driven.seal()
    (join,) = driven.give(wire.Invite(ShardId(0), TERM + 1, wire.JoinAttempt(0, 0)))
    assert isinstance(join, wire.Join)
    assert join.sealed == sealed


def test_an_invalid_candidate_leaves_the_pool_with_the_commit() -> None:
    driven = joined()
    driven.admit(ALICE, 0, value=10**18 - 10**17)
    driven.admit(BOB, 0)
    driven.machine.pool.update(ALICE.recipient, 0, 10**20)  # type: ignore[arg-type]
    transaction = ALICE.sign(1, CAROL.recipient, 10**18)
    account = driven.machine.shard_state.account(ALICE.recipient)
    driven.machine.pool.add(Candidate(transaction, ShardKey(0)), account, 0, Epoch(1))
    driven.open()
    (sealed,) = driven.seal()
    driven.commit(summary_of(sealed).block_hash)
    (announce,) = driven.announced
    assert [invalid.transaction_hash for invalid in announce.invalid] == [transaction.hash]
    assert len(driven.machine.pool) == 0
    refusal = driven.machine.pool.refusals.find(transaction.hash)
    assert refusal is not None
    assert refusal.epoch == 1
    assert refusal.reason.startswith("insufficient funds")
