"""Generated clusters and loads: a contract is spread if its storage is a lasting limit, and never otherwise."""

from random import Random

import pytest

from quarkparsec.replication.placement.spreading import SpreadingPolicy
from quarkparsec.types import Address
from quarkparsec.wire.load import CoreUse, StorageTally
from tests.root.load.scenes import COUNTER, Scene, calls

QUIET = b"\x99" * 20


def chosen_under(seed, *, seconds=100, is_on=lambda _: True, exempts=False, **changed):
    """Return the busy tokens of a random load, what is chosen, and after how many seconds."""
    random = Random(seed)
    slaves, token_count = random.choice((4, 8, 16)), random.choice((1, 2, 30))
    home = random.randrange(slaves)
    tokens = [Address(random.randbytes(20), home + 256 * number) for number in range(token_count)]
    load = {
        "own": 0.93,
        "others": random.uniform(0.1, 0.55),
        "cores": slaves,
        "fill": 0.4,
        "backlog": True,
    }
    load |= {"words": 6_000, "rest": 300, "others_changes": 400, "calls": {}} | changed
    scene = Scene(slaves)
    policy, exempt = (
        SpreadingPolicy(scene.minute),
        {token.recipient for token in tokens if exempts},
    )
    stored = (*[(*token, load["words"] // token_count) for token in tokens], (QUIET, home, 20))
    for second in range(seconds):
        uses = [
            load["own" if shard == home else "others"] + random.uniform(-0.04, 0.04)
            for shard in range(slaves)
        ]
        for slave, use in zip(scene.topology.slaves, uses, strict=True):
            scene.minute.cores.record_use(
                slave.name, CoreUse(use, max(0, load["cores"] - sum(uses))), scene.topology
            )
        tallies = {shard: [calls(0.8 / slaves, home, **load["calls"])] for shard in range(slaves)}
        scene.run(1, tallies, epoch_ms=1_000, fill=load["fill"])
        for shard in range(slaves):
            own = StorageTally(load["words"] + load["rest"], stored)
            scene.minute.add_storage(
                shard, own if shard == home else StorageTally(load["others_changes"], ())
            )
        policy.poll(
            scene.now_ms, scene.topology, exempt, has_backlog=load["backlog"] and is_on(second)
        )
        if policy.chosen:
            break
    return tokens, [*policy.chosen], second


@pytest.mark.parametrize("seed", range(8))
def test_the_busy_tokens_are_chosen_after_a_minute_despite_short_lulls(seed):
    tokens, chosen, second = chosen_under(
        seed, is_on=lambda second: second % 10 != 7, fill=(0.4, 1)[seed % 2]
    )
    assert (chosen, second) == (tokens, 60)


NEVER = {
    "a burst": {"is_on": lambda second: 20 <= second < 75},
    "bursts half of the time": {"is_on": lambda second: second % 20 < 10},
    "nothing waits": {"backlog": False},
    "gas is the limit": {"fill": 0.95, "own": 0.7, "others": 0.2},
    "a single pool": {"calls": {"slot": COUNTER}},
    "unpredictable calls": {"calls": {"hindered": True}},
    "two cores": {"cores": 2, "others": 0.04},
    "no idle core": {"cores": 0},
    "all slaves are busy": {"others": 0.92, "cores": 64},
    "the slave has time": {"own": 0.5, "others": 0.1},
    "the others store as much": {"others_changes": 4_000},
    "most changes are elsewhere": {"rest": 9_000},
    "the tokens are exempt": {"exempts": True},
}


@pytest.mark.parametrize("name", NEVER)
def test_nothing_else_spreads_a_contract(name):
    assert [chosen_under(seed, **NEVER[name])[1] for seed in range(3)] == [[]] * 3
