"""Operators ask the master for more shards, other slaves, or a shard on another slave."""

from collections.abc import Callable
from typing import Any

import pytest

from quarkparsec.chain.block import SWEEP_BEGINS, SWEPT
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Persisted, Tick
from quarkparsec.root.shard_tracker import REJOIN_MS
from quarkparsec.root.states import LinkDown, LinkUp, Rearranged
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Move, SlavePlace
from quarkparsec.types import ShardId
from quarkparsec.wire import epoch as wire
from tests.root.two_shards import GENESIS, HOME, OTHER, DrivenMaster

THIRD = SlavePlace("third", "127.0.0.1", 7003)


def joined(*, holding: bool = False) -> DrivenMaster:
    driven = DrivenMaster()
    driven.join_all()
    driven.holding = holding
    return driven


def ask(
    driven: DrivenMaster, act: Callable[..., list[Any]], *arguments: Any
) -> list[wire.FromMaster]:
    """Make an operator's request. Returns the master's messages."""
    before = len(driven.said)
    driven.carry_out(act(driven.now_ms, *arguments))
    return driven.said[before:]


def reshard(driven: DrivenMaster, shard_count: int = 4) -> list[wire.FromMaster]:
    return ask(driven, driven.machine.reshard, shard_count)


def hold(driven: DrivenMaster, shard_id: ShardId = OTHER) -> list[wire.FromMaster]:
    return ask(driven, driven.machine.hold, shard_id)


def move(driven: DrivenMaster, slave: str = "left") -> list[wire.FromMaster]:
    return ask(driven, driven.machine.move, Move(OTHER, slave))


def do_epoch(driven: DrivenMaster, opened: wire.FromMaster) -> None:
    """Complete the epoch of one shard, including the commit."""
    driven.lane_ended(opened)
    driven.give(driven.sealed(opened))


def split() -> DrivenMaster:
    driven = joined()
    (opened,) = reshard(driven)
    do_epoch(driven, opened)
    return driven


# --- splits


def test_a_split_opens_an_epoch_even_in_an_idle_cluster() -> None:
    driven = joined()
    (opened,) = reshard(driven)
    assert isinstance(opened, wire.Open)
    assert (opened.shard_id, opened.shard_count) == (HOME, 2)
    do_epoch(driven, opened)
    head = driven.machine.head
    assert (head.number, head.shard_count, head.participants) == (1, 4, (HOME,))
    assert [each.sweep for each in head.summaries] == [SWEEP_BEGINS] * 4
    assert head.summaries[2].block_hash == head.summaries[0].block_hash
    assert head.summaries[3].block_hash == head.summaries[1].block_hash
    commits = [each for each in driven.said if isinstance(each, wire.Commit)]
    assert [(each.shard_id, each.shard_count) for each in commits] == [(HOME, 4), (OTHER, 4)]


def test_the_root_block_and_the_topology_are_written_atomically() -> None:
    driven = joined()
    (opened,) = reshard(driven)
    driven.lane_ended(opened)
    driven.holding = True
    driven.give(driven.sealed(opened))
    assert driven.rearranged == []
    assert DrivenMaster(driven.store).machine.topology.shard_count == 2
    (write,) = driven.held
    assert write.sync
    driven.persist()
    assert [each.holders for each in driven.rearranged] == [("left", "right", "left", "right")]
    again = DrivenMaster(driven.store).machine
    assert again.head.shard_count == again.topology.shard_count == len(again.shards) == 4


def test_the_topology_changes_before_shards_learn_of_the_split() -> None:
    driven = joined()
    (opened,) = reshard(driven)
    driven.lane_ended(opened)
    driven.holding = True
    driven.give(driven.sealed(opened))
    (write,) = driven.held
    driven.store.write(write.batch, sync=True)
    effects = driven.machine.step(driven.now_ms, Persisted(write.token))
    assert isinstance(effects[0], Rearranged)


def test_the_next_epoch_waits_for_the_old_halves_but_not_for_the_new_ones() -> None:
    driven = split()
    driven.catch_up(HOME)
    assert driven.work(HOME) == []
    (opened,) = driven.catch_up(OTHER)
    assert isinstance(opened, wire.Open)
    assert (opened.shard_count, opened.present) == (4, (HOME, OTHER))


def test_new_halves_are_invited_and_join_like_any_shard() -> None:
    driven = split()
    invited = {
        each.shard_id
        for each in driven.give(Tick(), after_ms=1_000)
        if isinstance(each, wire.Invite)
    }
    assert invited == {2, 3}
    (welcome,) = driven.join(ShardId(3))
    assert isinstance(welcome, wire.Welcome)
    assert (welcome.epoch, welcome.shard_count) == (1, 4)
    assert welcome.block_hash == driven.machine.head.summaries[OTHER].block_hash


def test_the_gas_limit_follows_the_number_of_shards_that_execute() -> None:
    driven = split()
    per_shard = GENESIS.gas_limit
    assert driven.machine.head.header.gas_limit == 2 * per_shard
    driven.catch_up(HOME)
    driven.catch_up(OTHER)
    (opened,) = driven.work(HOME)
    do_epoch(driven, opened)
    head = driven.machine.head
    assert head.header.gas_limit == 4 * per_shard
    assert [each.sweep for each in head.summaries] == [SWEPT, *[SWEEP_BEGINS] * 3]


def test_tips_go_to_the_coinbases_home_after_the_split() -> None:
    driven = split()
    home = ShardId(GENESIS.coinbase[-1] & 3)
    assert home == HOME
    driven.catch_up(HOME)
    driven.catch_up(OTHER)
    said = driven.work(OTHER)
    assert [each.shard_id for each in said] == [home, OTHER]


def test_a_split_happens_in_the_next_attempt_if_one_is_aborted() -> None:
    driven = joined()
    reshard(driven)
    driven.give(LinkDown(HOME))
    assert driven.machine.head.number == 0
    driven.give(Tick(), after_ms=1_000)
    head = driven.machine.head
    assert (head.number, head.shard_count, head.participants) == (1, 4, ())


def test_a_restart_forgets_a_split_that_was_only_requested() -> None:
    driven = joined()
    reshard(driven)
    again = DrivenMaster(driven.store)
    again.join_all()
    (opened,) = again.work(HOME)
    do_epoch(again, opened)
    assert again.machine.head.shard_count == 2


def test_a_split_is_refused_while_a_shard_is_absent() -> None:
    driven = joined()
    driven.give(LinkDown(OTHER))
    with pytest.raises(Rejected, match=r"shards \[1\] are unavailable"):
        reshard(driven)


def test_a_split_is_refused_during_another_split_or_sweep() -> None:
    driven = joined()
    (opened,) = reshard(driven)
    with pytest.raises(Rejected, match="being split"):
        reshard(driven)
    do_epoch(driven, opened)
    with pytest.raises(Rejected, match="collecting the garbage"):
        reshard(driven, 8)


def test_moves_and_splits_exclude_each_other() -> None:
    driven = joined()
    reshard(driven)
    with pytest.raises(Rejected, match="being split"):
        hold(driven)
    driven = joined()
    hold(driven)
    with pytest.raises(Rejected, match="shard 1 is being moved"):
        reshard(driven)


def test_a_refused_split_changes_nothing() -> None:
    driven = joined()
    for shard_count in (0, 2, 3, 8):
        with pytest.raises(Rejected):
            reshard(driven, shard_count)
    assert driven.give(Tick(), after_ms=10**6) == []
    assert driven.machine.head.number == 0


# --- slaves


def test_a_slave_joins_the_cluster_when_the_topology_is_durable() -> None:
    driven = joined(holding=True)
    ask(driven, driven.machine.add_slave, THIRD)
    assert driven.machine.topology.slave("third") is None
    assert driven.rearranged == []
    driven.persist()
    assert driven.machine.topology.slave("third") == THIRD
    assert [each.version for each in driven.rearranged] == [2]
    assert RootStore(driven.store).topology() == driven.machine.topology


def test_a_change_builds_on_earlier_ones_that_are_still_being_written() -> None:
    driven = joined(holding=True)
    ask(driven, driven.machine.add_slave, THIRD)
    with pytest.raises(Rejected, match="already"):
        ask(driven, driven.machine.add_slave, THIRD)
    ask(driven, driven.machine.remove_slave, "third")
    driven.persist()
    driven.persist()
    assert driven.machine.topology.slave("third") is None
    assert [each.version for each in driven.rearranged] == [2, 3]


def test_a_slave_with_shards_cannot_be_removed() -> None:
    driven = joined()
    with pytest.raises(Rejected, match="still holds shards"):
        ask(driven, driven.machine.remove_slave, "left")


# --- moves


def test_a_shard_is_held_once_it_has_applied_the_last_epoch() -> None:
    driven = joined()
    (opened,) = driven.work(HOME, after_ms=0)
    hold(driven, HOME)
    assert driven.holds == []
    do_epoch(driven, opened)
    driven.catch_up(OTHER)
    assert driven.holds == []
    driven.catch_up(HOME)
    last = driven.machine.head.summaries[HOME].block_hash
    assert [(each.shard_id, each.block_hash) for each in driven.holds] == [(HOME, last)]


def test_a_held_shard_gets_no_messages_and_its_own_are_ignored() -> None:
    driven = joined()
    assert hold(driven) == []
    assert driven.join(OTHER, number=2) == []
    assert driven.catch_up(OTHER, wire.Work.READY) == []
    assert driven.give(LinkUp(OTHER)) == []
    assert driven.give(Tick(), after_ms=10**6) == []
    (opened,) = driven.work(HOME)
    assert isinstance(opened, wire.Open)
    assert opened.present == (HOME,)
    do_epoch(driven, opened)
    assert all(each.shard_id == HOME for each in driven.said[-2:])


def test_a_released_shard_continues_on_its_slave() -> None:
    driven = joined()
    hold(driven)
    (invite,) = ask(driven, driven.machine.release, OTHER)
    assert isinstance(invite, wire.Invite)
    (welcome,) = driven.join(OTHER, number=2)
    assert isinstance(welcome, wire.Welcome)
    assert driven.rearranged == []


def test_a_shard_is_changing_from_its_hold_until_it_has_joined_or_is_overdue() -> None:
    driven = joined()
    shard = driven.machine.shards[OTHER]
    assert not shard.is_changing(driven.now_ms)
    hold(driven)
    assert shard.is_changing(driven.now_ms + 10 * REJOIN_MS)
    move(driven)
    assert shard.is_changing(driven.now_ms + REJOIN_MS - 1)
    assert not shard.is_changing(driven.now_ms + REJOIN_MS)
    driven.join(OTHER, number=2)
    assert not shard.is_changing(driven.now_ms)


def test_a_hold_can_be_cancelled_before_it_takes_effect() -> None:
    driven = joined()
    (opened,) = driven.work(HOME, after_ms=0)
    hold(driven, HOME)
    assert ask(driven, driven.machine.release, HOME) == []
    do_epoch(driven, opened)
    driven.catch_up(HOME)
    assert driven.holds == []


def test_the_new_slave_is_invited_once_a_move_is_durable() -> None:
    driven = joined()
    hold(driven)
    driven.holding = True
    assert move(driven) == []
    assert driven.machine.topology.holder(OTHER) == "right"
    assert driven.join(OTHER, number=2) == []
    with pytest.raises(Rejected, match="has already moved"):
        ask(driven, driven.machine.release, OTHER)
    before = len(driven.said)
    driven.persist()
    assert [type(each) for each in driven.said[before:]] == [wire.Invite]
    assert driven.machine.topology.holder(OTHER) == "left"
    assert isinstance(driven.join(OTHER, number=2)[0], wire.Welcome)


def test_another_durable_change_does_not_complete_a_move() -> None:
    driven = joined()
    hold(driven)
    driven.holding = True
    ask(driven, driven.machine.add_slave, THIRD)
    move(driven)
    driven.persist()
    assert driven.join(OTHER, number=2) == []
    driven.persist()
    assert driven.machine.topology.holder(OTHER) == "left"
    assert driven.machine.topology.slave("third") == THIRD


def test_only_one_shard_can_be_held_and_it_must_be_present() -> None:
    driven = joined()
    with pytest.raises(Rejected, match="no shard 2"):
        hold(driven, ShardId(2))
    driven.give(LinkDown(HOME))
    with pytest.raises(Rejected, match="unavailable"):
        hold(driven, HOME)
    hold(driven)
    with pytest.raises(Rejected, match="shard 1 is being moved"):
        hold(driven)


def test_only_a_held_shard_can_move_and_only_to_another_known_slave() -> None:
    driven = joined()
    with pytest.raises(Rejected, match="isn't paused"):
        move(driven)
    hold(driven)
    with pytest.raises(Rejected, match="no slave"):
        move(driven, "nowhere")
    with pytest.raises(Rejected, match="already"):
        move(driven, "right")
    assert driven.rearranged == []


def test_a_restart_forgets_a_hold() -> None:
    driven = joined()
    hold(driven)
    assert isinstance(DrivenMaster(driven.store).join(OTHER)[0], wire.Welcome)


def test_a_split_can_be_withdrawn_until_its_root_block_is_being_written() -> None:
    early, late = joined(), joined()
    (opened,) = reshard(early)
    ask(early, early.machine.withdraw_split)
    do_epoch(early, opened)
    assert (early.machine.splits, early.machine.head.shard_count) == (False, 2)
    (opened,) = reshard(late)
    late.holding = True
    do_epoch(late, opened)
    ask(late, late.machine.withdraw_split)
    assert late.machine.splits
    late.persist()
    assert (late.machine.splits, late.machine.head.shard_count) == (False, 4)
