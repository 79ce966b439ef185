"""Three clusters from one seed: A produces, B follows A, and C follows both.

A is the usual world, with its clients, operators and checkers. In every other run, it hands over to B and gets the
chain back. Meanwhile it follows, so its checkers see B's blocks, too. Beside their promises:

- No two clusters ever show different blocks of one number, and nobody accuses an honest producer.
- No honest source's batch is refused.
- In the end, all have the same blocks, receipts and state.
"""

from contextlib import suppress
from random import Random

from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import rules_after
from quarkparsec.errors import Rejected
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.tables import ACCOUNT, STORAGE
from tests.serializability.violation import require
from tests.simulation.clusters.cluster import Cluster
from tests.simulation.clusters.node import Node, address_of
from tests.simulation.world import Machines, World


class NetworkWorld(World):
    """One run."""

    keys = address_of("A"), address_of("owner")
    has_liar = False
    has_lookups = False

    def __init__(self, seed, faults=None, traffic=None):
        self.nodes, self._hashes, self._latest = {}, {}, None
        self._last = None
        """The block that the others must reach. With a heartbeat, there is always a later one."""
        self._handovers = ["B", "A"] if seed % 2 else []
        """The producers that are still to come."""
        self._pause = Random(f"handovers {seed}")
        self.has_waits = not self._handovers
        super().__init__(seed, Machines(root=lambda _, disk: self.boot(disk)), faults, traffic)
        self.node = Node(self, self, "A")
        self.others = Cluster(self, "B", ["A"]), Cluster(self, "C", ["B", "A"])
        self.at(self.now_ms + self._pause.randint(1, 3_000), self._operate)

    def boot(self, disk):
        """The first producer's machine."""
        return self.node.boot(disk)

    @property
    def pools(self):
        """Clients reach the producer through any cluster."""
        return self._producer.cluster.shards

    @property
    def _head(self):
        chain = max(
            (node.chain for node in self.nodes.values()), key=lambda each: each.head_number()
        )
        if self._latest is None or self._latest.number != chain.head_number():
            self._latest = chain.head()
        return self._latest

    @property
    def _producer(self):
        named = rules_after(self.genesis, self._head).producer
        return next(node for name, node in self.nodes.items() if address_of(name) == named)

    def announced(self, process, effect):
        super().announced(process, effect)
        self.node.announced(effect)

    def shown(self, _, block):
        require(
            self._hashes.setdefault(block.number, block.hash) == block.hash,
            "two histories are shown",
        )

    def _operate(self):
        """Hand over when it is time, and resume if the new producer hasn't dared to take over."""
        self.at(self.now_ms + self._pause.randint(200, 3_000), self._operate)
        node, head = self._producer, self._head
        if self._handovers[:1] == [node.name]:
            del self._handovers[0]
        elif node.machine is not None:
            with suppress(Rejected):
                if node.machine.role.follows and node.machine.head == head:
                    node.cluster.master.do(
                        lambda it: it.request(self.now_ms, it.role.resume, head)
                    )
                elif self._handovers and node.machine.head == head:
                    node.cluster.master.do(self._hand_over)

    def _hand_over(self, machine):
        name = self._handovers[0]
        effects = machine.change_rules(self.now_ms, RuleChange(0, producer=address_of(name)))
        return effects + machine.request(self.now_ms, machine.role.expect_source, name)

    def _heal(self):
        super()._heal()
        for cluster in self.others:
            cluster.network.heal()

    def _is_done(self):
        if self._handovers or not super()._is_done():
            return False
        self._last = self._last or self.checker.roots[-1]
        return all(self._has_reached(cluster, self._last) for cluster in self.others)

    def _has_reached(self, cluster, block):
        machines = [process.machine for process in cluster.shards.values()]
        is_whole = len(machines) == block.shard_count and all(machines)
        return is_whole and all(
            each.dormancy.complete_until >= block.number for each in cluster.shards.values()
        )

    def _missing(self):
        heads = {
            name: (node.chain.head_number(), node.complaints[-1:])
            for name, node in self.nodes.items()
        }
        return f"{super()._missing()}, heads {heads}, handovers {self._handovers}"

    def _check_end(self):
        super()._check_end()
        for node in self.nodes.values():
            require(not node.complaints, f"an honest source is refused: {node.complaints[:1]}")
        for cluster in self.others:
            for shard_id, process in cluster.shards.items():
                self._compare(self.shards[shard_id], process)

    def _compare(self, ours, theirs):
        blocks = BlockStore(ours.disk), BlockStore(theirs.disk)
        for epoch in range(self._last.number + 1):
            found = [(each.block(epoch), each.receipts(epoch)) for each in blocks]
            require(found[0] == found[1], f"a follower has another block {epoch}")
        if ours.machine.shard_state.root == theirs.machine.shard_state.root:
            for table in (ACCOUNT, STORAGE)[: 1 if ours.machine.shard_state.has_garbage else 2]:
                rows = [list(each.disk.scan(table, prefix_stop(table))) for each in (ours, theirs)]
                require(
                    rows[0] == rows[1] or theirs.machine.shard_state.has_garbage,
                    "a follower has other rows",
                )
