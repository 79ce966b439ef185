"""A shard's database and its real machine, as values that states can share."""

from functools import cached_property

from quarkparsec.primitives.effects import STOPPED, JobDone, Persist, Run, Send, Tick
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.replication.stream import read_applied_position, read_replica
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import ShardId, home_key
from tests.simulation.exploring.interning import MessageKey, Shared, intern
from tests.simulation.scenery import WALLETS_PER_SHARD, contents_of, genesis_of, wallets

SHARD = ShardId(0)
GENESIS = genesis_of(1, 0, 0)


class Rows(Shared):
    """The contents of a database."""

    def __init__(self, items):
        super().__init__()
        self.store, self._writes, self._starts = MemoryStore(dict(items)), {}, {}

    @cached_property
    def replica(self):
        return read_replica(self.store)

    @cached_property
    def position(self):
        return read_applied_position(self.store)

    def after(self, batch):
        key = frozenset(batch.items())
        if key not in self._writes:
            store = self.store.snapshot()
            store.write(batch, sync=True)
            self._writes[key] = rows_in(store)
        return self._writes[key]

    def opened(self, clock_ms):
        if clock_ms not in self._starts:
            self._starts[clock_ms] = _History(self, clock_ms, ())
        return self._starts[clock_ms]


def rows_in(store):
    return intern(frozenset(store.scan(b"", b"\xff" * 8)), Rows)


def first_rows():
    return rows_in(contents_of(1)[1][0])


class Database:
    """A store. `versions` is what a power cut may leave, from the durable rows to the latest."""

    def __init__(self, rows):
        self.versions = (rows,)

    def get(self, key):
        return self.snapshot().get(key)

    def scan(self, start, stop):
        return self.snapshot().scan(start, stop)

    def snapshot(self):
        return self.versions[-1].store

    def size_bytes(self):
        return self.snapshot().size_bytes()

    def write(self, batch, *, sync):
        rows = self.versions[-1].after(batch)
        self.versions = (rows,) if sync else tuple(dict.fromkeys((*self.versions, rows)))


class Shard:
    """A `ShardMachine` that is known by its events so far, because it is too large to copy. Jobs take no time."""

    shard_id = SHARD

    def __init__(self, database, clock_ms):
        self._database = database
        self.history = database.versions[-1].opened(clock_ms)
        self.incarnation = self.history.incarnation

    def start(self, now_ms):
        return self.step(now_ms, None)

    def step(self, _, event):
        """A number stands for a payment by that account."""
        step = intern(event, MessageKey), self._database.versions[-1]
        history, effects = self.history.after(step)
        if not isinstance(event, Tick):  # that only repeats a Join
            self.history = history
        return effects


class _History(Shared):
    def __init__(self, rows, clock_ms, steps, running=None):
        super().__init__()
        self._start, self._steps, self._next = (rows, clock_ms), steps, {}
        self._running = machine, _ = running or self._replay()
        self.state, self.incarnation = type(machine.state), machine.incarnation

    def after(self, step):
        if step not in self._next:
            running, self._running = self._running or self._replay(), None
            effects = _take(*running, *step)
            self._next[step] = _History(*self._start, (*self._steps, step), running), effects
        return self._next[step]

    def _replay(self):
        rows, clock_ms = self._start
        database = Database(rows)
        machine = ShardMachine(
            GENESIS, SHARD, database, open_shard(database, GENESIS, SHARD), clock_ms
        )
        for step in self._steps:
            _take(machine, database, *step)
        return machine, database


def _take(machine, database, letter, rows):
    database.versions, event = (rows,), letter.value
    if isinstance(event, int):
        payer = wallets(1, WALLETS_PER_SHARD)[0][event]
        payment = payer.sign(0, payer.recipient, 1)
        refusals, effects = machine.admit(0, [Candidate(payment, home_key(payer.recipient))])
        assert refusals == [""]
    else:
        effects = machine.start(0) if event is None else machine.step(0, event)
    for effect in effects:
        if isinstance(effect, Run):
            effects += machine.step(0, JobDone(effect.job_id, effect.job(STOPPED)))
    return [each for each in effects if isinstance(each, Persist | Send)]
