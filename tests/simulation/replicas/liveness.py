"""Liveness with broken links: a cluster under load loses some links for good, and a majority must go on.

Each host has a master, a slave, a gateway and wallets. A *majority* is more than half of the hosts, all of which
reach each other both ways, on the bus and for etcd. A host is *served* if each of its wallets gets receipts again
within RECOVERY_MS, and they then keep half of their rate.

With three hosts, every host of every majority must be served. With five, different majorities may have no host in
common that could lead, so more than half of the hosts must be. In the end the links work again, and all the other
promises are checked, also if there was no majority.
"""

from itertools import combinations, cycle, pairwise

from quarkparsec.types import home_key, shard_of
from tests.serializability.violation import require
from tests.simulation.contracts import words
from tests.simulation.faults import Faults
from tests.simulation.replicas.broken_links import BrokenEtcd, BrokenNetwork, works
from tests.simulation.replicas.world import ReplicatedWorld
from tests.simulation.scenery import WALLETS_PER_SHARD, ledger_of
from tests.simulation.traffic import CALL_GAS, Traffic
from tests.simulation.wallet import wallets

SHARDS = 4
RECOVERY_MS = 15_000
MEASURED_MS = 4_000
"""The time in which a rate is measured, before the links break and after the recovery."""
POLL_MS, RESEND_MS = 50, 1_000


def majorities(breaks):
    """The smallest majorities."""
    broken = breaks.bus | breaks.etcd
    return [
        {*hosts}
        for hosts in combinations(range(breaks.hosts), breaks.hosts // 2 + 1)
        if all(works(broken, *pair) for pair in combinations(hosts, 2))
    ]


class Payer:
    """A wallet at one host's gateway. It pays and calls other shards in turn, and waits for each receipt."""

    def __init__(self, world, host, wallet, sent):
        self.host, self.receipts_ms = host, []
        self._world, self._wallet, self._sent = world, wallet, sent
        self._home = shard_of(home_key(wallet.recipient), SHARDS)

    def begin(self):
        world, nonce = self._world, len(self._sent)
        if world.is_over:
            return
        self._other = (self._home + world.random.randint(1, SHARDS - 1)) % SHARDS
        if nonce % 2:
            signed = self._wallet.sign(nonce, ledger_of(self._other), 0, words(1, 1), CALL_GAS)
        else:
            signed = self._wallet.sign(nonce, wallets(SHARDS, 1)[self._other][0].recipient, 1)
        self._sent.append(signed)
        self._poll(send_ms=0)

    def _poll(self, send_ms):
        world, signed = self._world, self._sent[-1]
        if all(world.serves(self.host, each) for each in (self._home, self._other)):
            if signed.hash in world.checker.acknowledged:
                self.receipts_ms.append(world.now_ms)
                world.at(world.now_ms + world.random.randint(*world.thinking_ms), self.begin)
                return
            if world.now_ms >= send_ms:
                send_ms = world.now_ms + RESEND_MS
                gateway = world.clients.gateways[0]
                gateway.follow()
                gateway.send([signed])
        world.at(world.now_ms + POLL_MS, lambda: self._poll(send_ms))


class LivenessWorld(ReplicatedWorld):
    """One run."""

    network_class = BrokenNetwork
    small_limits = ()
    """The times that it checks are promised for the real limits."""
    min_epochs_ms = (50,)
    has_waits = False
    thinking_ms = (200, 600)
    """A wallet's pause between a receipt and its next transaction."""

    def __init__(self, breaks, seed):
        self.replicas, self._breaks, self.is_over = breaks.hosts, breaks, False
        everybody = [each for some in wallets(SHARDS, WALLETS_PER_SHARD).values() for each in some]
        sent = {each.recipient: [] for each in everybody}
        traffic = Traffic(SHARDS, sent, is_plain=False)
        super().__init__(seed, faults=Faults(), may_change_rules=False, traffic=traffic)
        self._etcd = BrokenEtcd(self, breaks.hosts)
        self._chosen = None
        self._payers = [
            Payer(self, host, each, sent[each.recipient])
            for host, each in zip(cycle(range(breaks.hosts)), everybody, strict=False)
        ]

    def has_etcd(self, master):
        return self._etcd.serves(master) and self._chosen in (None, master)

    def serves(self, host, shard_id):
        """Whether a host's gateway reaches a master that leads, and the leader of a shard."""
        gateway, master, leader = f"gateway-{host}", self.master, self.shards[shard_id]
        reached = all(self.network.answers(gateway, each) for each in (master.name, leader.host))
        return reached and master.has_lease and leader.leads

    def _run(self):
        self._settle()
        self._pass(MEASURED_MS + self.random.randint(0, 500))
        broke_ms = self.now_ms
        self.network.break_links(self._breaks.bus)
        self._etcd.break_links(self._breaks.etcd)
        self._pass(RECOVERY_MS + MEASURED_MS)
        self._check_service(broke_ms)
        self.is_over = True
        self.network.heal()
        self._etcd.heal()
        self._until(self._is_done, "the cluster doesn't recover once its links work")
        self._check_end()

    def _settle(self):
        """Start the cluster, with the chosen master in the lead and every slave leading a shard."""
        self._start()
        self._until(lambda: self.master.leads, "no master begins")
        self._chosen = self.masters[self._breaks.leader].name
        self._until(lambda: self.master.name == self._chosen, "the chosen master doesn't lead")
        self._chosen = None
        self._until(self._is_whole, "the shards don't join")
        for payer in self._payers:
            payer.begin()

    def _is_whole(self):
        machine = self.master.machine
        groups = machine.topology.groups
        return not machine.shards.away and all(it.leader == it.replicas[0] for it in groups)

    def _pass(self, duration_ms):
        end_ms = self.now_ms + duration_ms
        while self.now_ms < end_ms:
            self._next()

    def _until(self, condition, failure):
        end_ms = self.now_ms + self.liveness_ms
        while not condition():
            require(self.now_ms < end_ms, failure)
            self._pass(POLL_MS)

    def _check_service(self, broke_ms):
        hosts, found = range(self._breaks.hosts), majorities(self._breaks)
        faults = {host: self._fault_at(host, broke_ms) for host in hosts}
        if len(hosts) == 3:
            for host in set().union(*found):
                require(
                    not faults[host], f"host {host} of a majority isn't served: {faults[host]}"
                )
        elif found:
            served = [host for host in hosts if not faults[host]]
            require(2 * len(served) > len(hosts), f"no majority is served: {faults}")

    def _fault_at(self, host, broke_ms):
        """Why a host isn't served; "" if it is."""
        times = [
            [at - broke_ms for at in it.receipts_ms] for it in self._payers if it.host == host
        ]
        for each in times:
            # Some receipts still come before the broken links are noticed, so the longest wait counts.
            moments = [0, *(at for at in each if at > 0), self.now_ms - broke_ms]
            longest, ended = max((b - a, b) for a, b in pairwise(moments))
            if longest > MEASURED_MS and ended > RECOVERY_MS:
                return f"a wallet has no receipt for {longest} ms"
        before = sum(-MEASURED_MS < at <= 0 for each in times for at in each)
        after = sum(RECOVERY_MS < at <= RECOVERY_MS + MEASURED_MS for each in times for at in each)
        require(before >= 2 * len(times), "the wallets had too few receipts to compare with")
        return "" if 2 * after >= before else f"{after} receipts instead of {before}"
