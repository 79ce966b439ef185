"""The databases of a simulated cluster that splits its shards."""

from functools import cache
from typing import Any

from quarkparsec.shard.events import SplitDatabase
from tests.maintenance.audit.chain_databases import ChainDatabases, databases_of
from tests.simulation.faults import Faults
from tests.simulation.process import Process
from tests.simulation.split_work import SEED, work
from tests.simulation.world import Machines, World


class SplitSavingWorld(World):
    """Saves the databases just before the first shard divides."""

    divided: ChainDatabases | None = None

    def announced(self, process: Process, effect: Any) -> None:
        if isinstance(effect, SplitDatabase) and self.divided is None:
            self.divided = databases_of(self)
        super().announced(process, effect)


@cache
def _run() -> SplitSavingWorld:
    world = SplitSavingWorld(SEED, Machines(), Faults(), work())
    world.run()
    return world


def databases_after_the_split() -> ChainDatabases:
    """A new copy of the databases after the split and the sweep."""
    return databases_of(_run())


def databases_before_the_split() -> ChainDatabases:
    """A new copy of the databases just before the first shard divided."""
    divided = _run().divided
    assert divided is not None
    return divided.copy()
