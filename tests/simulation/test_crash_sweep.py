"""Each process crashes at each of its steps during a small workload, and the cluster recovers."""

from typing import Final

import pytest

from quarkparsec.types import ShardId
from tests.settings import setting
from tests.simulation.faults import Faults
from tests.simulation.small_work import SEED, work
from tests.simulation.world import MASTER, Machines, World

PROCESSES: Final = (MASTER, "shard 0", "shard 1", "shard 2", "shard 3")
IS_DEEP: Final = setting("SIMULATION_SEEDS") is not None
"""Run each step with and without a power cut. By default, they alternate."""


def run(crash: tuple[str, int] | None = None, *, power_cut: bool = False) -> World:
    faults = Faults(power_cut=float(power_cut))
    world = World(SEED, Machines(), faults, work(), frozenset((crash,) if crash else ()))
    world.run()
    return world


def steps_of(name: str) -> range:
    """The steps of a process in a run without faults."""
    world = run()
    process = world.master if name == MASTER else world.shards[ShardId(int(name[-1]))]
    return range(1, process.steps + 1)


@pytest.mark.parametrize("name", PROCESSES)
def test_every_transaction_is_executed_once_wherever_a_process_crashes(
    name: str,
) -> None:
    for step in steps_of(name):
        for power_cut in (False, True) if IS_DEEP else (step % 2 == 0,):
            world = run((name, step), power_cut=power_cut)
            assert world.crashes == 1, (name, step)
