"""The routes follow the measured load, and then stay as they are."""

from collections import Counter
from itertools import pairwise
from random import Random

import pytest

from quarkparsec.root.load import balancer, heat
from quarkparsec.root.load.balancer import HOLD_MS, MEETINGS_MAX, Balancer
from quarkparsec.root.topology import ShardGroup, SlavePlace, Topology
from quarkparsec.wire.routing import NO_ROUTES, OTHER_CONTRACTS, CoreUse, Tally

COIN, QUIET, ROUTER = (bytes([each]) * 20 for each in (1, 2, 3))
EPOCH_MS, RUN_US = 250, 250


def slot(number):
    return number.to_bytes(20) + bytes(32)


def calls(count, contract=COIN, home=0, shared=b"", hindered=0):
    return Tally(contract, shared, home, count, count * RUN_US, hindered)


def pools(count, each, home=0):
    return [calls(each, ROUTER, home, slot(number + 1)) for number in range(count)]


class Master:
    """A balancer whose tallies vary by chance, as real ones do."""

    def __init__(self, shards=4, slaves=None, cores=1.0, epoch_ms=EPOCH_MS, seed=0):
        names = [f"slave-{each}" for each in range(slaves or shards)]
        leaders = [names[each % len(names)] for each in range(shards)]
        self.topology = Topology(
            1,
            tuple(SlavePlace(name, "host", port) for port, name in enumerate(names)),
            tuple(ShardGroup(1, each, (each,)) for each in leaders),
        )
        self.balancer, self.present = Balancer(epoch_ms * (epoch_ms > EPOCH_MS)), range(shards)
        self.now_ms, self.epoch_ms, self.random = 0, epoch_ms, Random(seed)
        for name in names:
            self.balancer.cores.hear(name, CoreUse(cores, 0), self.topology)

    def run(self, epochs, *tallies):
        """The routes after each of so many epochs."""
        found = []
        for _ in range(epochs):
            self.now_ms += self.epoch_ms
            self.balancer.hear(self.now_ms, {0: [self._varied(each) for each in tallies]})
            found.append(self.balancer.plan(self.now_ms, self.present, self.topology))
        return found

    def _varied(self, tally):
        count = max(1, round(self.random.gauss(tally.calls, tally.calls**0.5)))
        hindered = tally.hindered * count // tally.calls
        return calls(count, tally.contract, tally.home, tally.slot, hindered)


def changes(routes):
    """How often a contract's calls, or a hot slot, have got another place."""
    places = [{**each.meetings, **each.leaving, "crowded": each.crowded} for each in routes]
    pairs = pairwise(places)
    return sum(one.get(key) != other.get(key) for one, other in pairs for key in {*one, *other})


def test_the_calls_of_a_busy_contract_leave_and_those_of_its_quiet_neighbour_stay():
    routes = Master().run(4, calls(500), calls(5, QUIET))[-1]
    assert (routes.leaving, routes.crowded) == ({COIN: True}, ())


def test_many_small_contracts_leave_together_but_not_one_that_is_named_and_quiet():
    routes = Master().run(4, calls(500, OTHER_CONTRACTS), calls(5, QUIET))[-1]
    assert (routes.leaving, routes.crowded) == ({QUIET: False}, (0,))


@pytest.mark.parametrize(
    ("master", "load"),
    [
        (Master, [calls(100)]),
        (lambda: Master(slaves=2, cores=0.7), [calls(500)]),
        (lambda: Master(slaves=1), [calls(500)]),
        (Master, [calls(500, home=each) for each in range(4)]),
    ],
    ids=["light load", "no core to spare", "one slave", "all are busy"],
)
def test_calls_stay_at_home(master, load):
    assert master().run(40, *load) == [NO_ROUTES] * 40


def test_on_a_chain_with_slow_blocks_the_heat_lasts_from_one_to_the_next():
    routes = Master(epoch_ms=4_000).run(20, calls(8_000))
    assert all(each.leaving for each in routes[4:])


@pytest.mark.parametrize(("fill", "leaves"), [(1, True), (0.2, False)])
def test_calls_that_take_little_time_leave_if_they_fill_the_slow_blocks_of_their_shard(
    fill, leaves
):
    master = Master(epoch_ms=2_000)
    for now_ms in range(2_000, 20_000, 2_000):
        master.balancer.hear(now_ms, {0: [Tally(COIN, b"", 0, 400, 400 * RUN_US, fill=fill)]})
    assert bool(master.balancer.plan(20_000, master.present, master.topology).leaving) == leaves


def test_one_hot_slot_stays_at_home():
    routes = Master().run(20, calls(500, shared=slot(1), home=2))[-1]
    assert (routes.meetings, routes.leaving) == ({slot(1): 2}, {})


def test_the_heaviest_slot_stays_at_home_and_the_light_ones_leave():
    routes = Master().run(20, calls(400, shared=slot(99)), *pools(6, 30))[-1]
    assert [place == 0 for place in routes.meetings.values()] == [True] + [False] * 6


@pytest.mark.parametrize("shards", [4, 16])
def test_the_pools_of_one_shard_are_dealt_out_evenly(shards):
    routes = Master(shards).run(20, *pools(4 * shards, 40))[-1]
    counts = Counter(routes.meetings.values())
    assert len(counts) >= shards - 1
    assert max(counts.values()) <= 6


def test_pools_that_live_in_all_shards_stay_there():
    load = [calls(60, ROUTER, each % 4, slot(each + 1)) for each in range(16)]
    assert Master().run(20, *load)[-1].meetings == {each.slot: each.home for each in load}


def test_no_slot_meets_in_a_shard_that_is_away():
    master = Master()
    assert 3 in master.run(8, *pools(16, 40))[-1].meetings.values()
    master.present = range(3)
    assert set(master.run(1, *pools(16, 40))[-1].meetings.values()) == {0, 1, 2}


def check_settles(seed):
    """A load begins, falls to just below where it had begun to leave, moves to another shard, and ends."""
    master = Master(seed=seed)
    busy, weak = [calls(300), *pools(12, 25)], [calls(110), *pools(12, 9)]
    for load in busy, weak, [calls(150, QUIET, 3), *pools(40, 10, 3)]:
        routes = master.run(120, *load)
        assert routes[6].leaving.get(load[0].contract), "the calls don't leave"
        assert changes(routes[30:]) <= 6, "the routes swing"
    assert master.run(30)[-1] == NO_ROUTES, "the routes outlast the load"


@pytest.mark.parametrize("seed", range(8))
def test_routes_settle_when_a_load_begins_moves_and_ends(seed):
    check_settles(seed)


@pytest.mark.parametrize(
    ("owner", "name", "value", "symptom"),
    [
        (balancer, "BOTTLENECK_SHARE", (0.25, 0.25), "the routes swing"),
        (balancer, "BORROWING_COST", 0, "the routes swing"),
        (heat, "exp", lambda _: 1.0, "don't leave|outlast|swing"),
    ],
    ids=["one threshold", "no margin", "nothing fades"],
)
def test_a_planted_bug_is_found(owner, name, value, symptom, monkeypatch):
    monkeypatch.setattr(owner, name, value)
    with pytest.raises(AssertionError, match=symptom):
        check_settles(0)


def test_calls_that_keep_being_hindered_are_held_at_home_for_a_while():
    routes = Master().run(HOLD_MS // EPOCH_MS + 20, calls(500, hindered=500))
    leaves = [bool(each.leaving) for each in routes]
    assert leaves[4]
    assert not any(leaves[15 : HOLD_MS // EPOCH_MS])
    assert any(leaves[HOLD_MS // EPOCH_MS :])


def test_the_misses_of_the_first_epochs_hold_nothing():
    master = Master()
    routes = master.run(5, calls(500, hindered=500)) + master.run(20, calls(500))
    assert all(each.leaving for each in routes[3:])


def test_memory_and_routes_are_bounded_whatever_the_number_of_slots():
    master = Master()
    routes = master.run(3, *pools(3 * heat.FLOWS_MAX, 20))[-1]
    assert len(routes.meetings) == MEETINGS_MAX
    assert len(master.balancer._heat.flows) == heat.FLOWS_MAX
