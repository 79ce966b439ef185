"""The real master and four shards of one slave. No clock is read: a job takes the time of the gas that it executes.

The chain has no heartbeat and no light transactions, so each block is one in which a heavy call or a turn could run.
"""

from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import ceil
from random import Random

from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import EpochCommitted
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import shard_of
from tests.serializability.violation import require
from tests.simulation.crowds.calls import SHARD_COUNT, genesis
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.network import Network
from tests.simulation.process import Process
from tests.simulation.scenery import SLAVES
from tests.simulation.slow.hosts import Processor, SlowProcess
from tests.simulation.slow.progress import check_receipts


def _boot(shard_id, disk):
    return ShardMachine(genesis(), shard_id, disk, open_shard(disk, genesis(), shard_id))


class CrowdWorld:
    """One run. `slowness`: how many times longer a job takes than on a usual processor."""

    reads = 0

    def __init__(self, seed, slowness=1):
        self.random, self.faults, self.now_ms = Random(seed), Faults(delay_ms_max=1), 1_000
        self.network = Network(self)
        store = MemoryStore()
        store.write(first_batch(genesis(), SLAVES), sync=True)
        self.master = Process(self, "master", Disk(store), partial(RootMachine, genesis()))
        self.shards = {
            each: SlowProcess(self, f"shard {each}", Disk(MemoryStore()), partial(_boot, each))
            for each in range(SHARD_COUNT)
        }
        self._queue, self._sequence = [], count()
        self._processor, self._slowness = Processor(), slowness
        self._blocks = 0
        self._included = set()
        for process in (self.master, *self.shards.values()):
            process.start()

    def send(self, calls):
        """The calls reach their pools in this order, and no block comes between them."""
        for shard_id, process in self.shards.items():
            own = [
                each
                for each in calls
                if shard_of(each.transaction.origin_key, SHARD_COUNT) == shard_id
            ]
            process.do(lambda machine, own=own: machine.admit(self.now_ms, own)[1])

    def make_blocks(self, amount):
        last = self._blocks + amount
        self._run_until(lambda: self._blocks == last)

    def wait_for(self, calls, blocks_max):
        """The number of blocks until all these calls have receipts."""
        began, awaited = self._blocks, {each.transaction.raw for each in calls}
        self._run_until(lambda: awaited <= self._included or self._blocks > began + blocks_max)
        require(awaited <= self._included, f"a call waits for more than {blocks_max} blocks")
        return self._blocks - began

    def _run_until(self, is_over):
        with self._processor.counting():
            while not is_over():
                self.now_ms, _, act = heappop(self._queue)
                act()

    # --- what the processes ask of their world

    def at(self, at_ms, act):
        heappush(self._queue, (at_ms, next(self._sequence), act))

    def step(self, process, event):
        process.step(event)

    def timed(self, _, work):
        self._processor.worked_ms = 0.0
        return work(), ceil(self._slowness * self._processor.worked_ms)

    def stopwatch(self):
        return self._processor.stopwatch(self._slowness, is_crowded=False)

    def announced(self, _, effect):
        if isinstance(effect, EpochCommitted):
            self._blocks += 1
        elif isinstance(effect, BlockCommitted):
            check_receipts(effect)
            self._included.update([entry.raw for entry in effect.block.entries])

    def disk_delay_ms(self, _):
        return 1

    def note(self, _):
        """No trace is kept."""

    def stepped(self, _):
        """Other simulations check each step."""
