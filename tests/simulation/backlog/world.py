"""The real master and shards, each with a core of its own. Clients keep a fixed number of calls waiting.

No clock is read. A job takes the time of the work that it is counted to do, so every run gives the same result.
"""

from collections import Counter
from contextlib import ExitStack
from functools import cache, partial
from heapq import heappop, heappush
from itertools import count, islice
from math import ceil
from random import Random
from typing import NamedTuple
from unittest.mock import patch

from quarkparsec.broker.lock_table import LockTable
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import EpochCommitted
from quarkparsec.root.topology import SlavePlace
from quarkparsec.runners import dispatch
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import Taker
from quarkparsec.shard.lanes.sums.leg import Leg
from quarkparsec.shard.lanes.sums.owner import Owner
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.shard.lanes.tickets.turn import Turn
from quarkparsec.shard.machine import ShardMachine
from tests.simulation.backlog.loads import SHARD_COUNT, calls, genesis
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.network import Network
from tests.simulation.process import Process
from tests.simulation.slow.hosts import SlowProcess

COSTS_MS = {"runs": 3.2, "candidates": 0.5, "submitted": 0.5, "locks": 0.2, "included": 0.8}
"""Eight times what a swap's run, a candidate of lane 1, a submitted call, a lock and a receipt take on a real core.
So blocks have an eighth of their usual transactions, and the test is quick.
A dealt call counts as a submitted one, and a promised sum as a lock."""

SLAVES = tuple(SlavePlace(f"slave-{each}", "127.0.0.1", each) for each in range(SHARD_COUNT))

WARM_BLOCKS = 5
COUNTED_BLOCKS = 6


class Result(NamedTuple):
    """What the counted blocks come to."""

    per_s: float
    runs_per_call: float
    turns: int


@cache
def _first_disks():
    master, shards = MemoryStore(), [MemoryStore() for _ in range(SHARD_COUNT)]
    master.write(first_batch(genesis(), SLAVES), sync=True)
    for shard_id, store in enumerate(shards):
        open_shard(store, genesis(), shard_id)
    return master, shards


def _boot(shard_id, disk):
    return ShardMachine(genesis(), shard_id, disk, open_shard(disk, genesis(), shard_id))


class BacklogWorld:
    """One run. `backlog`: the calls that wait in each shard.

    `extra`: calls that reach shard 0 first. They count neither as backlog nor for the rate.
    """

    reads = 0

    def __init__(self, load, backlog, extra=(), blocks=COUNTED_BLOCKS):
        self._extra, self._counted_blocks, self.extra_done = extra, blocks, 0
        self.random, self.faults, self.now_ms = Random(0), Faults(delay_ms_max=1), 1_000
        self.network = Network(self)
        master, shards = _first_disks()
        self.master = Process(self, "master", Disk(master), partial(RootMachine, genesis()))
        self.shards = {
            shard_id: SlowProcess(self, f"shard {shard_id}", Disk(store), partial(_boot, shard_id))
            for shard_id, store in enumerate(shards)
        }
        self._calls = {each: calls(load, shard_id) for shard_id, each in self.shards.items()}
        self._backlog, self._queue, self._sequence = backlog, [], count()
        self._counts, self._worked_ms = Counter(), 0.0
        self._blocks = []
        """The time and the counts at each root block."""

    def run(self):
        with ExitStack() as stack:
            self._count_work(stack)
            for process in (self.master, *self.shards.values()):
                process.start()
            self.at(self.now_ms + 100, partial(self._admit, self.shards[0], self._extra))
            for process in self.shards.values():
                self.at(self.now_ms + 100, partial(self._fill, process))
            while len(self._blocks) < WARM_BLOCKS + self._counted_blocks:
                self.now_ms, _, act = heappop(self._queue)
                act()
        (began_ms, before), (ended_ms, after) = self._blocks[WARM_BLOCKS - 1], self._blocks[-1]
        counts = after - before
        done = counts["included"] - self.extra_done
        return Result(1_000 * done / (ended_ms - began_ms), counts["runs"] / done, counts["turns"])

    def _count_work(self, stack):
        def counting(name, real, amount=lambda *_: 1):
            def counted(*arguments, **named):
                self._counts[name] += (much := amount(*arguments))
                self._worked_ms += much * COSTS_MS.get(name, 0)
                return real(*arguments, **named)

            return counted

        evm = counting("runs", dispatch.the_evm())
        stack.enter_context(patch.object(dispatch, "the_evm", lambda: evm))
        batch = counting(
            "runs", dispatch.the_batch_runner(), lambda _, __, calls, *___: len(calls)
        )
        stack.enter_context(patch.object(dispatch, "the_batch_runner", lambda: batch))
        for name, owner, method, *amount in (
            ("candidates", Taker, "_take"),
            ("candidates", Taker, "_run_batch", lambda _, batch: len(batch)),
            ("submitted", Task, "__init__"),
            ("submitted", Leg, "begin", lambda _, dealt: len(dealt)),
            ("locks", Owner, "answer", lambda _, heard: sum(len(it.amounts) for it in heard)),
            ("locks", LockTable, "apply", lambda _, command: len(getattr(command, "needs", ()))),
            ("included", BlockDraft, "include"),
            ("turns", Turn, "hear"),
        ):
            counted = counting(name, getattr(owner, method), *amount)
            stack.enter_context(patch.object(owner, method, counted))

    def _fill(self, process):
        pool = process.machine.pool
        left = sum(pool.find(call.transaction.hash) is not None for call in self._extra)
        if process is self.shards[0]:
            self.extra_done = len(self._extra) - left
        self._admit(process, [*islice(self._calls[process], self._backlog + left - len(pool))])

    def _admit(self, process, candidates):
        process.do(lambda machine: machine.admit(self.now_ms, candidates)[1])

    # --- what the processes ask of their world

    def at(self, at_ms, act):
        heappush(self._queue, (at_ms, next(self._sequence), act))

    def step(self, process, event):
        process.step(event)

    def timed(self, _, work):
        self._worked_ms = 0.0
        return work(), ceil(self._worked_ms)

    def stopwatch(self):
        return Stopwatch(lambda: self._worked_ms, lambda: self._worked_ms)

    def announced(self, process, effect):
        if isinstance(effect, EpochCommitted):
            self._blocks.append((self.now_ms, self._counts.copy()))
        elif isinstance(effect, BlockCommitted):
            assert all(receipt.status for receipt in effect.receipts)
            self.at(self.now_ms, partial(self._fill, process))

    def disk_delay_ms(self, _):
        return 1

    def note(self, _):
        """No trace is kept."""

    def stepped(self, _):
        """Other simulations check each step."""
