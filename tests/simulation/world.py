"""A cluster in one thread, run from one seed: a master, shards, clients, a network and disks.

There is one virtual clock, one event queue and one random generator. The same seed gives exactly the same run, with
any PYTHONHASHSEED. In the first phase, anything can go wrong: crashes, power cuts, pauses, one-way partitions, and
lost, late, repeated or reordered messages. Then the faults end, and every transaction must be executed.
"""

from collections.abc import Callable, Sequence, Set
from dataclasses import dataclass
from functools import cached_property, partial
from hashlib import blake2b
from random import Random
from typing import Any, Final

from quarkparsec.broker.broker import TicketEnding
from quarkparsec.chain.genesis import Shuffle
from quarkparsec.primitives.effects import STOPPED, Stopwatch
from quarkparsec.root import states as root_states
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import LinkDown, LinkUp
from quarkparsec.root.store import RootStore
from quarkparsec.shard import events as shard_events
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import InDoubt, Settling, Splitting, Storing
from quarkparsec.types import ShardId
from tests.serializability.audit import Audit
from tests.serializability.violation import Violation, require
from tests.simulation.checker import Checker
from tests.simulation.clients import Clients
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults, draw_faults
from tests.simulation.halves import SplitDriver, small_pieces
from tests.simulation.harness import VirtualClock, boot_shard
from tests.simulation.hogs import fast_clock, with_beggars, with_hogs
from tests.simulation.lookups import Lookups
from tests.simulation.network import Network
from tests.simulation.operator import Operator
from tests.simulation.process import Process
from tests.simulation.rule_changes import RuleChanger
from tests.simulation.scenery import WALLETS_PER_SHARD, contents_of, genesis_of
from tests.simulation.traffic import (
    NO_SPLITS,
    Splits,
    Traffic,
    draw_splits,
    draw_traffic,
)
from tests.simulation.waits import Waits
from tests.simulation.wall_clock import WallClock

SAFETY_EVENTS: Final = 1_500
"""The length of the phase with faults, in events."""

LIVENESS_MS: Final = 120_000
"""After the faults end, the run must finish within this time."""

CALM_MS: Final = 15_000
"""This long after the last fault, its effects are over and every process must respond."""

FREE_CHAINS: Final = 0.15
"""The share of runs on a chain where gas is free."""

SHUFFLES: Final[tuple[Shuffle, ...]] = ("none", "seeded")

MASTER: Final = "master"


@dataclass(frozen=True)
class Machines:
    """The classes that the processes run: the real ones, or ones with a planted bug."""

    root: type[RootMachine] = RootMachine
    shard: type[ShardMachine] = ShardMachine


@dataclass(frozen=True)
class Outcome:
    """The result of a run."""

    trace: str
    """A hash of every event and message."""
    events: int
    epochs: int
    acknowledged: int
    crashes: int
    virtual_ms: int


class World(VirtualClock):
    """One run."""

    has_lookups = True
    """Whether clients look up transactions."""
    has_waits = True
    """Whether every waiting payment must soon be executed. One in the pool of a secondary never is."""
    sends_every_ms = (30, 300)
    """How often a client may send what has no receipt yet."""
    min_epochs_ms = (0, 50, 500)
    heartbeats_ms = (0, 0, 5_000)
    pieces = (2, 5, 1_000)
    """How many entries are swept at once. Of these and the three above, each run draws one."""
    reads = 0.2
    """The share of root blocks after which a client reads from a dormant shard."""
    liveness_ms = LIVENESS_MS
    keys = ()
    """The producer and the owner of the genesis file."""
    old_mark = None
    """The mark of the older release that has begun the chain, if that isn't left to the seed."""

    def __init__(
        self,
        seed: int,
        machines: Machines,
        faults: Faults | None = None,
        traffic: Traffic | None = None,
        crashes: Set[tuple[str, int]] = frozenset(),
        shuffle: Shuffle | None = None,
        *,
        insists: bool = True,
        may_change_rules: bool = False,
    ) -> None:
        """Missing arguments are drawn. Every other seed shuffles lane 1. With drawn traffic, rules may change.

        `crashes`: (process, step) pairs at which a process crashes for certain. `insists`: whether the operator asks
        again if a restarted master has forgotten a split.
        """
        super().__init__()
        self.random: Final = Random(seed)
        self.faults = faults or draw_faults(self.random)
        self._calm_since_ms = self.now_ms
        """Only meaningful if the faults are calm."""
        self.events = 0
        self.crashes = 0
        self._planned_crashes: Final = crashes
        self._trace: Final = blake2b(digest_size=8)
        greed = Random(f"greed {seed}")
        self._changer: Final = RuleChanger(self, seed, may_change_rules or traffic is None)
        is_free = traffic is None and greed.random() < FREE_CHAINS
        if traffic is None:
            drawn = draw_traffic(self.random, splits=draw_splits(seed))
            traffic = with_hogs(drawn, greed, WALLETS_PER_SHARD)
            traffic = with_beggars(traffic, greed) if is_free else traffic
        self.genesis: Final = genesis_of(
            traffic.shard_count,
            self.random.choice(self.min_epochs_ms),
            self.random.choice(self.heartbeats_ms),
            traffic.groups,
            shuffle or SHUFFLES[seed % 2],
            is_free=is_free,
            has_hogs=traffic.has_hogs,
            spreads=traffic.spreads,
            has_tables=traffic.has_tables,
            keys=self.keys,
        )
        self._greed: Final = greed if traffic.has_hogs else None
        self._has_walks: Final = traffic.has_hogs or traffic.has_tables
        self._machines: Final = machines
        self._build(traffic)
        self.clients: Final = Clients(self, traffic.to_send, Random(f"gateways {seed}"))
        apart = Random(f"operator {seed}")
        self.piece: Final = max(apart.choice(self.pieces), traffic.piece_min)
        self._operator: Final = Operator(self, traffic.splits, apart, insists=insists)
        self._split_driver: Final = SplitDriver(self)
        self._clock: Final = WallClock(self, Random(f"clock {seed}"))
        self._lookups: Final = Lookups(self, Random(f"lookups {seed}"))
        self._safety_events = SAFETY_EVENTS * (1 + traffic.splits)

    @cached_property
    def _with_turn(self) -> set[bytes]:
        """The blocks of shards that had a turn. Late messages can leave it no time for its last calls."""
        return set()

    def _build(self, traffic: Traffic) -> None:
        genesis, machines = self.genesis, self._machines
        self.network = Network(self)
        master, contents = contents_of(
            traffic.shard_count,
            traffic.groups,
            genesis.shuffle,
            is_free=not genesis.base_fee,
            has_hogs=traffic.has_hogs,
            spreads=traffic.spreads,
            has_tables=traffic.has_tables,
            keys=self.keys,
        )
        self.master = Process(
            self,
            MASTER,
            Disk(self._changer.first_disk(master)),
            lambda disk: machines.root(genesis, disk),
        )
        self._disks: dict[ShardId, Disk] = {}
        self.shards: dict[ShardId, Process] = {}
        beginnings = {ShardId(index): store for index, store in enumerate(contents)}
        for shard_id, store in beginnings.items():
            self._put(shard_id, Disk(store))
        first, counts = RootStore(master).head(), not traffic.has_tables
        audit = Audit(genesis, first, beginnings, is_plain=traffic.is_plain, counts_tokens=counts)
        self.checker = Checker(audit, self.master.disk, self._disks)
        self._applied: dict[str, tuple[Any, int]] = {}
        """Process → its machine, and the last root block that this has applied."""
        self._waits = Waits()

    def _put(self, shard_id: ShardId, disk: Disk) -> Process:
        boot = partial(boot_shard, self.genesis, shard_id, machine=self._machines.shard)
        process = Process(self, f"shard {shard_id}", disk, boot)
        self.shards[shard_id], self._disks[shard_id] = process, disk
        return process

    def add_shard(self, shard_id: ShardId, disk: Disk) -> None:
        """Start the new half of a split shard. It joins like a shard that was away."""
        process = self._put(shard_id, disk)
        self.at(self.now_ms + self.random.randint(0, 50), lambda: self._restart(process))

    @property
    def pools(self) -> dict[ShardId, Process]:
        """The shards to which clients send."""
        return self.shards

    # --- the run

    def run(self) -> Outcome:
        """Run with faults, then without. Raises an error if a promise is broken."""
        with small_pieces(self.piece):
            return self._run()

    def _run(self) -> Outcome:
        self._start()
        self.at(self.now_ms, self.clients.load)
        self._operator.load()
        self._changer.load()
        self._clock.load()
        if self.has_lookups:
            self._lookups.load()
        while self.events < self._safety_events and self._queue and not self._is_done():
            self._next()
        self._heal()
        deadline_ms = self.now_ms + self.liveness_ms
        while not self._is_done():
            if self.now_ms > deadline_ms or not self._queue:
                raise Violation(f"no liveness: {self._missing()}")
            self._next()
        self._check_end()
        return Outcome(
            self._trace.hexdigest(),
            self.events,
            len(self.checker.roots) - 1,
            len(self.checker.acknowledged),
            self.crashes,
            self.now_ms,
        )

    def _start(self) -> None:
        for process in (self.master, *self.shards.values()):
            self.at(self.random.randint(0, 50) + self.now_ms, process.start)

    def watch(self, at_ms: int, act: Callable[[], None]) -> None:
        """Schedule an action that only reads. It doesn't count as an event, so it doesn't shorten the phase with
        faults."""

        def uncounted() -> None:
            self.events -= 1
            act()

        self.at(at_ms, uncounted)

    def _before_action(self, sequence: int) -> None:
        self.note(f"{self.now_ms} {sequence}".encode())
        self.events += 1

    def note(self, what: bytes) -> None:
        """Add something to the trace."""
        self._trace.update(what)

    def _heal(self) -> None:
        self.faults = Faults()
        self._calm_since_ms = self.now_ms
        self.network.heal()
        for process in (self.master, *self.shards.values()):
            process.paused_until_ms = 0
            if process.machine is None:
                self._restart(process)

    # --- processes

    def step(self, process: Process, event: Any) -> None:
        """Give a process an event, unless the process crashes or pauses first."""
        faults = self.faults
        self.note(process.name.encode() + type(event).__name__.encode())
        if process.runner is None:
            return
        process.steps += 1
        is_planned = (process.name, process.steps) in self._planned_crashes
        if is_planned or self.random.random() < faults.crash:
            self._crash(process)
            return
        if self.random.random() < faults.pause:
            process.paused_until_ms = self.now_ms + self.random.randint(1_000, 12_000)
        if process.paused_until_ms > self.now_ms:
            process.at(process.paused_until_ms, self.step, process, event)
            return
        process.step(event)

    def disk_delay_ms(self, process: Process) -> int:
        """How long a write or a job waits, or takes."""
        is_slow = process is self.shards[ShardId(0)]
        longest_ms = self.faults.slow_disk_ms_max if is_slow else self.faults.disk_ms_max
        return self.random.randint(0, longest_ms)

    def stopwatch(self) -> Stopwatch:
        """The clock that measures a job. In most runs it stands still."""
        is_over = self.faults == Faults()
        return STOPPED if self._greed is None or is_over else fast_clock(self._greed)

    def announced(self, process: Process, effect: Any) -> None:
        """Check what a machine announces."""
        if isinstance(effect, root_states.EpochCommitted):
            self.checker.root_announced(effect.block)
            if self.has_lookups:
                self._lookups.committed()
        elif isinstance(effect, shard_events.BlockCommitted):
            self.checker.shard_announced(self._shard_id(process), effect.block)
            # A turn would hide every bug that keeps batches from finding what a transaction needs.
            has_missed = effect.tickets and effect.tickets.endings.get(TicketEnding.NEEDS_TURN)
            may_miss = self._has_walks or effect.block.hash in self._with_turn
            require(may_miss or not has_missed, "an ordinary transaction needs a turn")
        elif isinstance(effect, root_states.Excluded):
            require(not self._is_calm, f"a shard that is there is left out: {effect.reason}")
        elif isinstance(effect, shard_events.SplitDatabase):
            self._split_driver.divide(process, effect)
        elif isinstance(effect, shard_events.SplitPool):
            self._split_driver.split_pool(process, effect)

    def stepped(self, process: Process) -> None:
        """Check a shard when it has applied a root block or has restarted."""
        machine = process.machine
        if not isinstance(machine, ShardMachine):
            return
        if isinstance(machine.state, Storing | InDoubt):
            self.checker.shard_sealed(machine.state)
            if machine.state.open_round.work.has_turn:
                self._with_turn.add(machine.state.built.hash)
        if machine.root_head.epoch == 0 or isinstance(machine.state, Splitting | Settling):
            return
        shard_id = self._shard_id(process)
        known_machine, known_epoch = self._applied.get(process.name, (None, 0))
        if known_machine is not machine:
            self.checker.shard_came_back(shard_id, process.disk)
        if known_machine is not machine or known_epoch != machine.root_head.epoch:
            self._applied[process.name] = machine, machine.root_head.epoch
            self.checker.shard_at(shard_id, machine)
            root = self.checker.roots[machine.root_head.epoch]
            if self.has_waits:
                self._waits.shard_at(shard_id, machine, root, is_calm=self._is_calm)

    @property
    def _is_calm(self) -> bool:
        """Whether every process must respond by now."""
        return self.faults.is_calm and self.now_ms - self._calm_since_ms > CALM_MS

    def _crash(self, process: Process) -> None:
        self.crashes += 1
        process.crash(power_cut=self.random.random() < self.faults.power_cut)
        away_ms = self.random.choice((1, 20, 20_000))
        self.at(
            self.now_ms + self.random.randint(1, away_ms),
            lambda: self._restart(process),
        )
        if process is not self.master and self.faults.links_tell:
            self.master.step(LinkDown(self._shard_id(process)))

    def _restart(self, process: Process) -> None:
        if process.machine is not None:
            return
        process.start()
        self.checker.follow_roots()
        if process is not self.master and self.faults.links_tell:
            self.master.step(LinkUp(self._shard_id(process)))

    def _shard_id(self, process: Process) -> ShardId:
        return ShardId(int(process.name.removeprefix("shard ")))

    def _is_done(self) -> bool:
        """Whether every transaction has a receipt, the splits are complete, and every shard is at the root chain's
        head."""
        if len(self.checker.acknowledged) < self.clients.wanted or not self._operator.is_done:
            return False
        if not self._changer.is_done:
            return False
        last = self.checker.roots[-1]
        return len(self.shards) == last.shard_count and all(
            isinstance(each.machine, ShardMachine)
            and each.dormancy.complete_until == last.number
            and not isinstance(each.machine.state, Splitting | Settling)
            for each in self.shards.values()
        )

    def _missing(self) -> str:
        states = {name: type(p.machine.state).__name__ for name, p in self.named() if p.machine}
        decided = f"{len(self.checker.acknowledged)} of {self.clients.wanted} decided"
        return f"{decided}, {self.checker.roots[-1].shard_count} shards, states {states}"

    def named(self) -> list[tuple[str, Process]]:
        """All processes by name."""
        return [(process.name, process) for process in (self.master, *self.shards.values())]

    def _check_end(self) -> None:
        for shard_id, process in self.shards.items():
            self.checker.receipts_are_there(shard_id, process.disk)
            self.checker.transactions_are_not_repeated(process.machine, self.clients.transactions)
        for sender, nonce in self.clients.nonces.items():
            require(self.checker.nonce(sender) == nonce, "an account's nonces have a gap")
        self.clients.check()
        self.checker.finish()


def simulate(
    seed: int,
    machines: Machines | None = None,
    faults: Faults | None = None,
    only: Sequence[str] = (),
    splits: Splits | None = None,
    shuffle: Shuffle | None = None,
) -> Outcome:
    """Run one seed. Raises Violation, Corrupt or InvariantBroken.

    `only` limits the kinds of transactions. Without `splits`, they are drawn; with `only`, there are none.
    """
    if not only and splits is None:
        return World(seed, machines or Machines(), faults, shuffle=shuffle).run()
    traffic = draw_traffic(Random(seed), only, splits or NO_SPLITS)
    return World(seed, machines or Machines(), faults, traffic, shuffle=shuffle).run()
