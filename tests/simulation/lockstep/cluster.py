"""The real machines of a master and its shards, with one queue of work. Nothing is lost or late.

An error stops a machine, as in `cluster.runtime.driver`, and it is opened again when `quarkparsec.shard.failure` says
so. That is why this has a driver of its own: in `tests.simulation.process`, an error ends the test, and every step
takes time. Here, the steps run in the order in which they were caused, so a test can count them and let any one fail.
"""

from collections import deque
from functools import partial

from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.primitives.effects import (
    STOPPED,
    JobDone,
    Persist,
    Persisted,
    Run,
    Send,
    Tick,
    WakeAt,
)
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.root.states import ClockRead, LinkUp, Refuted
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.splitting import half_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.events import DatabaseSplit, RoundFailed, RunsUndone, SplitDatabase
from quarkparsec.shard.failure import judge
from quarkparsec.shard.head_log import HeadLog
from quarkparsec.shard.states import Idle
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.types import home_key
from quarkparsec.wire.epoch import Down, HeadAdvanced
from quarkparsec.wire.lanes import LaneMessages
from tests.serializability.violation import require
from tests.simulation.clusters.node import key_of
from tests.simulation.harness import boot_shard, first_disks

MASTER = "master"
PATIENCE_MS = 200_000
"""Longer than all delays of a shard that fails again and again."""
WORK_MAX = 50_000


def new_disks(genesis):
    """The disks of a new chain, by process."""
    root, shards = first_disks(genesis)
    return {MASTER: root, **dict(enumerate(shards))}


def sign(genesis, root, bodies):
    return SignedBlock(root, tuple(bodies), BlockSignature.make(genesis, root, key_of("A")))


def state_in(stores):
    """What users see in the shards' databases. References away from home are only a cache."""
    found = {}
    for shard_id, store in enumerate(stores):
        for key, row in store.scan(ACCOUNT, prefix_stop(ACCOUNT)):
            account = decode_account(row)
            if shard_id in (account.shard_key % len(stores), home_key(key[1:]) % len(stores)):
                found[shard_id, key] = account
        found |= {(shard_id, key): row for key, row in store.scan(STORAGE, prefix_stop(STORAGE))}
    return found


class Cluster:
    """A producer or a follower on copies of some disks."""

    def __init__(self, genesis, disks, *, follows=False):
        self.genesis, self.disks = (genesis, {name: it.snapshot() for name, it in disks.items()})
        self.machines, self.told, self.sent = {}, [], []
        self.stops = []
        """The errors that have stopped machines."""
        self.call = lambda work: work()
        """Whatever a machine does goes through this."""
        self.now_ms = 1_000
        self.head_log = HeadLog()
        self._settings = NetworkSettings(("producer",) * follows, {})
        self._queue, self._wakes, self._failures = deque(), {}, {}
        for name in self.disks:
            self._open(name)
        self.run(lambda: True)

    @property
    def shards(self):
        return range(len(self.disks) - 1)

    @property
    def chain(self):
        return RootStore(self.disks[MASTER])

    @property
    def state(self):
        return state_in([self.disks[each] for each in self.shards])

    @property
    def faults(self):
        """The errors that a slave or a master would log."""
        undone = [it.error for each in self.of_kind(RunsUndone) for it in each.faults]
        return [*undone, *(each.error for each in self.of_kind(RoundFailed)), *self.stops]

    def of_kind(self, kind):
        return [each for each in self.told if isinstance(each, kind)]

    def block(self, number):
        """A committed block, signed."""
        root = self.chain.require(number)
        bodies = [BlockStore(self.disks[each]).body(number) for each in root.participants]
        return sign(self.genesis, root, bodies)

    def results(self, number):
        """The entries of a block with their receipts, in the order of their execution."""
        root, stores = (
            self.chain.require(number),
            map(BlockStore, map(self.disks.get, self.shards)),
        )
        by_shard = {
            each: list(zip(store.block(number).entries, store.receipts(number), strict=True))
            for each, store in enumerate(stores)
            if each in root.participants
        }
        return root.order.merge(by_shard)

    # --- the world

    def send(self, candidates):
        """Run until all transactions have left the pools. Clients send again to a shard that has stopped."""
        served = {}

        def is_done():
            for shard_id in self.shards:
                machine = self.machines.get(shard_id)
                if machine is not None and served.get(shard_id) is not machine:
                    served[shard_id] = machine
                    self._admit(shard_id, candidates)
            return self._is_at_rest() and not any(self.machines[it].pool for it in self.shards)

        self.run(is_done)

    def split(self):
        """Double the shards, and run until they are swept."""
        count = 2 * len(self.shards)
        self.run(self._is_at_rest)
        self._later(MASTER, partial(self.machines[MASTER].reshard, self.now_ms, count))
        self.run(
            lambda: (
                len(self.shards) == count and self._is_at_rest() and is_swept(self.chain.head())
            )
        )

    def follow(self, blocks):
        """Run until the blocks are imported, or one is refuted or too early. Returns the refutation."""
        known, served = len(self.told), []

        def refutation():
            return next((each for each in self.told[known:] if isinstance(each, Refuted)), None)

        def is_done():
            master = self.machines.get(MASTER)
            if master is not None and master not in served:
                served.append(master)
                if rest := [it for it in blocks if not self.chain.block_by_hash(it.root.hash)]:
                    self._later(MASTER, partial(master.queue_blocks, self.now_ms, rest, 0))
            if self._queue or master is None:
                return False
            is_there = self._is_at_rest() and master.head.hash == blocks[-1].root.hash
            return is_there or refutation() or master.importer.early

        self.run(is_done)
        return refutation()

    def run(self, is_done):
        """Work until nothing is left and `is_done`. Time only passes while there is nothing to do."""
        deadline_ms = self.now_ms + PATIENCE_MS
        for _ in range(WORK_MAX):
            if self._queue:
                self._work(*self._queue.popleft())
            elif is_done() and not self._queue:
                return
            elif not self._queue and self.now_ms < deadline_ms:
                self._pass_time()
        require(False, f"no liveness after {self.faults[-1:]}")

    def _admit(self, shard_id, candidates):
        machine, count = self.machines[shard_id], len(self.shards)
        own = [each for each in candidates if each.transaction.origin_key % count == shard_id]
        if own and (commit := self.head_log.commit_for(machine)):
            self._give(shard_id, commit)
        self._later(shard_id, lambda: machine.admit(self.now_ms, own)[1])

    def _is_at_rest(self):
        if len(self.machines) < len(self.disks):
            return False
        head, shards = (self.machines[MASTER].head.number, map(self.machines.get, self.shards))
        return all(
            isinstance(it.state, Idle) and self.head_log.epoch_of(it) == head for it in shards
        )

    def _pass_time(self):
        self.now_ms = max(self.now_ms + 1, min([*self._wakes.values(), self.now_ms + 1_000]))
        for name in [name for name, at_ms in self._wakes.items() if at_ms <= self.now_ms]:
            del self._wakes[name]
            self._give(name, Tick())
        for name, failure in self._failures.items():
            is_over = failure.is_over(self.now_ms, has_room=True, is_replaced=False)
            if is_over and name not in self.machines:
                self._open(name)

    # --- the drivers

    def _open(self, name):
        genesis, disk = self.genesis, self.disks[name]
        if name == MASTER:
            machine = RootMachine(genesis, disk, None, self._settings)
        else:
            machine = boot_shard(genesis, name, disk)
        self.machines[name] = machine
        self._later(name, partial(machine.start, self.now_ms))
        self._give(MASTER, ClockRead(0) if name == MASTER else LinkUp(name))

    def _later(self, name, step):
        self._queue.append((name, self.machines[name], step))

    def _give(self, name, event):
        if name in self.machines:
            self._later(name, partial(self.machines[name].step, self.now_ms, event))

    def _work(self, name, machine, step):
        if self.machines.get(name) is not machine:
            return
        try:
            effects = self.call(step)
        except Exception as error:  # noqa: BLE001 - as in the real driver
            self._stop(name, error)
            return
        for effect in effects:
            self._carry_out(name, effect)

    def _carry_out(self, name, effect):
        step, disk = partial(self.machines[name].step, self.now_ms), self.disks[name]
        if isinstance(effect, Send):
            self.sent.append(message := effect.message)
            is_for_shard = name == MASTER or isinstance(message, LaneMessages)
            self._give(message.shard_id if is_for_shard else MASTER, message)
        elif isinstance(effect, Persist):
            write = partial(disk.write, effect.batch, sync=effect.sync)
            self._later(name, lambda: write() or step(Persisted(effect.token)))
        elif isinstance(effect, Run):
            self._later(name, lambda: step(JobDone(effect.job_id, effect.job(STOPPED))))
        elif isinstance(effect, HeadAdvanced):
            self.head_log.take(effect)
        elif isinstance(effect, SplitDatabase):
            self.disks[effect.shard_id] = half = disk.snapshot()
            half.write(half_batch(half, effect.born), sync=True)
            self._open(effect.shard_id)
            self._give(name, DatabaseSplit(effect.shard_id))
        elif isinstance(effect, WakeAt):
            self._wakes[name] = effect.at_ms
        else:
            self.told.append(effect)

    def _stop(self, name, error):
        del self.machines[name]
        self.stops.append(error)
        self._failures[name] = judge(name, error, self.now_ms, self._failures.get(name))
        if name != MASTER:
            self._give(MASTER, Down(name, str(error)))
