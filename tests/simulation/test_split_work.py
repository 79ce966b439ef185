"""The small workload covers every kind of leg during a split."""

from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.chain.legs import ExecutionLeg, WriteSet
from tests.simulation.faults import Faults
from tests.simulation.small_work import has_everything, ticket_legs
from tests.simulation.split_work import GROUPS, SEED, work
from tests.simulation.world import Machines, World


def test_the_splitting_block_has_tickets_and_a_sweeping_block_has_legs_of_every_kind() -> None:
    world = World(SEED, Machines(), Faults(), work(), insists=False)
    world.run()
    roots = world.checker.roots
    splitting = next(root for root in roots if root.shard_count == GROUPS)
    sweeping = roots[splitting.number + 1 :]
    assert ticket_legs(world, splitting) == {ExecutionLeg, WriteSet}
    assert any(has_everything(world, root) for root in sweeping if not is_swept(root))
    assert sum(not is_swept(root) for root in sweeping) > 1


def is_swept(root: RootBlock) -> bool:
    return all(summary.sweep == SWEPT for summary in root.summaries)
