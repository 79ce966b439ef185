"""A slave with the real `TxpoolReplicator` and real pools. Its shards' state is only the senders' nonces."""

from contextlib import suppress

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Elsewhere, Rejected
from quarkparsec.replication.txpools import store
from quarkparsec.replication.txpools.crash_guard import CrashRecord, calls_among
from quarkparsec.replication.txpools.replicator import TxpoolReplicator
from quarkparsec.replication.txpools.session import by_own_clock
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.stranded import copy_of
from quarkparsec.state.account import Account
from tests.shard.txpool.senders import KEY, RICH, RULES


class Shard:
    """Until it has joined, it lacks each sender's last transaction."""

    epoch = 0

    def __init__(self, slave, term, shard_count):
        self.slave, self.term, self.shard_count = slave, term, shard_count
        self.pool, self.has_joined = Pool(RULES, slave.world.limits), False
        self.nonces = {sender: max(0, nonce - 1) for sender, nonce in slave.world.nonces.items()}

    def catch_up(self):
        self.nonces, self.has_joined = dict(self.slave.world.nonces), True
        for sender, nonce in self.nonces.items():
            self.pool.update(sender, nonce, RICH)

    def admit(self, candidates):
        return list(map(self.refusal, candidates))

    def refusal(self, candidate):
        nonce = self.nonces[candidate.transaction.sender]
        account = Account(nonce, RICH, EMPTY_TRIE_ROOT, EMPTY_HASH, KEY)
        try:
            self.pool.add(candidate, account, self.slave.now_ms, 1)
        except Rejected as refusal:
            return str(refusal)
        return ""


class Slave:
    """One process, with a clock of its own."""

    def __init__(self, world, name, topology, journal=(), record=None):
        self.world, self.name, self.topology, self.journal = world, name, topology, journal
        self.ahead_ms = world.random.randrange(10**6)
        self.led, self.reachable, self.unconfirmed = {}, set(), []
        self.will_fill, self.is_recording, self.last_refusal = False, False, ""
        self.machine = TxpoolReplicator(name, self.led, self.now_ms, 1_000 * world.now_ms + 1)
        self.machine.load(by_own_clock(journal, self.ahead_ms))
        self.guard = self.machine.guard
        self.guard.load(self.now_ms, -self.ahead_ms, record or CrashRecord())
        self.guard.recorded, self.record = self.guard.version, self.guard.record(-self.ahead_ms)
        self.machine.follow(topology)
        self.later(0, self.reconcile)
        self.later(250, self.keep_ticking)

    @property
    def now_ms(self):
        return self.world.now_ms + self.ahead_ms

    def later(self, most_ms, step, *arguments):
        """Take a step after a while, unless the process has ended."""

        def run():
            if self.world.slaves.get(self.name) is self:
                step(*arguments)
                self.go_on()

        self.world.later(most_ms, run)

    def learn(self, topology):
        if topology.version > self.topology.version:
            self.topology = topology
            self.machine.follow(topology)
            self.reconcile()

    def reconcile(self):
        for shard_id, shard in list(self.led.items()):
            if self.topology.groups[shard_id].term != shard.term:
                self.machine.keep(map(copy_of, self.led.pop(shard_id).pool))
        self.later(100, self.open_shards)
        self.tick()

    def open_shards(self):
        count = self.topology.shard_count
        for shard_id, shard in self.led.items():
            shard.shard_count = count
            self.machine.keep(map(copy_of, shard.pool.take_other_half(shard_id, count)))
        for shard_id in sorted(set(self.topology.shards_of(self.name)) - set(self.led)):
            shard = self.led[shard_id] = Shard(self, self.topology.groups[shard_id].term, count)
            if self.world.replicas == 1:
                shard.catch_up()
            self.later(300, self.join, shard_id, shard)
        self.tick()

    def join(self, shard_id, shard):
        if self.world.topology.groups[shard_id].term == shard.term:
            shard.catch_up()
            self.tick()

    def tick(self):
        self.machine.tick(self.now_ms, sorted(self.reachable))

    def keep_ticking(self):
        for shard in self.led.values():
            shard.pool.expire(self.now_ms)
        self.guard.tick(self.now_ms, self.machine.store.is_pooled)
        self.tick()
        for name in self.machine.leaders_to_remind():
            if leader := self.world.slaves.get(name):
                leader.later(20, leader.machine.sync_wanted, self.name)
        if self.world.random.random() < 0.1:
            self.save()
        self.later(400, self.keep_ticking)

    def held(self):
        return [copy_of(each) if isinstance(each, Pooled) else each for each in self.machine.store]

    def save(self):
        self.journal = by_own_clock(self.held(), -self.ahead_ms)

    def admit(self, shard_id, candidate):
        if not self.machine.is_complete(shard_id):
            return
        if self.guard.suspect(self.now_ms, calls_among([candidate])) > self.guard.recorded:
            self.later(20, self.admit, shard_id, candidate)
            return
        (self.last_refusal,) = store.admit(self.led[shard_id], [candidate], self.guard)
        if not self.last_refusal:
            admitted = self.machine.admitted(shard_id, [candidate.transaction.hash])
            self.unconfirmed.append((admitted, candidate.transaction))
            self.go_on()

    def fill(self):
        self.will_fill = False
        self.machine.continue_filling(self.now_ms)

    def recorded(self, version, record):
        self.guard.recorded, self.record, self.is_recording = version, record, False
        self.tick()

    def go_on(self):
        if self.guard.recorded < self.guard.version and not self.is_recording:
            self.is_recording = True
            self.later(100, self.recorded, self.guard.version, self.guard.record(-self.ahead_ms))
        if self.machine.is_filling and not self.will_fill:
            self.will_fill = True
            self.later(10, self.fill)
        for request in self.machine.requests(self.now_ms):
            if request.saves_first:
                self.save()
            self.world.carry(self, request)
        unconfirmed, self.unconfirmed = self.unconfirmed, []
        for admitted, transaction in unconfirmed:
            with suppress(Elsewhere):
                if self.machine.is_safe(admitted):
                    self.world.accept(transaction)
                else:
                    self.unconfirmed.append((admitted, transaction))

    def answered(self, request, answer):
        self.machine.answered(self.now_ms, request, answer)
