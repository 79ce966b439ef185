"""A network from one seed in which the owner deposes producers that may still be running, or come back.

A produces. B and C follow it, and each other, and may be behind. The owner appoints B, and in every other run then C,
which may not have heard of B. Meanwhile processes crash and links break. Once the faults have ended, an operator
rewinds each cluster that has lost blocks. The faults pause for an heir that can't be appointed while they last.

- The tenure that a cluster has stored never falls.
- A healthy cluster has the blocks of the highest appointment that it has stored.
- A cluster commits no block that contradicts an appointment which it has stored.
- A deposed producer hears of it from those that have followed it.
- In the end, the last appointed producer alone produces, and all have its blocks and its state.
- Then a new cluster could get those blocks from any of them.
"""

import re
from contextlib import suppress
from dataclasses import replace as with_fields

from msgspec.structs import replace

from quarkparsec.chain.signed import is_appointed
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.maintenance.audit.rewinding import Rewind
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.root.signers.authority import Appointment
from quarkparsec.root.signers.tenures import Tenures
from quarkparsec.root.states import LinkUp
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.tables import ACCOUNT, CODE, STORAGE
from tests.serializability.violation import require
from tests.simulation.clusters.cluster import Cluster, NetworkSimulation
from tests.simulation.clusters.forger import Script, honest, honest_block
from tests.simulation.clusters.node import key_of
from tests.simulation.faults import Faults

HEARTBEAT_MS = 500
CHECK_MS = 100
PATIENCE_MS = 30_000
"""How long the owner tries to appoint an heir amid faults."""


class Appointments(NetworkSimulation):
    """One run."""

    has_liar = False

    def __init__(self, seed, *, lags=True):
        """`lags`: whether B and C may be behind at the start."""
        super().__init__(
            replace(honest().genesis, heartbeat_ms=HEARTBEAT_MS, confirmations=12, archive=True),
            seed,
        )
        self._heirs = ["B", "C"] if seed % 2 else ["B"]
        self._made = {}
        """The first block of each appointment."""
        self._stored = {}
        """By cluster, the highest appointment that would survive a power cut."""
        blocks = list(map(honest_block, range(1, len(honest().checker.roots))))
        self.clusters, goals = {}, {}
        for name in "ABC":
            goals[name] = blocks[
                : len(blocks) if name == "A" or not lags else self.random.randint(1, len(blocks))
            ]
            Script(self, f"the past of {name}", goals[name])
            self.clusters[name] = Cluster(self, name, [f"the past of {name}"])
        self.run(
            lambda: all(self.clusters[name].has_applied(goals[name][-1].root) for name in goals)
        )

    def play(self):
        """Returns how many clusters had lost blocks."""
        first = self.clusters["A"].master
        self._resume()
        self._connect("C", "AB")
        if self.random.random() < 0.3:
            self._connect("B", "AC")
        self.faults = Faults(loss=0.05, repetition=0.1, delay_ms_max=50, power_cut=0.5)
        self.faults = with_fields(
            self.faults, partition=self.random.choice((0, 0.02, 0.2)), crash=0.002
        )
        self._check()
        for heir in self._heirs:
            self.run_for(self.random.randint(100, 3_000))
            if first.machine is not None and self.random.random() < 0.5:
                self._restart("A", self.random.randint(1, 6_000))
            self._appoint(heir)
        self.run_for(self.random.randint(100, 8_000))
        self._end_faults()
        return self._recover()

    def _end_faults(self):
        self.faults = Faults()
        for each in (self, *self.clusters.values()):
            each.network.heal()

    # --- scripts, which need no lag

    def a_follower_goes_on_with_the_deposed_producer(self):
        """Only when C has blocks of A that are lost, it hears of B's appointment. Then it has to tell A."""
        self._depose_unnoticed(sources="A")
        self._connect("C", "AB")
        assert self._recover() == 2

    def a_follower_knows_of_the_heir_but_reaches_only_the_deposed_producer(self):
        """B tells its source C of the appointment, but C gets no block from it."""
        self._connect("B", "C")
        self._depose_unnoticed(sources=["the past of C"])
        disk = self.clusters["C"].master.disk
        self.run(lambda: Tenures(self.genesis, disk.safe).highest.appointment.number)
        self._connect("C", "A")
        assert self._recover() == 1

    def a_follower_cannot_import_the_appointment(self):
        """C gets B's first block while its shards are away. It has to tell A all the same."""
        self._depose_unnoticed(sources=["the past of C"])
        for shard in self.clusters["C"].shards.values():
            shard.crash(power_cut=False)
        self._connect("C", "BA")
        self.run_for(10_000)
        assert self.nodes["C"].chain.head_number() < max(self._made).block
        require(self.nodes["A"].machine.role.follows, "nobody tells the deposed producer")
        for shard_id, shard in self.clusters["C"].shards.items():
            shard.start()
            self.clusters["C"].master.step(LinkUp(shard_id))
        assert self._recover() == 1

    def an_heir_lacks_the_signature_of_its_last_block(self):
        """C ends within a range of A's lost blocks, whose rest nobody will send. It is appointed after B."""
        for name, last in (("B", 2), ("C", 3)):  # the past has come in ranges of two blocks
            del self.nodes[f"the past of {name}"].blocks[2:]
            self._rewind(name, last)
        self._depose_unnoticed(sources="B")
        assert "`quarkparsec rewind 2`" in self._ask_to_appoint("C")
        self._appoint("C")
        self._connect("C", "AB")
        self._recover()
        assert self._winner == "C"

    def a_follower_is_rewound_into_a_range(self):
        """B has the past up to block 3, and its signature. C's range with that block ends with a lost one."""
        del self.nodes["the past of B"].blocks[3:]
        self._rewind("B", 2)
        self.run(lambda: self.nodes["B"].chain.signature(3))
        self._depose_unnoticed(sources="B")
        assert self.nodes["C"].chain.signature(3) is None
        self._connect("A", "B")
        assert self._recover() == 2

    def the_deposed_producer_returns_when_the_heir_has_more_blocks(self):
        """Nobody follows A any more. It asks B for its next block, and gets one that doesn't fit."""
        self._depose_unnoticed(sources="B")
        first, heir = self.clusters["A"].master, self.nodes["B"]
        last = self.nodes["A"].machine.head.number
        first.crash(power_cut=False)
        self.run(lambda: heir.chain.head_number() > last + 1)
        self.nodes["A"].settings = self.nodes["A"].settings._replace(sources=("B",))
        first.start()
        assert self._recover() == 1

    def _depose_unnoticed(self, sources):
        """Appoint B, and let A go on. `sources`: those of C."""
        self._resume()
        self._connect("C", sources)
        self._check()
        self._appoint("B")
        self.run_for(6 * HEARTBEAT_MS)

    # --- operators

    def _resume(self):
        self.clusters["A"].master.do(lambda it: it.request(self.now_ms, it.role.resume, it.head))
        # Its past has come in a burst, after which empty blocks wait.
        past = self.nodes["A"].chain.head_number()
        self.run(lambda: self.nodes["A"].chain.head_number() > past)

    def _connect(self, name, sources):
        node = self.nodes[name]
        node.settings = node.settings._replace(sources=tuple(sources))
        self._restart(name, 1)

    def _restart(self, name, after_ms):
        master = self.clusters[name].master
        if master.machine is not None:
            master.crash(power_cut=True)
            self.watch(self.now_ms + after_ms, master.start)

    def _appoint(self, name):
        count, end_ms = len(self._made), self.now_ms + PATIENCE_MS

        def is_done():
            self._ask_to_appoint(name)
            return len(self._made) > count

        self.run(lambda: is_done() or self.now_ms >= end_ms)
        if len(self._made) > count:
            return
        # Faults may keep its master from its shards for any time, and then it never ends its import.
        faults, end_ms = self.faults, self.now_ms + 10_000
        self._end_faults()
        self.run(lambda: is_done() or self.now_ms >= end_ms)
        if len(self._made) == count:
            refusal = self._ask_to_appoint(name)
            advice = re.search(r"`quarkparsec rewind (\d+)`", refusal)
            require(advice, f"an heir can't be appointed: {refusal}")
            require(self.nodes[name].status.lost_from, "an heir must drop blocks that aren't lost")
            self._rewind(name, int(advice[1]))
            self.run(is_done)
        self.faults = faults

    def _ask_to_appoint(self, name):
        """Returns the refusal, or ""."""

        def appoint(machine):
            role = machine.role
            if role.follows:
                text = role.appointment(machine.head)
                signature = sign_hash(hash_message(text.encode()), key_of("owner"))
                return machine.request(self.now_ms, role.appoint, machine.head, signature)
            return []

        try:
            self.clusters[name].master.do(appoint)
        except Rejected as refusal:
            return str(refusal)
        return ""

    @property
    def _winner(self):
        producer = max(self._made).producer
        return next(name for name in "ABC" if producer in self.nodes[name].settings.keys)

    def _recover(self):
        best, rewound = max(self._made), 0
        others = [name for name in self.clusters if name != self._winner]
        self.run_for(10_000)
        require(
            all(each == best for each in self._stored.values()),
            "nobody tells the deposed producer",
        )
        for name in others:
            self._connect(name, [self._winner])
        self.run_for(10_000)
        winner = self.nodes[self._winner]
        for name in others:
            ours, head = self.nodes[name].chain, self.nodes[name].chain.head_number()
            common = max(
                each
                for each in range(head + 1)
                if ours.hash_of(each) == winner.chain.hash_of(each)
            )
            if common < head:
                require(self.nodes[name].status.trouble, "a cluster with lost blocks is healthy")
                self._rewind(name, common)
                rewound += 1
        goal = winner.chain.head()
        self.run(
            lambda: all(
                each.node.chain.hash_of(goal.number) == goal.hash
                for each in self.clusters.values()
            )
        )
        self.run_for(1_000)
        for name in others:
            require(self.nodes[name].machine.role.follows, "there are two producers")
            self._compare(self.clusters[name], self.clusters[self._winner], goal.number)
            self._check_passes_on(self.nodes[name], goal.number)
        return rewound

    def _rewind(self, name, number):
        cluster = self.clusters[name]
        processes = [cluster.master, *cluster.shards.values()]
        for each in processes:
            each.crash(power_cut=True)
        shards = {shard_id: each.disk for shard_id, each in cluster.shards.items()}
        rewind = Rewind(self.genesis, cluster.master.disk, shards, cluster.node.settings, number)
        rewind.complete_commits()
        rewind.write()
        for each in processes:
            each.start()
        for shard_id in shards:
            cluster.master.step(LinkUp(shard_id))

    # --- checkers

    def shown(self, node, block):
        if is_appointed(block):
            appointment = Appointment.of(block)
            self._made.setdefault(appointment, block)
            self._stored[node.name] = max(self._stored[node.name], appointment)
        seen = self._stored.get(node.name, Appointment())
        if seen in self._made:
            require(
                self._has(node, seen) or block.number < seen.block,
                "a block of a lower tenure is committed",
            )

    def _has(self, node, appointment):
        block = self._made[appointment]
        return node.chain.hash_of(block.number) == block.hash

    def _check(self):
        self.watch(self.now_ms + CHECK_MS, self._check)
        for name, cluster in self.clusters.items():
            node = cluster.node
            tenures = Tenures(self.genesis, cluster.master.disk.safe)
            own, stored = tenures.own.appointment, tenures.highest.appointment
            if own.number:  # a master may crash before it announces a block
                self._made.setdefault(own, node.chain.require(own.block))
            require(stored >= self._stored.get(name, stored), "a stored tenure falls")
            self._stored[name] = stored
            if node.machine is None:
                continue
            status, known = node.status, node.machine.role.tenures.highest.appointment
            if not (status.follows and (status.trouble or status.is_syncing)) and stored.number:
                is_writing = Appointment.of(node.machine.last_block) == known
                require(
                    is_writing or node.machine.role.appointed or self._has(node, known),
                    "a healthy cluster shows a lower tenure",
                )

    def _check_passes_on(self, node, last):
        def passes_on():
            chain, first = (
                SignedChain(self.genesis, node.cluster.master.disk, node.machine.role),
                1,
            )
            with suppress(Unavailable):
                while first <= last and (blocks := chain.roots(first, RANGE_BLOCKS_MAX).blocks):
                    first += len(blocks)
            return first > last

        end_ms = self.now_ms + 10_000
        self.run(lambda: passes_on() or self.now_ms >= end_ms)
        require(passes_on(), "a follower can't pass on its blocks")

    def _compare(self, ours, theirs, last):
        for shard_id, process in ours.shards.items():
            disks = process.disk, theirs.shards[shard_id].disk
            for epoch in range(last + 1):
                found = [
                    (BlockStore(each).block(epoch), BlockStore(each).receipts(epoch))
                    for each in disks
                ]
                require(found[0] == found[1], f"a follower has another block {epoch}")
            for table in (ACCOUNT, STORAGE, CODE):
                rows = [list(each.scan(table, prefix_stop(table))) for each in disks]
                require(rows[0] == rows[1], "a follower has other rows")
