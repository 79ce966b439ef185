"""Rules change in the middle of crashes and splits.

The runs of test_simulation.py and test_replicas.py change rules, too, with every third seed.
"""

import pytest

from quarkparsec.chain.rules import LATEST_REVISION
from tests.simulation.world import Machines, World

SEEDS = range(0, 120, 3)


def run(seed):
    world = World(seed, Machines())
    world.run()
    return world


def test_the_runs_switch_to_true_blocks_and_change_rules_around_splits_and_crashes():
    seen = set()
    for seed in SEEDS:
        world = run(seed)
        roots = world.checker.roots
        facts = {
            "switch": roots[1].rules is None and roots[-1].rules is not None,
            "rise": [each.rules and each.rules.revision for each in (roots[1], roots[-1])]
            == [0, LATEST_REVISION],
            "fork": roots[-1].rules.fork == "osaka",
            "coinbase": roots[-1].header.coinbase != roots[0].header.coinbase,
            "split": any(a.upcoming and a.shard_count < roots[-1].shard_count for a in roots),
            "crash": world.crashes > 0,
            "interleaved": any(len(a.order.runs) > 2 * len(a.order.shards) for a in roots),
        }
        seen |= {name for name, holds in facts.items() if holds}
        if seen == facts.keys():
            return
    pytest.fail(f"the runs have only {seen}")
