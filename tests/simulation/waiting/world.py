"""Clients, a master, a network and faults around slaves that keep waiting transactions, and the checks of all that.

The seed chooses the hosts, and shrinks the sizes of messages and steps. Requests fail and overtake each other,
slaves hear late of topologies, and hosts are lost one after the other, for a moment or for long.
"""

from contextlib import suppress
from heapq import heappop, heappush
from itertools import count
from random import Random
from unittest.mock import patch

from quarkparsec.errors import Elsewhere
from quarkparsec.operator_limits import Limits
from quarkparsec.replication.txpools import replicator, session
from quarkparsec.root.topology import Move, SlavePlace, first_topology
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool import stranded
from quarkparsec.types import home_key, shard_of
from tests.serializability.violation import require
from tests.shard.txpool.senders import KEY, signed
from tests.simulation.waiting.slave import Slave

LAYOUTS = [
    ("abc", 3),
    ("abcd", 3),
    ("aabbcc", 3),
    ("aabbc", 5),
    ("aaa", 3),
    ("abcde", 3),
    ("aab", 1),
]
"""The host of each slave, and the number of replicas."""

LIFETIME_MS, SLACK_MS, HEALING_MS = 15_000, 2_000, 4_000
SENDERS = [bytes([each]) * 20 for each in range(1, 7)]


class World:
    def __init__(self, seed):
        self.random, self.now_ms, self.events, self.order = Random(seed), 0, [], count()
        hosts, self.replicas = LAYOUTS[seed % len(LAYOUTS)]
        places = tuple(SlavePlace(f"slave-{at}", host, at) for at, host in enumerate(hosts))
        self.hosts = {
            each.name: each.host if len(set(hosts)) > 1 else each.name for each in places
        }
        """What fails together: a host, or a process if there is one machine."""
        self.topology = first_topology(places, 2, self.replicas)
        self.limits = Limits(pool_lifetime_ms=LIFETIME_MS)
        self.nonces, self.prices = dict.fromkeys(SENDERS, 0), {}
        self.signed, self.sent_ms, self.accepted, self.cleared = {}, {}, {}, set()
        self.accepted_count, self.is_calm, self.lost = 0, False, {}
        self.slaves = {name: Slave(self, name, self.topology) for name in self.hosts}
        self.connect()

    def run(self):
        sizes = {
            name: self.random.choice([1, 3, getattr(session, name)])
            for name in ("KEPT_BYTES_MAX", "WANTED_MAX", "HASHES_MAX")
        }
        with (
            patch.multiple(session, **sizes),
            patch.object(
                replicator, "FILL_STEPS_MAX", self.random.choice([1, 5, replicator.FILL_STEPS_MAX])
            ),
            patch.object(stranded, "decode_transaction", lambda raw, *_, **__: self.signed[raw]),
        ):
            self.play()
        return self

    def play(self):
        self.heal()
        for _ in range(5):
            self.work(1_500)
            if self.replicas > 1:
                self.lose_host()
            self.heal()
            if not self.lost and self.random.random() < 0.3:
                self.clear()
        self.revive()
        self.heal()
        self.wait(LIFETIME_MS + SLACK_MS)
        require(not any(each.held() for each in self.slaves.values()), "a copy stays for ever")

    # --- time and the network

    def later(self, most_ms, event):
        heappush(
            self.events, (self.now_ms + self.random.randint(0, most_ms), next(self.order), event)
        )

    def wait(self, duration_ms):
        until_ms = self.now_ms + duration_ms
        while self.events[0][0] <= until_ms:
            self.now_ms, _, event = heappop(self.events)
            event()
            self.check_pools()
        self.now_ms = until_ms

    def carry(self, leader, request):
        """A request that has failed may still arrive, after later ones."""
        fails = not self.is_calm and self.random.random() < 0.03

        def arrive():
            answer, slave = None, self.slaves.get(request.slave)
            if slave and self.slaves.get(leader.name) is leader:
                with suppress(Elsewhere):
                    answer = slave.machine.serve(slave.now_ms, leader.name, request.message)
            leader.later(10, leader.answered, request, None if fails else answer)

        if fails:
            leader.later(10, leader.answered, request, None)
        self.later(
            500 if fails else 10 if self.is_calm else self.random.choice([5, 5, 150]), arrive
        )

    def connect(self):
        def look(slave, name):
            (slave.reachable.add if name in self.slaves else slave.reachable.discard)(name)

        for slave in self.slaves.values():
            for name in sorted(self.hosts.keys() - {slave.name}):
                slave.later(600, look, slave, name)

    # --- clients and blocks

    def work(self, duration_ms):
        steps = [self.send] * 12 + [self.mine, self.mine, self.rearrange]
        for _ in range(duration_ms // 20):
            self.wait(20)
            self.random.choice(steps)()

    def send(self):
        """A new transaction, or a replacement, to any slave that takes itself for the leader."""
        sender = self.random.choice(SENDERS)
        place = sender, self.nonces[sender] + self.random.randrange(4)
        self.prices[place] = 2 * self.prices.get(place, 1)
        transaction = signed(*place, self.prices[place])
        self.signed[transaction.raw], self.sent_ms[transaction.hash] = transaction, self.now_ms
        if leaders := [
            (slave, shard_id)
            for slave in self.slaves.values()
            for shard_id, shard in slave.led.items()
            if shard_of(home_key(sender), shard.shard_count) == shard_id
        ]:
            slave, shard_id = self.random.choice(leaders)
            slave.admit(shard_id, Candidate(transaction, KEY))

    def mine(self):
        sender = self.random.choice(SENDERS[1:])
        if (shard := self.shown(sender)) and shard.pool.with_nonce(sender, self.nonces[sender]):
            self.accepted.pop((sender, self.nonces[sender]), None)
            self.nonces[sender] += 1
            shard.catch_up()

    def clear(self):
        sender = self.random.choice(SENDERS)
        self.accepted = {
            place: each for place, each in self.accepted.items() if place[0] != sender
        }
        for slave in 2 * list(self.slaves.values()):
            slave.machine.clear(sender)
            slave.go_on()
            deadline_ms = self.now_ms + HEALING_MS
            while not slave.machine.is_settled:
                require(self.now_ms < deadline_ms, "a clearing doesn't end")
                self.wait(5)
            slave.save()
        self.cleared |= {each.hash for each in self.signed.values() if each.sender == sender}
        if self.replicas > 1:
            self.lose_host()
            self.heal()

    # --- the master, and faults

    def publish(self, topology):
        self.topology = topology
        for slave in self.slaves.values():
            slave.later(self.random.choice([10, 10, 500]), slave.learn, topology)

    def rearrange(self):
        shard_id = self.random.randrange(self.topology.shard_count)
        group, luck = self.topology.groups[shard_id], self.random.random()
        if luck < 0.1 and self.topology.shard_count < 8:
            self.publish(self.topology.divided())
        elif luck < 0.5:
            self.promote(shard_id)
        else:
            self.move(shard_id, self.random.choice(group.replicas))

    def promote(self, shard_id):
        group = self.topology.groups[shard_id]
        if others := [
            each for each in group.replicas if each in self.slaves and each != group.leader
        ]:
            self.publish(self.topology.led(shard_id, self.random.choice(others)))

    def move(self, shard_id, source):
        replicas = self.topology.groups[shard_id].replicas
        taken = {self.hosts[each] for each in replicas if each != source}
        if free := [
            each for each in self.slaves if self.hosts[each] not in taken and each != source
        ]:
            self.publish(self.topology.moved(Move(shard_id, self.random.choice(free), source)))

    def lose_host(self):
        """The host is back before a failover, or after it, or stays away while its replicas are replaced."""
        host = self.hosts[self.random.choice(list(self.slaves))]
        self.lost |= {
            each: self.slaves.pop(each) for each in self.hosts if self.hosts[each] == host
        }
        self.connect()
        if self.random.random() < 0.6:
            self.wait(self.random.randrange(500))
            for shard_id, group in enumerate(self.topology.groups):
                if group.leader in self.lost:
                    self.promote(shard_id)
                for each in filter(self.lost.get, group.replicas):
                    self.move(shard_id, each)
            self.work(1_000)
            self.heal()
            self.wait(self.random.choice([0, 0, LIFETIME_MS]))
        if any(map(self.topology.held_by, self.lost)):
            self.revive()

    def revive(self):
        for name, former in self.lost.items():
            journal = former.journal if self.random.random() < 0.7 else ()
            self.slaves[name] = Slave(self, name, former.topology, journal)
        self.lost = {}
        self.publish(self.topology)
        self.connect()

    def heal(self):
        self.is_calm = True
        self.wait(HEALING_MS)
        self.is_calm = False
        require(all(map(self.shown, SENDERS)), "a pool stays incomplete")
        for each in self.promised():
            require(self.is_held_twice(each), "the second copy isn't made again")

    # --- checks

    def shown(self, sender):
        """The shard of a sender, if its present leader answers from its pool."""
        shard_id = shard_of(home_key(sender), self.topology.shard_count)
        group = self.topology.groups[shard_id]
        slave = self.slaves.get(group.leader)
        shard = slave and slave.machine.is_complete(shard_id) and slave.led[shard_id]
        return shard if shard and shard.term == group.term else None

    def promised(self):
        since_ms = self.now_ms - LIFETIME_MS
        return [each for each in self.accepted.values() if self.sent_ms[each.hash] > since_ms]

    def is_held_twice(self, transaction):
        hosts = {
            self.hosts[name]
            for name, slave in self.slaves.items()
            if any(stands_for(self.signed[each.raw], transaction) for each in slave.held())
        }
        return len(hosts) >= min(2, self.replicas)

    def accept(self, transaction):
        place = transaction.sender, transaction.nonce
        self.accepted_count += 1
        if transaction.nonce >= self.nonces[transaction.sender]:
            is_whole = (
                not self.lost and not self.is_calm
            )  # or the second host may just have been lost
            require(
                not is_whole or self.is_held_twice(transaction), "a hash is returned too early"
            )
            if stands_for(transaction, self.accepted.get(place, transaction)):
                self.accepted[place] = transaction

    def check_pools(self):
        shown = {sender: shard for sender in SENDERS if (shard := self.shown(sender))}
        for each in self.promised():
            if each.sender in shown:
                held = shown[each.sender].pool.with_nonce(each.sender, each.nonce)
                require(held is not None, "an accepted transaction is lost")
                require(
                    stands_for(held.transaction, each),
                    "an accepted transaction is lost to the one that it replaced",
                )
        for sender, shard in shown.items():
            nonce = shard.pool.pending_nonce(sender) or shard.nonces[sender]
            require(nonce >= self.nonces[sender], "a pending nonce goes back")
            for each in (each for each in shard.pool if each.transaction.sender == sender):
                require(each.nonce >= self.nonces[sender], "a mined transaction is back")
                require(each.hash not in self.cleared, "a cleared transaction is back")
                age_ms = self.now_ms - self.sent_ms[each.hash]
                require(age_ms < LIFETIME_MS + SLACK_MS, "an expired transaction is back")


def stands_for(one, other):
    """Whether a transaction is the other one, or has replaced it."""
    is_rival = (one.sender, one.nonce) == (other.sender, other.nonce)
    return is_rival and one.max_fee_per_gas >= other.max_fee_per_gas
