"""Busy shards are spread by their load, idle ones by their number. Moves with little benefit aren't proposed."""

from collections import Counter
from itertools import combinations, islice
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.replication.moves.plan import after_move
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.planner import IDLE_WEIGHT, next_step, plan
from quarkparsec.root.topology import Move, SlavePlace, Topology, alone, first_topology
from quarkparsec.types import ShardId
from tests.replication.moves.topologies import on_hosts, placed

GB = 2**30
PLACES = tuple(SlavePlace(f"slave-{index}", "localhost", index) for index in range(4))


def level(topology, loads=(), **known):
    return tuple(step.move for step in plan(ClusterSnapshot(topology, loads, **known)))


def carried(topology, loads):
    return {
        it.name: sum(loads[each] for each in topology.shards_of(it.name)) for it in topology.slaves
    }


def held(topology):
    return [len(topology.held_by(slave.name)) for slave in topology.slaves]


def counts(topology: Topology) -> list[int]:
    return [len(topology.shards_of(slave.name)) for slave in topology.slaves]


def after(topology: Topology, moves: tuple[Move, ...]) -> Topology:
    for move in moves:
        topology = after_move(topology, move)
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


def sharing(replicas):
    return sorted(Counter(name[0] for name in replicas).values(), reverse=True)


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
            topology = after_move(topology, move)
            assert sharing(topology.groups[move.shard_id].replicas) <= before
        for group in (*topology.groups, *first_topology(slaves, 8, size).groups):
            assert sharing(group.replicas) == best


def grown(slaves, first, shards, replicas=3):
    """A chain that has begun on the first slaves."""
    return Topology(1, slaves, first_topology(slaves[:first], shards, replicas).groups)


def test_five_hosts_end_with_even_replicas_and_leaders_and_nothing_is_copied_twice():
    topology = grown(on_hosts(1, 1, 1, 1, 1), 3, 8)
    moves = level(topology)
    done = after(topology, moves)
    assert (sorted(held(done)), sorted(counts(done))) == ([4, 5, 5, 5, 5], [1, 1, 2, 2, 2])
    assert len(moves) == sum(held(done)[3:])


def test_a_new_host_is_filled_even_if_no_slave_has_two_replicas():
    topology = grown(on_hosts(8, 8, 8, 8), 24, 4)
    done = after(topology, level(topology))
    assert set(Counter(name[0] for group in done.groups for name in group.replicas).values()) == {
        3
    }
    assert sorted(name[0] for name in done.holders) == list("abcd")


def test_idle_shards_are_spread_beside_a_busy_one():
    topology = grown(PLACES, 2, 16, replicas=1)
    assert counts(after(topology, level(topology, [900] + [0] * 15))) == [3, 5, 4, 4]


def test_a_lost_replica_goes_to_another_host_with_room_or_nowhere():
    lost = {"away": {"c0"}, "lost": {"c0"}, "sizes_bytes": {0: 2 * GB}}
    assert level(placed(on_hosts(2, 1, 1), ("a0", "b0", "c0")), **lost) == ()
    topology = placed(on_hosts(2, 1, 1, 1), ("a0", "b0", "c0"))
    assert level(topology, away={"c0"}) == ()
    assert level(topology, **lost, free_bytes={"d": 2 * GB}) == ()
    assert level(topology, **lost, detached={(0, "b0")}) == ()
    assert level(topology, **lost, free_bytes={"d": 3 * GB}) == (Move(0, "d0", "c0"),)


def test_a_replica_of_a_lost_zone_goes_to_another_one_and_returns_with_its_zone():
    topology = placed(on_hosts(1, 1, 1, 1, zones="xyzx"), ("a0", "b0", "c0"))
    healed = after(topology, level(topology, away={"c0"}, lost={"c0"}))
    assert healed.groups[0].replicas == ("a0", "b0", "d0")
    step = next_step(ClusterSnapshot(healed))
    assert (step.move, step.reason) == (Move(0, "c0", "d0"), "its replicas share a zone")


def test_a_small_disk_gives_up_replicas_and_gets_none_back():
    topology, sizes = first_topology(on_hosts(1, 1, 1, 1), 8, 3), dict.fromkeys(range(8), GB)
    steps = list(plan(ClusterSnapshot(topology, (), sizes, {"a": GB // 10})))
    assert steps[0].reason == "the disk of a0 is nearly full"
    assert held(after(topology, [step.move for step in steps]))[0] == 4


def test_large_replicas_are_spread_by_their_size():
    slaves = on_hosts(1, 1, 1, 1, 1, 1)
    rows = ["abc", "bca", "def", "efd"]
    topology = placed(slaves, *([f"{host}0" for host in row] for row in rows))
    done = after(topology, level(topology, sizes_bytes={0: 50 * GB, 1: 50 * GB}))
    assert not {*done.groups[0].replicas} & {*done.groups[1].replicas}


@pytest.mark.slow
@given(st.integers().map(Random))
def test_every_plan_ends_and_no_step_lets_a_loss_take_more_of_a_shard(chance):
    sizes = [chance.randint(1, 3) for _ in range(chance.randint(3, 6))]
    slaves = on_hosts(*sizes, zones="".join(chance.choices("xyz", k=chance.choice([0, 6]))))
    names, shards = [each.name for each in slaves], range(chance.choice([1, 4, 16]))
    replicas = chance.choice([each for each in (1, 3, 5) if each <= len(names)])
    away = set(chance.sample(names, chance.randint(0, 2)))
    snapshot = ClusterSnapshot(
        placed(slaves, *(chance.sample(names, replicas) for _ in shards)),
        [chance.choice([0, 1, 2, 20]) for _ in shards],
        {each: chance.choice([0, GB, 5 * GB]) for each in shards},
        {each.host: chance.choice([GB, 10 * GB, 1_000 * GB]) for each in slaves},
        away,
        {name for name in sorted(away) if chance.random() < 0.7},
    )

    def left_after_losses(group):
        working = [it for it in slaves if it.name in group.replicas and it.name not in away]
        for places in [it.host for it in working], [it.zone or it.host for it in working]:
            for lost in range(3):
                yield len(places) - sum(count for _, count in Counter(places).most_common(lost))

    for step in islice(plan(snapshot), 3 * replicas * len(shards) + 1):
        before, snapshot = snapshot, snapshot.after(step.move)
        groups = (each.topology.groups[step.move.shard_id] for each in (before, snapshot))
        assert all(old <= new for old, new in zip(*map(left_after_losses, groups), strict=True))
        assert step.move.slave not in away
        assert min(snapshot.free_bytes.values()) > 0
    assert next_step(snapshot) is None
