"""The small workload covers every kind of leg."""

from tests.simulation.faults import Faults
from tests.simulation.small_work import SEED, has_everything, work
from tests.simulation.world import Machines, World


def test_one_epoch_has_legs_of_every_kind() -> None:
    world = World(SEED, Machines(), Faults(), work())
    world.run()
    assert any(has_everything(world, root) for root in world.checker.roots)
