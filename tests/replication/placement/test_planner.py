"""Which replicas the planner adds, removes and moves, and why. Moves with little benefit aren't proposed."""

from collections import Counter
from dataclasses import replace
from itertools import combinations, islice
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace as with_fields

from quarkparsec.replication.moves.plan import after_move
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.planner import IDLE_WEIGHT, Shrink, next_step, plan, resize
from quarkparsec.root.topology import Move, ShardGroup, SlavePlace, Topology, alone, first_topology
from tests.replication.moves.topologies import on_hosts, placed
from tests.replication.placement.transcript import check_transcript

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


class Scene:
    """The commands of the transcripts. Slaves are named after their hosts: a0 and a1 are on host a."""

    def __init__(self):
        self._snapshot, self._replicas = ClusterSnapshot(Topology(1, (), ())), 0

    def _set(self, **fields):
        self._snapshot = replace(self._snapshot, **fields)

    def _place(self, **fields):
        self._set(topology=with_fields(self._snapshot.topology, **fields))

    def slaves(self, *names):
        """Add slaves. `a0@x` is in zone x."""
        added = (name.partition("@") for name in names)
        places = [SlavePlace(name, name[0], int(name[1:]), zone) for name, _, zone in added]
        self._place(slaves=(*self._snapshot.topology.slaves, *places))

    def shards(self, count, replicas="1"):
        """Place the shards as a new chain does, on the slaves so far."""
        slaves = self._snapshot.topology.slaves
        self._place(groups=first_topology(slaves, int(count), int(replicas)).groups)

    def shard(self, *slaves):
        """Add a shard. The first of its `slaves` leads it."""
        self._place(groups=(*self._snapshot.topology.groups, ShardGroup(1, slaves[0], slaves)))

    def replicas(self, count):
        """Configure how many replicas each shard should have."""
        self._replicas = int(count)

    def loads(self, *loads):
        self._set(loads=[*map(int, loads)])

    def sizes_gb(self, *sizes):
        self._set(sizes_bytes={shard: int(size) * GB for shard, size in enumerate(sizes)})

    def free_gb(self, host, size):
        self._set(free_bytes={**self._snapshot.free_bytes, host: int(float(size) * GB)})

    def down(self, *slaves):
        self._set(away={*slaves}, lost=set())

    def lost(self, *slaves):
        self._set(away={*slaves}, lost={*slaves})

    def retiring(self, *slaves):
        self._set(leaving={*slaves})

    def detached(self, shard, slave):
        self._set(detached={(int(shard), slave)})

    def all_work(self):
        self._set(away=set(), lost=set(), detached=set())

    def plan(self):
        """Take all steps of the rules 1 to 6."""
        for step in plan(self._snapshot):
            self._snapshot = self._snapshot.after(step.move)
            yield f"{step.action}: {step.reason}"

    def resize(self):
        """Take all steps of rule 0."""
        while step := resize(self._snapshot, self._replicas):
            if isinstance(step, Shrink):
                self._set(topology=self._snapshot.topology.alone(step.shard_id))
            else:
                self._snapshot = self._snapshot.after(step.move)
            yield f"{step.action}: {step.reason}"

    def groups(self):
        for shard_id, group in enumerate(self._snapshot.topology.groups):
            yield f"shard {shard_id}: {' '.join(group.replicas)}"

    def counts(self):
        topology = self._snapshot.topology
        yield f"leaders {counts(topology)}, replicas {held(topology)}"


def check(transcript):
    check_transcript(Scene(), transcript)


# --- the number of replicas


def test_a_further_replica_goes_to_another_host_and_then_to_the_emptiest_slave():
    check("""
    slaves a0 a1 a2 b0
    shard a0
    shard a0
    replicas 1
    resize
    replicas 3
    down a1 a2 b0
    resize
    all_work
    resize
        add a replica of shard 0 on b0: each shard should have 3 replicas
        add a replica of shard 0 on a1: each shard should have 3 replicas
        add a replica of shard 1 on b0: each shard should have 3 replicas
        add a replica of shard 1 on a2: each shard should have 3 replicas
    """)


def test_a_further_replica_waits_for_a_host_that_has_none_but_holds_up_no_other_shard():
    check("""
    slaves a0 a1 b0 c0
    shard a0 b0
    shard a0 c0
    replicas 3
    down c0
    resize
        add a replica of shard 1 on b0: each shard should have 3 replicas
    all_work
    resize
        add a replica of shard 0 on c0: each shard should have 3 replicas
    """)


def test_a_further_replica_takes_a_shared_zone_and_then_a_full_or_retiring_slave_only_if_it_must():
    check("""
    slaves a0@x b0@x c0@y d0@z e0@z
    shard a0
    free_gb d 0.1
    retiring e0
    replicas 5
    resize
        add a replica of shard 0 on c0: each shard should have 5 replicas
        add a replica of shard 0 on b0: each shard should have 5 replicas
        add a replica of shard 0 on d0: each shard should have 5 replicas
        add a replica of shard 0 on e0: each shard should have 5 replicas
    """)


def test_a_group_grows_only_as_far_as_there_are_slaves():
    check("""
    slaves a0 a1
    shard a0
    replicas 3
    resize
        add a replica of shard 0 on a1: each shard should have 3 replicas
    """)


def test_a_group_shrinks_only_to_its_leader():
    check("""
    slaves a0 b0 c0 d0 e0
    shard a0 b0 c0 d0 e0
    shard b0
    shard c0 a0 b0
    replicas 1
    down d0
    resize
        remove the secondaries of shard 0: each shard should have 1 replica
        remove the secondaries of shard 2: each shard should have 1 replica
    groups
        shard 0: a0
        shard 1: b0
        shard 2: c0
    """)


def test_five_replicas_stay_if_three_are_configured():
    check("""
    slaves a0 b0 c0 d0 e0
    shard a0 b0 c0 d0 e0
    replicas 3
    resize
    """)


# --- moves


def test_idle_shards_are_spread_by_their_number():
    check("""
    slaves a0 a1
    shards 8
    slaves a2
    loads 0 0 0 0 0 0 0 0
    plan
        move the leader of shard 0 from a0 to a2: a0 leads 4 shards, and a2 leads none
        move the leader of shard 1 from a1 to a2: a1 leads 4 shards, and a2 leads 1
    counts
        leaders [3, 3, 2], replicas [3, 3, 2]
    """)


def test_moves_without_a_benefit_are_not_proposed():
    check("""
    slaves a0 a1
    shards 4
    loads 10 11 9 10
    plan
    """)


def test_a_single_slave_keeps_all_shards():
    check("""
    slaves a0
    shards 4
    loads 1 2 3 4
    plan
    """)


def test_two_busy_shards_are_kept_apart():
    check("""
    slaves a0 a1
    shards 4  # a0 leads the even ones
    loads 1000 0 1000 0
    plan
        move the leader of shard 0 from a0 to a1: a0 leads 95 % of the load, and a1 leads 5 %
    groups  # the loads now differ by too little to move an idle shard
        shard 0: a1
        shard 1: a1
        shard 2: a0
        shard 3: a1
    """)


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
    check("""
    slaves a0 b0 c0
    shards 4 3
    slaves c1
    plan
        move the leader of shard 0 from a0 to c0: the host of a0 leads more than that of c0
        move the leader of shard 0 from c0 to c1: c0 leads 2 shards, and c1 leads none
        move a replica of shard 1 from c0 to c1: c0 stores 3 shards, and c1 stores 1
    counts
        leaders [1, 1, 1, 1], replicas [4, 4, 2, 2]
    groups
        shard 0: c1 a0 b0
        shard 1: b0 c1 a0
        shard 2: c0 a0 b0
        shard 3: a0 b0 c0
    """)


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


def test_five_hosts_end_with_even_replicas_and_leaders_and_nothing_is_copied_twice():
    check("""
    slaves a0 b0 c0
    shards 8 3
    slaves d0 e0
    plan
        move the leader of shard 0 from a0 to d0: a0 leads 3 shards, and d0 leads none
        move the leader of shard 1 from b0 to e0: b0 leads 3 shards, and e0 leads none
        move a replica of shard 0 from c0 to e0: c0 stores 8 shards, and e0 stores 1
        move a replica of shard 1 from c0 to d0: c0 stores 7 shards, and d0 stores 1
        move a replica of shard 2 from a0 to d0: a0 stores 7 shards, and d0 stores 2
        move a replica of shard 2 from b0 to e0: b0 stores 7 shards, and e0 stores 2
        move a replica of shard 3 from b0 to d0: b0 stores 6 shards, and d0 stores 3
        move a replica of shard 3 from c0 to e0: c0 stores 6 shards, and e0 stores 3
        move a replica of shard 4 from a0 to d0: a0 stores 6 shards, and d0 stores 4
    counts  # nine moves for the nine replicas of d0 and e0
        leaders [2, 2, 2, 1, 1], replicas [5, 5, 5, 5, 4]
    """)


def test_a_new_host_is_filled_even_if_no_slave_has_two_replicas():
    slaves = on_hosts(8, 8, 8, 8)
    topology = Topology(1, slaves, first_topology(slaves[:24], 4, 3).groups)
    done = after(topology, level(topology))
    by_host = Counter(name[0] for group in done.groups for name in group.replicas)
    assert set(by_host.values()) == {3}
    assert sorted(name[0] for name in done.holders) == list("abcd")


def test_idle_shards_are_spread_beside_a_busy_one():
    check("""
    slaves a0 a1
    shards 16
    slaves a2 a3
    loads 900 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
    plan
        move the leader of shard 2 from a0 to a2: a0 leads 8 shards, and a2 leads none
        move the leader of shard 4 from a0 to a3: a0 leads 7 shards, and a3 leads none
        move the leader of shard 6 from a0 to a2: a0 leads 6 shards, and a2 leads 1
        move the leader of shard 8 from a0 to a3: a0 leads 5 shards, and a3 leads 1
        move the leader of shard 10 from a0 to a2: a0 leads 4 shards, and a2 leads 2
        move the leader of shard 1 from a1 to a3: a1 leads 8 shards, and a3 leads 2
        move the leader of shard 3 from a1 to a2: a1 leads 7 shards, and a2 leads 3
        move the leader of shard 5 from a1 to a3: a1 leads 6 shards, and a3 leads 3
    counts
        leaders [3, 5, 4, 4], replicas [3, 5, 4, 4]
    """)


def test_a_lost_replica_goes_to_another_host_with_room_or_nowhere():
    check("""
    slaves a0 a1 b0 c0
    shard a0 b0 c0
    sizes_gb 2
    lost c0
    plan  # a1 would share a host with a0
    slaves d0
    down c0
    plan  # c0 may still return
    lost c0
    free_gb d 2
    plan  # d0 has no room
    free_gb d 3
    detached 0 b0
    plan  # the shard has no quorum
    all_work
    lost c0
    plan
        move a replica of shard 0 from c0 to d0: c0 has been down for too long
    """)


def test_a_replica_of_a_lost_zone_goes_to_another_one_and_returns_with_its_zone():
    check("""
    slaves a0@x b0@y c0@z d0@x
    shard a0 b0 c0
    lost c0
    plan
        move a replica of shard 0 from c0 to d0: c0 has been down for too long
    groups
        shard 0: a0 b0 d0
    all_work
    plan
        move a replica of shard 0 from d0 to c0: its replicas share a zone
    """)


def test_a_small_disk_gives_up_replicas_and_gets_none_back():
    check("""
    slaves a0 b0 c0 d0
    shards 8 3
    sizes_gb 1 1 1 1 1 1 1 1
    free_gb a 0.1
    plan
        move a replica of shard 0 from a0 to d0: the disk of a0 is nearly full
        move a replica of shard 2 from a0 to b0: the disk of a0 is nearly full
        move the leader of shard 3 from d0 to a0: d0 leads 3 shards, and a0 leads 1
    counts
        leaders [2, 2, 2, 2], replicas [4, 7, 6, 7]
    """)


def test_large_replicas_are_spread_by_their_size():
    check("""
    slaves a0 b0 c0 d0 e0 f0
    shard a0 b0 c0
    shard b0 c0 a0
    shard d0 e0 f0
    shard e0 f0 d0
    sizes_gb 50 50 0 0
    plan
        move a replica of shard 0 from b0 to d0: b0 stores 32 % of the load, and d0 stores 2 %
        move a replica of shard 0 from c0 to e0: c0 stores 32 % of the load, and e0 stores 2 %
        move a replica of shard 1 from a0 to f0: a0 stores 32 % of the load, and f0 stores 2 %
        move a replica of shard 2 from e0 to a0: e0 stores 3 shards, and a0 stores 1
        move a replica of shard 2 from f0 to b0: f0 stores 3 shards, and b0 stores 1
        move a replica of shard 3 from d0 to c0: d0 stores 3 shards, and c0 stores 1
    groups
        shard 0: a0 d0 e0
        shard 1: b0 c0 f0
        shard 2: d0 a0 b0
        shard 3: e0 f0 c0
    """)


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
