"""A slow cluster without faults. Some senders have a few transactions, and the others go on until blocks have those.

So a transaction that gets its place only when the others are idle never gets it.
"""

from collections.abc import Callable
from functools import partial
from math import ceil
from random import Random
from typing import Any, Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import ShardId
from tests.serializability.violation import require
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.harness import boot_shard
from tests.simulation.process import Process
from tests.simulation.slow.hosts import (
    Processor,
    Slowness,
    SlowNetwork,
    SlowProcess,
    draw_slowness,
)
from tests.simulation.slow.progress import Progress, check_none_is_dropped, check_receipts
from tests.simulation.slow.traffic import walking_traffic
from tests.simulation.traffic import NO_SPLITS, Traffic
from tests.simulation.world import Machines, World

ROW: Final = 2
"""Transactions of each sender at the beginning, and those that a sender who goes on has under way."""

SILENCE_MS_MAX: Final = 120_000
"""The longest time without a block."""


class SlowWorld(World):
    """One run."""

    has_lookups = False
    has_waits = False
    sends_every_ms = (500,)
    liveness_ms = 3_600_000

    def __init__(
        self, seed: int, slowness: Slowness | None = None, traffic: Traffic | None = None
    ) -> None:
        self.slowness: Final = slowness or draw_slowness(seed)
        self.progress: Final = Progress()
        self._processor: Final = Processor()
        self._factor = 1
        """The slowness factor of the process that is working."""
        self._last_block_ms = 0
        self._counted: Final[dict[Process, int]] = {}
        """The last root block whose waits were counted in each shard."""
        traffic = traffic or self._draw_load(Random(f"walks {seed}"))
        self._rows: Final = traffic.to_send
        self._shard_count: Final = traffic.shard_count
        super().__init__(seed, Machines(), Faults(), traffic)

    def _draw_load(self, random: Random) -> Traffic:
        traffic, drawing = walking_traffic(random, NO_SPLITS, ROW)
        going_on = random.sample(drawing.people, len(drawing.people) // 2)
        kinds = random.choice((drawing.walks, drawing.kinds, [random.choice(drawing.kinds)]))
        self._going_on = {each: random.choice(kinds) for each in going_on}
        self._awaited = [
            traffic.to_send[each.recipient][-1] for each in drawing.people if each not in going_on
        ]
        return traffic

    def _build(self, traffic: Traffic) -> None:
        super()._build(traffic)
        self.network = SlowNetwork(self)

    def _put(self, shard_id: ShardId, disk: Disk) -> Process:
        boot = partial(boot_shard, self.genesis, shard_id, machine=self._machines.shard)
        process = SlowProcess(self, f"shard {shard_id}", disk, boot)
        self.shards[shard_id], self._disks[shard_id] = process, disk
        return process

    def _run(self) -> Any:
        with self._processor.counting():
            return super()._run()

    # --- time

    def timed(self, process: Process, work: Callable[[], Any]) -> tuple[Any, int]:
        """Do a job or a write of a shard. Returns its result, and how long it takes."""
        is_spared = self.slowness.is_one_shard and self._shard_id(process) < self._shard_count - 1
        self._factor = 1 if is_spared else self.slowness.factor
        self._processor.worked_ms = 0.0
        result = work()
        job_ms = ceil(self._factor * self._processor.worked_ms)
        return result, job_ms or self.disk_delay_ms(process)

    def stopwatch(self) -> Stopwatch:
        return self._processor.stopwatch(self._factor, is_crowded=self.slowness.is_crowded)

    def _next(self) -> None:
        super()._next()
        require(self.now_ms - self._last_block_ms < SILENCE_MS_MAX, "no liveness: no block comes")

    # --- the load and the checks

    def announced(self, process: Process, effect: Any) -> None:
        super().announced(process, effect)
        if isinstance(effect, BlockCommitted):
            check_receipts(effect)

    def stepped(self, process: Process) -> None:
        super().stepped(process)
        machine = process.machine
        if not isinstance(machine, ShardMachine):
            return
        epoch = machine.root_head.epoch
        if epoch > self._counted.get(process, 0):
            self._counted[process], self._last_block_ms = epoch, self.now_ms
            next_ones = [row[0] for row in map(self._left, self._rows.values()) if row]
            check_none_is_dropped(machine, next_ones)
            self.progress.shard_at(machine, self.checker.roots[epoch], next_ones)
            self.at(self.now_ms, self._go_on)

    def _go_on(self) -> None:
        if self._left(self._awaited):
            for wallet, draw in self._going_on.items():
                row = self._rows[wallet.recipient]
                while len(self._left(row)) < ROW:
                    row.append(draw(wallet, len(row)))
        self.clients.send_all()

    def _left(self, transactions: list[Transaction]) -> list[Transaction]:
        """The transactions that no block has."""
        return [each for each in transactions if each.hash not in self.checker.committed]
