"""Each process crashes at each of its steps while the shards split.

Afterwards there are two shards or four, never a mixture, and every transaction is done. The operator asks only once,
because a master that crashes may forget a split that it has accepted.
"""

from typing import Final

import pytest

from quarkparsec.root.store import RootStore
from quarkparsec.state.stored import read_place
from tests.settings import setting
from tests.simulation.faults import Faults
from tests.simulation.split_work import GROUPS, SEED, SHARD_COUNT, work
from tests.simulation.world import MASTER, Machines, World

IS_DEEP: Final = setting("SIMULATION_SEEDS") is not None
"""Run every step, with and without a power cut. By default, run some steps and alternate."""
MASTER_STRIDE: Final = 1 if IS_DEEP else 7
SHARD_STRIDE: Final = 1 if IS_DEEP else 14
"""The master decides about the split, so more of its steps are tried."""


def run(crash: tuple[str, int] | None = None, *, power_cut: bool = False) -> World:
    faults = Faults(power_cut=float(power_cut))
    crashes = frozenset((crash,) if crash else ())
    world = World(SEED, Machines(), faults, work(), crashes, insists=False)
    world.run()
    return world


def steps_of(name: str) -> range:
    """The steps of a process in a run without faults."""
    processes = dict(run().named())
    stride = MASTER_STRIDE if name == MASTER else SHARD_STRIDE
    return range(1, processes[name].steps + 1, stride)


def shard_count_everywhere(world: World) -> set[int]:
    """The shard counts that the disks would show after a power cut."""
    chain = RootStore(world.master.disk.safe)
    shards = [process.disk.safe for process in world.shards.values()]
    return {
        chain.head().shard_count,
        chain.topology().shard_count,
        len(shards),
        *[read_place(disk).shard_count for disk in shards],
    }


def counts_after_crashes(name: str) -> set[int]:
    """Crash a process at each of its steps. Returns the shard counts on which all processes agreed afterwards."""
    counts = set()
    for step in steps_of(name):
        for power_cut in (False, True) if IS_DEEP else (step % 2 == 0,):
            world = run((name, step), power_cut=power_cut)
            assert world.crashes == 1, (name, step)
            (count,) = shard_count_everywhere(world)
            counts.add(count)
    assert counts, f"{name} takes no step"
    return counts


@pytest.mark.parametrize("index", range(GROUPS))
def test_all_processes_agree_on_the_shard_count_wherever_a_shard_crashes(index: int) -> None:
    assert counts_after_crashes(f"shard {index}") <= {SHARD_COUNT, GROUPS}


def test_a_crash_of_the_master_can_prevent_the_split_or_come_too_late() -> None:
    """A master that crashes early forgets the split; one that crashes late doesn't."""
    assert counts_after_crashes(MASTER) == {SHARD_COUNT, GROUPS}
