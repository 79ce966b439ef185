"""A process of the simulated cluster: a machine, its disk, and a driver that carries out the effects.

Writes and jobs run one after another and take time. A crash can therefore come between any two of them: before a
write, between the write and its confirmation, or in the middle of an epoch. Messages are encoded as on the wire.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from quarkparsec.primitives.effects import JobDone, Persist, Persisted, Run, Send, Tick, WakeAt
from quarkparsec.shard.events import RoundFailed
from quarkparsec.shard.states import Settling
from quarkparsec.types import Hash32
from quarkparsec.wire.epoch import HeadAdvanced
from tests.simulation.disk import Disk, Volume
from tests.simulation.dormancy import Dormancy

if TYPE_CHECKING:
    from tests.simulation.world import World

Machine = Any
"""A ShardMachine or a RootMachine, with start(now_ms) and step(now_ms, event)."""


class Process:
    """One process. Its machine exists only while it runs."""

    def __init__(
        self, world: World, name: str, disk: Disk, boot: Callable[[Disk], Machine]
    ) -> None:
        self.name: Final = name
        self.host = name
        """Where it runs. Links break between hosts."""
        self.disk = disk
        self.volume = Volume()
        self.machine: Machine | None = None
        self.runner: Machine | None = None
        """What takes the events: the machine, or something around it."""
        self.paused_until_ms = 0
        """The process handles no events until then."""
        self.steps = 0
        """Counts the events that reached the running process, including those at which it crashed."""
        self.pooled: set[Hash32] = set()
        """The transactions in the pool before the last step in which the shard was split."""
        self.dormancy = Dormancy(world, self)
        self._world = world
        self._boot: Final = boot
        self._life = 0
        """Counts starts. Work from before a restart is discarded."""
        self._busy_until_ms = 0
        self._wake_ms = -1

    def start(self) -> None:
        """Start from the disk."""
        machine = self._boot(self.disk)
        self._begin(machine, machine)

    def _begin(self, machine: Machine | None, runner: Machine) -> None:
        self._life += 1
        self._busy_until_ms = self._world.now_ms
        self.machine, self.runner = machine, runner
        self.dormancy = Dormancy(self._world, self)
        self._carry_out(runner.start(self._world.now_ms))

    def end(self) -> None:
        """Lose all memory."""
        self._life += 1
        self.machine = self.runner = None

    def crash(self, *, power_cut: bool) -> None:
        """Lose all memory, and after a power cut also some unsynced writes."""
        self.end()
        if power_cut:
            self.disk.cut_power(self._world.random)

    def step(self, event: Any) -> None:
        """Give the machine an event, if the process runs."""
        if self.runner is None:
            return
        if self.machine is not None and isinstance(self.machine.state, Settling):
            self.pooled = {item.transaction.hash for item in self.machine.pool}
        self._carry_out(self.runner.step(self._world.now_ms, event))

    def do(self, act: Callable[[Machine], list[Any]]) -> None:
        """Call the machine directly, if the process runs."""
        if self.machine is not None:
            self.dormancy.catch_up()
            self._carry_out(act(self.machine))

    def _carry_out(self, effects: list[Any]) -> None:
        for effect in effects:
            if isinstance(effect, Send):
                self._world.network.send(self, effect.message)
            elif isinstance(effect, Persist):
                began_ms = max(self._busy_until_ms, self._world.now_ms)
                self._busy_until_ms = self.volume.done_ms(began_ms, syncs=effect.sync)
                self.in_turn(partial(self._write, effect))
            elif isinstance(effect, Run):
                self.in_turn(partial(self._run, effect))
            elif isinstance(effect, WakeAt):
                self._wake_at(effect.at_ms)
            elif isinstance(effect, HeadAdvanced):
                for shard in self._world.shards.values():
                    shard.dormancy.send(self, effect)
            elif isinstance(effect, RoundFailed):
                raise effect.error  # nothing is injected here, so it is a bug that the shard would survive
            else:
                self._world.announced(self, effect)
        self._world.stepped(self)

    def beside(self, work: Callable[[], Any]) -> int:
        """Run `work` after everything that is in progress, and feed its result back later.

        Later work doesn't wait for it. Returns the time at which it ends.
        """
        begin_ms = max(self._busy_until_ms, self._world.now_ms) + self._world.disk_delay_ms(self)
        end_ms = begin_ms + self._world.disk_delay_ms(self)
        self.at(begin_ms, lambda: self.at(end_ms, self._feed, work()))
        return end_ms

    def in_turn(self, work: Callable[[], Any]) -> None:
        """Like `beside`, but later work waits for it."""
        self._busy_until_ms = self.beside(work)

    def _write(self, effect: Persist) -> Persisted:
        self.disk.write(effect.batch, sync=effect.sync)
        return Persisted(effect.token)

    def _run(self, effect: Run) -> JobDone:
        return JobDone(effect.job_id, effect.job(self._world.stopwatch()))

    def _feed(self, event: Any) -> None:
        self._world.step(self, event)

    def _wake_at(self, at_ms: int) -> None:
        self._wake_ms = at_ms
        self.at(max(at_ms, self._world.now_ms + 1), self._wake, at_ms)

    def _wake(self, at_ms: int) -> None:
        if at_ms == self._wake_ms:
            self._world.step(self, Tick())

    def at(self, at_ms: int, act: Callable[..., None], *arguments: Any) -> None:
        """Schedule an action of this process. It is forgotten if the process ends before."""
        life = self._life
        self._world.at(at_ms, lambda: act(*arguments) if self._life == life else None)
