"""The real master and four shards of one slave. No clock is read: a job takes the time of the gas that it executes.

The chain has no heartbeat and no light transactions, so each block is one in which a heavy call or a turn could run.
"""

from math import ceil

from quarkparsec.root.states import EpochCommitted
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.types import shard_of
from tests.serializability.violation import require
from tests.simulation.crowds.calls import SHARD_COUNT, genesis
from tests.simulation.harness import FaultlessCluster, first_disks
from tests.simulation.slow.hosts import Processor
from tests.simulation.slow.progress import check_receipts


class CrowdWorld(FaultlessCluster):
    """One run, from a seed."""

    def __init__(self, seed):
        super().__init__(genesis(), first_disks(genesis()), seed)
        self._processor = Processor()
        self._blocks = 0
        self._included = set()
        self.start()

    def send(self, calls):
        """Put `calls` into their pools in this order, with no block between them."""
        for shard_id, shard in self.shards.items():
            own = [
                call
                for call in calls
                if shard_of(call.transaction.origin_key, SHARD_COUNT) == shard_id
            ]
            self.admit(shard, own)

    def wait_for(self, calls, blocks_max):
        """Count the blocks until all `calls` have receipts. Raises Violation if they are more than `blocks_max`."""
        began, awaited = self._blocks, {call.transaction.raw for call in calls}
        with self._processor.counting():
            self.run_until(lambda: awaited <= self._included or self._blocks > began + blocks_max)
        require(awaited <= self._included, f"a call waits for more than {blocks_max} blocks")
        return self._blocks - began

    # --- what the processes ask of their world

    def timed(self, _, work):
        self._processor.worked_ms = 0.0
        return work(), ceil(self._processor.worked_ms)

    def stopwatch(self):
        return self._processor.stopwatch(1, is_crowded=False)

    def announced(self, _, effect):
        if isinstance(effect, EpochCommitted):
            self._blocks += 1
        elif isinstance(effect, BlockCommitted):
            check_receipts(effect)
            self._included.update([entry.raw for entry in effect.block.entries])
