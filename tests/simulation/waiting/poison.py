"""A call that kills every slave that runs it, while a gateway keeps offering it and clients go on paying.

The call runs in its sender's shard or in the other one. A slave dies at once or after a moment, and is back before a
failover or after it.
"""

from collections import Counter

from quarkparsec.replication.txpools.crash_guard import BANNED, CRASHES_MAX, VISITING_SUSPECT_MS
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import home_key, shard_of
from tests.serializability.violation import require
from tests.shard.txpool.senders import KEY, signed
from tests.simulation.waiting.slave import Slave
from tests.simulation.waiting.world import HEALING_MS, World

POISON = signed(bytes([9]) * 20, 0, 2, gas_limit=100_000)


class PoisonedWorld(World):
    def __init__(self, seed):
        super().__init__(seed)
        self.nonces[POISON.sender], self.signed[POISON.raw] = 0, POISON
        self.home = shard_of(home_key(POISON.sender), 2)
        self.executing = (self.home + seed) % 2
        self.crashes, self.is_calm = Counter(), True

    def play(self):
        self.wait(HEALING_MS)
        while not any(slave.guard.is_banned(POISON.hash) for slave in self.slaves.values()):
            self.crash(self.victim())
        self.wait(HEALING_MS)
        for _ in range(4):
            self.offer()
            self.wait(1_000)
            held = [copy.hash for slave in self.slaves.values() for copy in slave.held()]
            require(POISON.hash not in held, "a banned transaction is back")
            require(self.leader(self.home).last_refusal == BANNED, "a ban isn't explained")
            self.promote(self.home)
            self.move(self.home, self.topology.holder(self.home))
            self.wait(HEALING_MS)

    def leader(self, shard_id):
        return self.slaves[self.topology.holder(shard_id)]

    def offer(self):
        self.leader(self.home).admit(self.home, Candidate(POISON, KEY))

    def is_pooled(self):
        return (shard := self.shown(POISON.sender)) and shard.pool.find(POISON.hash)

    def victim(self):
        """Wait until the call runs, and return the slave that runs it."""
        deadline_ms = self.now_ms + HEALING_MS
        while not self.is_pooled():
            require(self.now_ms < deadline_ms, "a pool stays incomplete")
            if self.random.random() < 0.05:
                self.offer()
            self.wait(2)
        slave = self.leader(self.executing)
        if self.executing != self.home:
            version = slave.guard.suspect(slave.now_ms, [POISON.hash], VISITING_SUSPECT_MS)
            while slave.guard.recorded < version:
                self.wait(2)
        if self.random.random() < 0.3:
            self.send()
            self.wait(200)
        return slave

    def crash(self, slave):
        name = slave.name
        self.crashes[name] += 1
        require(self.crashes[name] <= CRASHES_MAX, "a transaction goes on crashing slaves")
        del self.slaves[name]
        # A payment may only be lost with its last copy.
        held = {copy.hash for other in self.slaves.values() for copy in other.held()}
        self.accepted = {
            place: payment
            for place, payment in self.accepted.items()
            if payment.hash in held and payment is not POISON
        }
        if self.random.random() < 0.7:
            for shard_id in self.topology.shards_of(name):
                self.promote(shard_id)
        self.slaves[name] = Slave(self, name, self.topology, slave.journal, slave.record)
        self.connect()

    def accept(self, transaction):
        if transaction is not POISON:
            super().accept(transaction)
