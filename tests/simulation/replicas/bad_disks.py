"""Disks that hang, refuse writes or are slow, under the wallets of `liveness`.

The verdicts, the eligibility and the promotions are the real ones. A write to a hanging disk lands when the hang is
over, in a leader that still believes that it leads. In the end, all disks work, and every other promise is checked.
"""

from functools import partial
from itertools import pairwise
from typing import NamedTuple

from msgspec.structs import replace

from cluster.limits import DISK_CHECK_MS
from quarkparsec.root.failover.stalls import PROBE_MS, DiskHealthDetector
from quarkparsec.root.store import RootStore
from quarkparsec.wire.epoch import Down
from quarkparsec.wire.health import DiskState
from quarkparsec.wire.replication import StreamReport
from tests.serializability.violation import require
from tests.simulation.replicas.broken_links import Breaks, BrokenNetwork
from tests.simulation.replicas.liveness import LivenessWorld
from tests.simulation.replicas.master import Master
from tests.simulation.replicas.slave import Slave

PROMISED_MS = 30_000
SYNCS_OF_A_TASK = 4
"""Closing a database takes one sync, and opening it takes seven."""


class Trouble(NamedTuple):
    """What happens to the disks of some processes, and how the cluster must take it."""

    processes: str
    kind: str
    """The word "hang", "refuse" or "slow"."""
    failovers_max: int
    """How often any shard, or the root chain, may get another leader before the last fault is over."""
    lasts_ms: int = 35_000
    sync_ms: int = 0
    wait_ms_max: int = PROMISED_MS
    """The longest time that a wallet may be without a receipt."""
    times: int = 1
    pause_ms: int = 0
    """The time between two faults."""


class Monitored:
    """Stands in for `cluster/disk/monitor.py`, which outlives a master's terms."""

    disk_state = DiskState()

    def monitor_disk(self):
        self._watch = DiskHealthDetector(self.name, self._world.now_ms)
        self._world.at(self._world.now_ms + self._world.random.randrange(PROBE_MS), self._probe)
        self._judge()

    def _probe(self):
        began_ms = self._world.now_ms
        self._watch.begin_probe(began_ms)
        self._world.at(self.volume.done_ms(began_ms, syncs=1), partial(self._end_probe, began_ms))

    def _end_probe(self, began_ms):
        self._watch.end_probe(self._world.now_ms, self.volume.error)
        self._world.at(max(self._world.now_ms, began_ms + PROBE_MS), self._probe)

    def _judge(self):
        self.disk_state = self._watch.poll(self._world.now_ms)
        self._world.at(self._world.now_ms + DISK_CHECK_MS, self._judge)


class MonitoredSlave(Monitored, Slave):
    """Saves each topology first, as `cluster/slave/topology_gate.py` does."""

    unsaved = None
    held = ()

    def condition(self):
        return replace(super().condition(), disk=self.disk_state)

    def has_room(self):
        return not self.disk_state.fault

    def reaches(self, name):
        return super().reaches(name) and not (self.unsaved and self.disk_state.fault)

    def learn(self, topology):
        if self.unsaved:
            self.held += (partial(self.learn, topology),)
        elif topology != self.topology:
            self.unsaved = topology
            self.live(self._save())

    def _save(self):
        world = self._world
        saved_ms = self.volume.done_ms(world.now_ms, syncs=2)
        while world.now_ms < saved_ms or self.volume.error:
            if self.disk_state.fault and (lost := self.master):
                self.master, self.held = None, ()
                lost.lose(self)
            yield 100
        topology, held, self.unsaved, self.held = self.unsaved, self.held, None, ()
        super().learn(topology)
        for deliver in held:
            deliver()

    def obey(self, replica, order):
        if self.unsaved:
            self.held += (partial(self.obey, replica, order),)
        elif self.disk_state.fault:
            self._world.network.send(replica, Down(replica.shard_id, self.disk_state.fault))
        elif replica.leads:
            self._world.step(replica, order)


class MonitoredMaster(Monitored, Master):
    def _judge(self):
        super()._judge()
        if self.disk_state.fault and self.machine is not None:
            self._step_down()


class GatedNetwork(BrokenNetwork):
    def send(self, sender, message):
        if isinstance(message, StreamReport) and sender.slave.disk_state.fault:
            message = replace(message, is_writing=False)
        super().send(sender, message)

    def _event(self, sender, receiver, encoded):
        event = super()._event(sender, receiver, encoded)
        if event is None or not isinstance(sender, Master):
            return event
        return receiver.slave.obey(receiver, event)


class BadDiskWorld(LivenessWorld):
    """One run. master-0 leads at first."""

    network_class, slave_class, master_class = GatedNetwork, MonitoredSlave, MonitoredMaster
    thinking_ms = (1_000, 4_000)

    def __init__(self, trouble, seed):
        super().__init__(Breaks(3, 0, frozenset(), frozenset()), seed)
        self._trouble = trouble
        self._payers = self._payers[:: len(self._payers) // 4]  # one in each shard

    def task_ms(self, replica):
        done_ms = replica.volume.done_ms(self.now_ms, syncs=SYNCS_OF_A_TASK)
        return done_ms - self.now_ms + super().task_ms(replica)

    def _run(self):
        trouble = self._trouble
        self._settle()
        for process in self.processes:
            process.monitor_disk()
        self._pass(self.random.randint(2_000, 4_000))
        began_ms, terms = self.now_ms, self._terms()
        for _ in range(trouble.times):
            self._suffer(trouble)
            self._pass(trouble.pause_ms)
        failovers = max(now - then for now, then in zip(self._terms(), terms, strict=True))
        require(failovers <= trouble.failovers_max, f"a storm of failovers: {failovers}")
        for payer in self._payers:
            moments = [began_ms, *(at for at in payer.receipts_ms if at > began_ms), self.now_ms]
            waited_ms = max(later - earlier for earlier, later in pairwise(moments))
            require(
                waited_ms <= trouble.wait_ms_max, f"a wallet has no receipt for {waited_ms} ms"
            )
        self.is_over = True
        self._until(self._is_done, "the cluster doesn't recover once its disks work")
        self._check_end()

    def _suffer(self, trouble):
        names = trouble.processes.split()
        volumes = [process.volume for process in self.processes if process.name in names]
        for volume in volumes:
            volume.sync_ms, volume.slow_until_ms = trouble.sync_ms, self.now_ms + trouble.lasts_ms
            volume.error = "Read-only file system" if trouble.kind == "refuse" else ""
            volume.hangs_until_ms = self.now_ms + trouble.lasts_ms if trouble.kind == "hang" else 0
        self._pass(trouble.lasts_ms)
        for volume in volumes:
            volume.error = ""

    def _terms(self):
        chain = RootStore(self.agreed.safe)
        return [chain.term(), *(group.term for group in chain.topology().groups)]
