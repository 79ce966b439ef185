"""The master's side of the epoch protocol."""

from typing import Any, get_args

import pytest

from quarkparsec.chain.block import SWEEP_BEGINS
from quarkparsec.errors import Corrupt
from quarkparsec.limits import RESEND_MS, RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import Tick
from quarkparsec.root import states
from quarkparsec.root.machine import TRANSITIONS
from quarkparsec.root.shard_tracker import WORKING_TIMEOUT_MS
from quarkparsec.root.states import ClockRead, Event, Excluded, LinkDown, LinkUp
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount
from tests.root.two_shards import GENESIS, HOME, OTHER, DrivenMaster

STATES = {
    states.Starting,
    states.Between,
    states.AwaitingLane,
    states.AwaitingSeals,
    states.WritingRootBlock,
}


def joined() -> DrivenMaster:
    driven = DrivenMaster()
    driven.join_all()
    return driven


def working(shard_id: ShardId) -> wire.Working:
    return wire.Working(shard_id, 1)


def sealing() -> tuple[DrivenMaster, wire.Open, wire.Open]:
    """An epoch whose lanes have ended, with tips of 3 and 4."""
    driven = joined()
    driven.work(OTHER, after_ms=0)
    home, other = driven.said[-2:]
    assert isinstance(home, wire.Open)
    assert isinstance(other, wire.Open)
    driven.lane_ended(home, tips=3)
    driven.lane_ended(other, tips=4)
    return driven, home, other


def test_no_shard_runs_a_transaction_before_the_start_block_is_made() -> None:
    driven = DrivenMaster(start_block=3)
    for shard_id in (HOME, OTHER):
        driven.join(shard_id)
    for _ in range(4):
        for shard_id in (HOME, OTHER):
            driven.catch_up(shard_id, wire.Work.READY)
    driven.give(Tick(), after_ms=50)
    assert {each.round.epoch for each in driven.said if isinstance(each, wire.Open)} == {4}


def test_the_table_of_moves_is_total() -> None:
    assert set(TRANSITIONS) == set(get_args(Event))
    assert set(get_args(states.State)) == STATES
    for moves in TRANSITIONS.values():
        assert set(moves) <= STATES


def test_no_message_is_sent_before_the_term_is_durable() -> None:
    driven = DrivenMaster()
    again = DrivenMaster.__new__(DrivenMaster)
    again.__dict__.update(driven.__dict__, said=[], holding=True, held=[])
    again.carry_out(again.machine.start(0))
    assert again.said == []
    again.persist()
    assert {type(message) for message in again.said} == {wire.Invite}


def test_timestamps_follow_steps_of_the_wall_clock_without_delaying_epochs() -> None:
    driven, timestamps = joined(), []
    for clock_s in (1_700_000_060, 1_700_000_040, 1_700_000_061):
        driven.give(ClockRead(clock_s * 1_000 - driven.now_ms - GENESIS.min_epoch_ms))
        (opened,) = driven.work(HOME)
        driven.lane_ended(opened)
        driven.give(driven.sealed(opened))
        timestamps.append(driven.machine.head.header.timestamp)
        for shard_id in (HOME, OTHER):
            driven.catch_up(shard_id)
    assert timestamps == [1_700_000_060, 1_700_000_060, 1_700_000_061]


def test_each_start_has_a_new_term() -> None:
    first = DrivenMaster()
    assert first.machine.term == 1
    assert DrivenMaster(first.store).machine.term == 2


def test_an_epoch_is_committed_when_its_root_block_is_durable() -> None:
    driven, home, other = sealing()
    seals = driven.said[-2:]
    assert [from_amount(each.fees) for each in seals] == [7, 0]  # type: ignore[union-attr]
    driven.give(driven.sealed(home, tips=3, burned=10))
    driven.holding = True
    assert driven.give(driven.sealed(other, tips=4, burned=20)) == []
    assert driven.state_name() == "WritingRootBlock"
    assert driven.held[0].sync
    driven.persist()
    commits = driven.said[-2:]
    assert {type(each) for each in commits} == {wire.Commit}
    (announced,) = driven.announced
    block = announced.block
    assert block.number == 1
    assert block.participants == (HOME, OTHER)
    assert block.fees_pending == 0
    assert block.supply == GENESIS.supply - 30
    assert block.header.gas_used == 42_000


def test_a_shard_without_work_is_carried_over() -> None:
    driven = joined()
    (opened,) = driven.work(HOME, after_ms=0)
    driven.lane_ended(opened)
    driven.give(driven.sealed(opened))
    block = driven.announced[0].block
    assert block.participants == (HOME,)
    assert block.summaries[OTHER] == driven.machine.head.summaries[OTHER]
    assert [type(each) for each in driven.said[-2:]] == [wire.Commit, wire.Commit]


def test_tips_are_kept_while_the_coinbases_home_is_absent() -> None:
    driven = DrivenMaster()
    driven.join(OTHER)
    driven.catch_up(OTHER)
    (opened,) = driven.work(OTHER, after_ms=0)
    driven.lane_ended(opened, tips=9)
    driven.give(driven.sealed(opened, tips=9))
    assert driven.machine.head.fees_pending == 9
    driven.catch_up(OTHER)
    driven.join(HOME)
    driven.catch_up(HOME)
    (opened, _) = driven.work(OTHER)
    driven.lane_ended(opened)
    assert from_amount(driven.lane_ended(driven.said[-1], tips=1)[0].fees) == 10  # type: ignore[union-attr]


def test_no_epoch_opens_while_a_shard_must_catch_up() -> None:
    driven, home, other = sealing()
    driven.give(driven.sealed(home, tips=3))
    driven.give(driven.sealed(other, tips=4))
    driven.catch_up(HOME)
    assert driven.work(HOME) == []
    opened = driven.catch_up(OTHER)
    assert isinstance(opened[0], wire.Open)


def test_a_shard_that_missed_a_commit_while_joining_gets_it_at_once() -> None:
    driven = DrivenMaster()
    driven.join(OTHER)
    driven.catch_up(OTHER)
    (opened,) = driven.work(OTHER, after_ms=0)
    driven.join(HOME)
    driven.lane_ended(opened)
    driven.give(driven.sealed(opened))
    assert driven.machine.head.number == 1
    before = wire.Committed(HOME, driven.machine.term, Epoch(0), wire.Work.NONE)
    (commit,) = driven.give(before)
    assert isinstance(commit, wire.Commit)
    assert (commit.shard_id, commit.epoch) == (HOME, 1)
    assert driven.catch_up(HOME) == []


def test_epochs_have_a_minimum_interval() -> None:
    driven = joined()
    driven.work(HOME, after_ms=0)
    driven.give(LinkDown(OTHER))
    driven.lane_ended(driven.said[-1])
    driven.give(driven.sealed(driven.said[-2]))
    driven.catch_up(HOME)
    assert driven.work(HOME, after_ms=49) == []
    assert isinstance(driven.give(Tick(), after_ms=1)[-1], wire.Open)


def test_an_idle_cluster_makes_no_blocks() -> None:
    driven = joined()
    assert driven.give(Tick(), after_ms=10**9) == []
    assert driven.state_name() == "Between"


def test_a_shard_that_does_not_answer_in_time_is_excluded() -> None:
    driven = joined()
    driven.work(OTHER, after_ms=0)
    home = driven.said[-2]
    driven.lane_ended(home)
    said = driven.give(Tick(), after_ms=RESPONSE_TIMEOUT_MS)
    assert [each.shard_id for each in said if isinstance(each, wire.Abort)] == [HOME, OTHER]
    assert [each.shard_id for each in driven.excluded] == [OTHER]
    (opened,) = driven.work(HOME)
    assert isinstance(opened, wire.Open)
    assert (opened.round.epoch, opened.round.attempt) == (1, 1)


def test_a_working_shard_is_only_excluded_once_it_is_silent() -> None:
    driven = joined()
    driven.work(HOME, after_ms=0)
    driven.give(working(HOME), after_ms=1_000)
    driven.give(Tick(), after_ms=RESPONSE_TIMEOUT_MS - 1)
    assert driven.excluded == []
    driven.give(Tick(), after_ms=1)
    assert [each.shard_id for each in driven.excluded] == [HOME]


def test_no_shard_is_excluded_while_another_participant_reports_work() -> None:
    driven = joined()
    driven.work(OTHER, after_ms=0)
    driven.give(working(OTHER), after_ms=RESPONSE_TIMEOUT_MS - 1)
    driven.give(Tick(), after_ms=RESPONSE_TIMEOUT_MS - 1)
    assert driven.excluded == []


def test_a_shard_cannot_report_work_forever() -> None:
    driven = joined()
    driven.work(HOME, after_ms=0)
    driven.give(working(HOME), after_ms=WORKING_TIMEOUT_MS - 1)
    driven.give(Tick())
    assert driven.excluded == []
    driven.give(Tick(), after_ms=1)
    assert [each.shard_id for each in driven.excluded] == [HOME]


def test_reports_of_work_only_count_from_participants_in_the_current_term() -> None:
    driven = joined()
    driven.work(HOME, after_ms=0)
    driven.give(wire.Working(HOME, driven.machine.term - 1), after_ms=RESPONSE_TIMEOUT_MS - 1)
    driven.give(working(OTHER))
    driven.give(Tick(), after_ms=1)
    assert [each.shard_id for each in driven.excluded] == [HOME]


def test_a_shard_that_is_down_is_excluded_at_once_with_its_reason() -> None:
    driven = joined()
    driven.work(OTHER, after_ms=0)
    said = driven.give(wire.Down(OTHER, "its disk is damaged"))
    assert [each.shard_id for each in said if isinstance(each, wire.Abort)] == [HOME, OTHER]
    assert driven.machine.shards[OTHER].absence == "its disk is damaged"
    driven.give(wire.Down(OTHER, "its disk is damaged"))
    assert driven.excluded == [Excluded(OTHER, "its disk is damaged")]
    (welcome,) = driven.join(OTHER, number=2)
    assert isinstance(welcome, wire.Welcome)


def test_a_message_without_an_answer_is_repeated() -> None:
    driven = joined()
    opened = driven.work(HOME, after_ms=0)
    assert driven.give(Tick(), after_ms=RESEND_MS - 1) == []
    assert driven.give(Tick(), after_ms=1) == opened


def test_answers_of_an_aborted_round_are_ignored() -> None:
    driven = joined()
    (first,) = driven.work(HOME, after_ms=0)
    driven.join(HOME, number=2)
    driven.catch_up(HOME)
    (second,) = driven.work(HOME)
    assert isinstance(second, wire.Open)
    assert driven.lane_ended(first) == []
    assert isinstance(driven.lane_ended(second)[0], wire.Seal)


def test_a_participant_that_comes_back_with_its_sealed_block_still_counts() -> None:
    driven, home, other = sealing()
    driven.give(driven.sealed(home, tips=3))
    driven.join(OTHER, number=2, sealed=driven.sealed(other, tips=4))
    assert driven.machine.head.number == 1
    assert driven.announced[0].block.participants == (HOME, OTHER)


def test_a_shard_is_not_welcomed_while_its_block_is_undecided() -> None:
    driven, home, other = sealing()
    sealed = driven.sealed(home, tips=3)
    driven.give(sealed)
    assert driven.join(HOME, number=2, sealed=sealed) == []
    driven.holding = True
    driven.give(driven.sealed(other, tips=4))
    assert driven.join(HOME, number=2, sealed=sealed) == []
    driven.persist()
    (welcome,) = driven.join(HOME, number=2, sealed=sealed)
    assert isinstance(welcome, wire.Welcome)
    assert (welcome.epoch, len(welcome.root_hashes)) == (1, 2)
    assert welcome.block_hash == driven.machine.head.summaries[HOME].block_hash


def test_a_participant_that_forgot_the_round_aborts_it() -> None:
    driven, _, _ = sealing()
    said = driven.join(OTHER, number=2)
    assert [type(each) for each in said] == [wire.Abort, wire.Abort, wire.Welcome]


@pytest.mark.parametrize(
    "changes",
    [{"timestamp": 1}, {"number": Epoch(2)}, {"base_fee": 1}, {"parent_hash": bytes(32)}],
    ids=str,
)
def test_a_block_with_wrong_fields_excludes_its_shard(changes: dict[str, Any]) -> None:
    driven, home, _ = sealing()
    driven.give(driven.sealed(home, tips=3, **changes))
    assert [each.shard_id for each in driven.excluded] == [HOME]
    assert driven.state_name() == "Between"


def test_tips_that_differ_from_the_lanes_report_exclude_the_shard() -> None:
    driven, home, _ = sealing()
    driven.give(driven.sealed(home, tips=2))
    assert [each.reason for each in driven.excluded] == ["its block has the wrong tips"]


def test_a_sweep_that_goes_back_excludes_the_shard() -> None:
    driven, home, _ = sealing()
    driven.give(driven.sealed(home, tips=3, sweep=SWEEP_BEGINS))
    assert [each.reason for each in driven.excluded] == [
        "its garbage collection cursor moved backwards"
    ]


def test_a_shard_that_has_not_joined_is_only_invited() -> None:
    driven = DrivenMaster()
    (invite,) = driven.work(HOME)
    assert isinstance(invite, wire.Invite)
    (invite,) = driven.give(LinkUp(HOME))
    assert isinstance(invite, wire.Invite)


def test_a_shard_of_another_chain_is_ignored() -> None:
    driven = DrivenMaster()
    join = wire.Join(HOME, wire.JoinAttempt(1, 1), bytes(32), Epoch(0), bytes(32), None)
    assert driven.give(join) == []


def test_a_master_whose_chain_has_lost_its_end_stops() -> None:
    join = wire.Join(HOME, wire.JoinAttempt(1, 1), GENESIS.hash, Epoch(7), bytes(32), None)
    with pytest.raises(Corrupt, match="applied block 7, but the root chain ends at block 0"):
        DrivenMaster().give(join)


def test_an_older_join_attempt_is_ignored() -> None:
    driven = joined()
    assert driven.join(HOME, number=0) == []


def test_a_restarted_master_continues_its_root_chain() -> None:
    driven, home, other = sealing()
    driven.give(driven.sealed(home, tips=3))
    driven.give(driven.sealed(other, tips=4))
    again = DrivenMaster(driven.store)
    assert again.machine.head.hash == driven.machine.head.hash
    (welcome,) = again.join(HOME)
    assert isinstance(welcome, wire.Welcome)
    assert (welcome.epoch, welcome.term) == (1, 2)


def test_no_epoch_is_skipped_and_no_round_reused_after_restarts() -> None:
    store, rounds = DrivenMaster().store, []
    for restart in range(4):
        driven = DrivenMaster(store)
        driven.join_all()
        first, *_ = driven.work(HOME, after_ms=0)
        driven.join(HOME, number=2)  # aborts the attempt
        driven.catch_up(HOME)
        second, *_ = driven.work(HOME)
        for opened in (first, second):
            assert isinstance(opened, wire.Open)
            rounds.append(opened.round)
        driven.lane_ended(second)
        driven.give(driven.sealed(second))
        assert driven.machine.head.number == restart + 1
    assert rounds == sorted(set(rounds))
    chain = RootStore(store)
    numbers = [block.number for epoch in range(5) if (block := chain.block(Epoch(epoch)))]
    assert numbers == list(range(5))
