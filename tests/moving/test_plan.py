"""Busy shards are spread by their load, idle ones by their number. Moves with little benefit aren't proposed."""

from __future__ import annotations

from collections import Counter
from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import Rejected
from quarkparsec.moving.plan import (
    IDLE_WEIGHT,
    Fleet,
    carried,
    led_from,
    level,
    next_of_drain,
    next_to_grow,
)
from quarkparsec.root.topology import Move, ShardGroup, SlavePlace, Topology, alone, first_topology
from quarkparsec.types import ShardId

PLACES = tuple(SlavePlace(f"slave-{index}", "localhost", index) for index in range(4))


def counts(topology: Topology) -> list[int]:
    return [len(topology.shards_of(slave.name)) for slave in topology.slaves]


def after(topology: Topology, moves: tuple[Move, ...]) -> Topology:
    for move in moves:
        topology = led_from(topology, move)
    return topology


def test_idle_shards_are_spread_by_their_number() -> None:
    topology = first_topology(PLACES[:2], 8).joined(PLACES[2])
    moves = level(topology, [0] * 8)
    assert len(moves) == 2
    assert counts(after(topology, moves)) == [3, 3, 2]


def test_moves_without_a_benefit_are_not_proposed() -> None:
    assert level(first_topology(PLACES[:2], 4), [10, 11, 9, 10]) == ()
    assert level(first_topology(PLACES[:1], 4), [1, 2, 3, 4]) == ()


def test_two_busy_shards_are_kept_apart() -> None:
    topology = first_topology(PLACES[:2], 4)
    moves = level(topology, [1_000, 0, 1_000, 0])
    done = after(topology, moves)
    assert done.holder(ShardId(0)) != done.holder(ShardId(2))
    assert max(carried(done, [1_000, 0, 1_000, 0]).values()) == 1_000


def test_a_new_slave_gets_its_share_of_the_load_not_of_the_shards() -> None:
    """10 of 64 shards are busy. If only their number counted, the new slave would get most of the busy ones."""
    topology = first_topology(PLACES[:2], 64).joined(PLACES[2])
    busy = (6, 8, 15, 21, 28, 32, 37, 38, 41, 60)
    loads = [3_800 if shard_id in busy else 0 for shard_id in range(64)]
    done = after(topology, level(topology, loads))
    assert sorted(carried(done, loads).values()) == [11_400, 11_400, 15_200]


@given(
    st.lists(st.integers(0, 1_000), min_size=4, max_size=16),
    st.integers(1, 4),
    st.data(),
)
def test_no_proposal_makes_the_heaviest_slave_heavier(
    loads: list[int], slaves: int, data: st.DataObject
) -> None:
    names = [place.name for place in PLACES[:slaves]]
    holders = tuple(data.draw(st.sampled_from(names)) for _ in loads)
    topology = Topology(1, PLACES[:slaves], alone(holders))
    moves = level(topology, loads)
    done = after(topology, moves)
    average = max(sum(loads) / len(loads), 1e-9)

    def heaviest(one: Topology) -> float:
        return max(
            sum(
                IDLE_WEIGHT + (1 - IDLE_WEIGHT) * loads[shard] / average
                for shard in one.shards_of(name)
            )
            for name in names
        )

    if sum(loads):
        assert heaviest(done) <= heaviest(topology)
    assert level(done, loads) == ()


def test_a_shard_gets_its_next_replica_on_another_host_and_on_the_emptiest_slave() -> None:
    slaves = (
        SlavePlace("ann", "10.0.0.1", 1),
        SlavePlace("abe", "10.0.0.1", 2),
        SlavePlace("bob", "10.0.0.2", 1),
    )
    topology = Topology(1, slaves, alone(("ann", "ann")))
    fleet = Fleet(topology, frozenset({"ann", "abe", "bob"}))
    assert next_to_grow(fleet, 3) == Move(ShardId(0), "bob", is_more=True)
    assert next_to_grow(fleet, 1) is None
    assert next_to_grow(Fleet(topology, frozenset({"ann"})), 3) is None


def on_hosts(*counts):
    """Slaves a0, a1, … on host a, b0, … on host b, and so on."""
    return tuple(
        SlavePlace(f"{host}{each}", host, each)
        for host, count in zip("abcde", counts, strict=False)
        for each in range(count)
    )


def placed(slaves, *groups):
    return Topology(1, slaves, tuple(ShardGroup(1, each[0], tuple(each)) for each in groups))


def sharing(replicas):
    return sorted(Counter(name[0] for name in replicas).values(), reverse=True)


def without(topology, *away):
    return Fleet(topology, frozenset(each.name for each in topology.slaves) - set(away))


def test_a_second_slave_of_a_host_gets_shards_from_the_first_one():
    slaves = on_hosts(1, 1, 2)
    topology = first_topology(slaves[:3], 4, 3).joined(slaves[3])
    done = after(topology, level(topology, [0] * 4))
    assert counts(done) == [1, 1, 1, 1]
    assert done.groups[0].replicas == ("c1", "a0", "b0")


@pytest.mark.parametrize("hosts", [(1, 1, 2), (3, 1, 1), (3, 2), (2, 1, 1, 2), (3, 2, 2), (5,)])
def test_every_placement_is_mended_as_far_as_hosts_allow_and_no_step_makes_it_worse(hosts):
    slaves = on_hosts(*hosts)
    names = [each.name for each in slaves]
    for size in range(3, min(5, len(names)) + 1, 2):
        groups = list(combinations(names, size))
        best, topology = min(map(sharing, groups)), placed(slaves, *groups)
        for move in level(topology, range(len(groups))):
            before = sharing(topology.groups[move.shard_id].replicas)
            topology = led_from(topology, move)
            assert sharing(topology.groups[move.shard_id].replicas) <= before
        for group in (*topology.groups, *first_topology(slaves, 8, size).groups):
            assert sharing(group.replicas) == best


def test_a_drained_slave_gives_its_replica_to_its_own_host_or_waits_for_it():
    topology = placed(on_hosts(2, 1, 2), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology), "c0") == Move(0, "c1", instead_of="c0")
    with pytest.raises(Rejected, match="start c1, or add a slave on another host"):
        next_of_drain(without(topology, "c1"), "c0")


def test_the_slaves_of_a_lost_host_are_drained_without_waiting_for_each_other():
    topology = placed(on_hosts(2, 1, 2), ("a0", "b0", "c0"))
    assert next_of_drain(without(topology, "c0", "c1"), "c0").slave == "a1"


def test_a_further_replica_waits_for_a_host_that_has_none():
    topology = placed(on_hosts(2, 1, 1), ("a0", "b0"))
    assert next_to_grow(without(topology, "c0"), 3) is None
    assert next_to_grow(without(topology), 3).slave == "c0"
