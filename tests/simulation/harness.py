"""The parts that simulations of real machines share: a virtual clock, new disks, and a cluster without faults.

A simulation runs a `RootMachine` and some `ShardMachine`s in one thread. Each is in a `Process` (`process.py`), which
carries out its effects: messages go to a `Network` (`network.py`), and writes to a `Disk` (`disk.py`). Nothing waits:
whatever takes time is put into the queue of a `VirtualClock`, which jumps from one action to the next.

To write a simulation, start from one of these:

- `FaultlessCluster`, here, to measure rates or waits. Nothing fails, and jobs take the time that a subclass gives
them.
- `World` in `world.py`, to check safety under crashes, lost messages and splits.
- `Cluster` in `lockstep/cluster.py`, to forge blocks or inject errors. Its messages and writes take no time.

Tests of lanes and blocks need no machines; see `tests/shard/rounds.py`.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from heapq import heappop, heappush
from random import Random
from typing import Any

from quarkparsec.chain.genesis import Genesis
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.topology import SlavePlace
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import ShardId
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.network import Network
from tests.simulation.process import Process
from tests.simulation.scenery import SLAVES
from tests.simulation.slow.hosts import SlowProcess

Stores = tuple[MemoryStore, Sequence[MemoryStore]]
"""The master's database, and those of the shards."""


def first_disks(genesis: Genesis, slaves: Sequence[SlavePlace] = SLAVES) -> Stores:
    """Create the databases of a new chain from `genesis`, whose shards are dealt to `slaves`."""
    shards = [MemoryStore() for _ in range(genesis.shard_count)]
    for shard_id, store in enumerate(shards):
        open_shard(store, genesis, ShardId(shard_id))
    return MemoryStore(first_batch(genesis, slaves)), shards


def boot_shard(
    genesis: Genesis, shard_id: ShardId, disk: Disk, machine: type[ShardMachine] = ShardMachine
) -> ShardMachine:
    """Open the shard `shard_id` of the chain `genesis` from `disk`, as an instance of the class `machine`."""
    return machine(genesis, shard_id, disk, open_shard(disk, genesis, shard_id))


class VirtualClock:
    """The time of a simulation, and the actions that are scheduled in it."""

    def __init__(self) -> None:
        self.now_ms = 1_000
        self._queue: list[tuple[int, int, Callable[[], None]]] = []
        self._sequence = 0

    def at(self, at_ms: int, act: Callable[[], None]) -> None:
        """Schedule `act` for the time `at_ms`. Actions for the same time run in the order of their scheduling."""
        self._sequence += 1
        heappush(self._queue, (at_ms, self._sequence, act))

    def run_until(self, is_over: Callable[[], Any]) -> None:
        """Run one action after the other until `is_over` returns true."""
        while not is_over():
            self._next()

    def _next(self) -> None:
        self.now_ms, sequence, act = heappop(self._queue)
        self._before_action(sequence)
        act()

    def _before_action(self, sequence: int) -> None:
        """Take note that the action with the number `sequence` runs next. Does nothing by default."""

    def note(self, what: bytes) -> None:
        """Add `what` to the trace of the run. By default, none is kept."""


class FaultlessCluster(VirtualClock, ABC):
    """A master and its shards, each with a core of its own. A message takes one millisecond, and nothing fails."""

    reads = 0
    """The share of root blocks after which a client reads from a dormant shard."""

    def __init__(self, genesis: Genesis, stores: Stores, seed: int = 0) -> None:
        """Set up the processes of the chain `genesis` on copies of `stores`, without starting them."""
        super().__init__()
        self.random, self.faults = Random(seed), Faults(delay_ms_max=1)
        self.network = Network(self)
        master, shards = stores
        self.master = Process(self, "master", Disk(master), partial(RootMachine, genesis))
        self.shards = {
            shard_id: SlowProcess(
                self, f"shard {shard_id}", Disk(store), partial(boot_shard, genesis, shard_id)
            )
            for shard_id, store in enumerate(shards)
        }

    def start(self) -> None:
        """Start all processes."""
        for process in (self.master, *self.shards.values()):
            process.start()

    def admit(self, shard: Process, candidates: Sequence[Candidate]) -> None:
        """Put `candidates` into the pool of `shard`."""
        shard.do(lambda machine: machine.admit(self.now_ms, candidates)[1])

    # --- what the processes ask of their world

    @abstractmethod
    def timed(self, shard: Process, work: Callable[[], Any]) -> tuple[Any, int]:
        """Do `work`, a job or a write of `shard`. Return its result, and the milliseconds that it takes."""

    @abstractmethod
    def stopwatch(self) -> Stopwatch:
        """Return the clock that the job sees which begins now."""

    @abstractmethod
    def announced(self, process: Process, effect: Any) -> None:
        """Take an `effect` of `process` that is no message, write, job or timer, such as a committed block."""

    def step(self, process: Process, event: Any) -> None:
        """Give `event` to `process`."""
        process.step(event)

    def disk_delay_ms(self, _process: Process) -> int:
        """Return how long a write or a job of the master waits, and takes."""
        return 1

    def stepped(self, process: Process) -> None:
        """Check `process` after each of its steps. Does nothing by default."""
