"""A host's three clocks, and a cluster whose master reads them. Its only shard is idle, and answers at once."""

from collections import deque

from quarkparsec.primitives.effects import Persist, Persisted, Send
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import first_batch
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.states import ClockRead
from quarkparsec.root.store import RootStore
from quarkparsec.wire import epoch as wire
from tests.simulation.scenery import SLAVES


class Host:
    """`world.true_ms` is the true time."""

    def __init__(self, world):
        self._world = world
        self.error_ms = 0
        """By how much its wall clock is wrong."""
        self.asleep_ms = 0
        self.booted_ms = world.true_ms - world.random.randint(10**5, 10**9)
        """The true time at which its monotonic clock was 0."""

    @property
    def now_ms(self):
        return self._world.true_ms - self.booted_ms - self.asleep_ms

    def reading(self, inherited):
        wall_ms = self._world.true_ms + self.error_ms
        return ClockRead(wall_ms - self.now_ms, self.asleep_ms, inherited)


class IdleCluster:
    """A root chain, and the master that leads it."""

    def __init__(self, world, sources=()):
        self._world, self._settings = world, NetworkSettings(sources, {})
        self.store = MemoryStore(first_batch(world.genesis, SLAVES))
        self.chain, self.host = RootStore(self.store), Host(world)
        self.machine = self._inherited = None
        self.starts = 0

    def start(self, inherited=None):
        self._inherited, self.starts = inherited, self.starts + 1
        world = self._world
        self.machine = RootMachine(world.genesis, self.store, world.retention, self._settings)
        started = self.machine.start(self.host.now_ms)
        self._carry_out(started + self.machine.step(self.host.now_ms, self._reading()))

    def fail_over(self, host):
        """A standby on another host takes over, with the time that it has heard."""
        heard_ms, self.host = self.machine.clock.trusted_ms(self.host.now_ms), host
        self.start(heard_ms - host.now_ms - host.asleep_ms if heard_ms else None)

    def look(self):
        self._carry_out(self.machine.step(self.host.now_ms, self._reading()))

    def ask(self, act, *arguments):
        self._carry_out(self.machine.request(self.host.now_ms, act, *arguments))

    def confirm(self):
        self.ask(self.machine.clock.confirm, self.host.now_ms, None)

    @property
    def warning(self):
        return self.machine.clock.status(self.host.now_ms).warning

    def _reading(self):
        return self.host.reading(self._inherited)

    def _carry_out(self, effects):
        waiting = deque(effects)
        while waiting:
            effect, event = waiting.popleft(), None
            if isinstance(effect, Persist):
                self.store.write(effect.batch, sync=effect.sync)
                event = Persisted(effect.token)
            elif isinstance(effect, Send):
                event = self._answer(effect.message)
            if event is not None:
                waiting += self.machine.step(self.host.now_ms, event)

    def _answer(self, message):
        if isinstance(message, wire.Invite):
            block_hash = self.machine.head.summaries[0].block_hash
            return wire.Join(
                0, wire.JoinAttempt(1, 1), self._world.genesis.hash, 0, block_hash, None
            )
        return wire.Committed(0, message.term, message.epoch, wire.Work.NONE)
