"""The driver's part of a split: copy the old shard's disk for the new half, and start the new half's process.

The copy is atomic and survives a power cut. Sweeping and deleting work in small pieces here, so that a few accounts
need several of them.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from unittest.mock import patch

from quarkparsec.shard.blocks import splitting
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.events import DatabaseSplit, SplitDatabase, SplitPool
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.state import visibility
from tests.serializability.violation import require
from tests.simulation.disk import Disk
from tests.simulation.process import Process

if TYPE_CHECKING:
    from tests.simulation.world import World


class SplitDriver:
    """All splits of one run."""

    def __init__(self, world: World) -> None:
        self._world: Final = world

    def divide(self, process: Process, effect: SplitDatabase) -> None:
        """Create the new half unless it exists. The old half writes nothing in the meantime."""
        process.beside(partial(self._copy, process, effect))

    def _copy(self, process: Process, effect: SplitDatabase) -> DatabaseSplit:
        if effect.shard_id not in self._world.shards:
            contents = process.disk.snapshot()
            contents.write(half_batch(contents, effect.born), sync=True)
            self._world.add_shard(effect.shard_id, Disk(contents))
        return DatabaseSplit(effect.shard_id)

    def split_pool(self, process: Process, effect: SplitPool) -> None:
        """Move waiting transactions to the new half's pool. Each must end up in exactly one of the two pools."""
        machine = process.machine
        assert machine is not None
        kept = {hash_ for hash_ in process.pooled if machine.pool.find(hash_) is not None}
        given = {each.hash for each in effect.waiting}
        require(kept | given == process.pooled, "a split loses what waits in the pool")
        require(not kept & given, "both halves have a transaction in their pools")
        candidates = [each.candidate for each in effect.waiting]
        self._world.shards[effect.shard_id].do(partial(self._admit, candidates))

    def _admit(self, candidates: Sequence[Candidate], machine: ShardMachine) -> list[Any]:
        return machine.admit(self._world.now_ms, candidates)[1]


@contextmanager
def small_pieces(size: int) -> Iterator[None]:
    """Sweep at most `size` entries at once, and delete at most twice as many rows."""
    with ExitStack() as patches:
        patches.enter_context(patch.object(visibility, "SWEEP_ENTRIES_MAX", size))
        patches.enter_context(patch.object(visibility, "SWEEP_SCANNED_MAX", 2 * size))
        patches.enter_context(patch.object(splitting, "GARBAGE_ROWS_MAX", 2 * size))
        yield
