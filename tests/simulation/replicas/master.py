"""One of the masters: a standby, or the leading one with the root machine. It stands in for `cluster/master/`.

The copy of the chain, the log, the lease, its transfer and the promotions are the real ones.
"""

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from cluster.limits import COPIED_BLOCKS_BYTES_MAX, LEASE_RENEWAL_MS, REPORT_MS
from cluster.master.consensus.etcd_log import STANDBY_WAIT_MS, Deposed, EtcdLog, LogStore
from cluster.master.consensus.leadership import LeaderLease
from cluster.master.standby import STANDBY_POLL_MS
from quarkparsec.errors import DiskFault, Unavailable
from quarkparsec.limits import RESPONSE_TIMEOUT_MS
from quarkparsec.primitives.effects import Persist, Persisted, WakeAt
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.leader_transfer import LeaderTransfer, Transferee, reach_of
from quarkparsec.root.failover.master_failover import CopyChain, LogState, Wait
from quarkparsec.root.failover.promotions import (
    AskReplica,
    Event,
    FailoverTick,
    Promotions,
    ReplicaAnswered,
    ReplicaPromoted,
    RootStepped,
)
from quarkparsec.root.log_replayer import LogReplayer, chain_after
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import LinkDown, LinkUp, Starting
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from tests.simulation.disk import Disk
from tests.simulation.replicas.etcd import Link
from tests.simulation.replicas.host import Activity, BusyProcess

if TYPE_CHECKING:
    from tests.simulation.replicas.slave import Slave
    from tests.simulation.replicas.world import ReplicatedWorld


class Master(BusyProcess):
    """One master."""

    _world: ReplicatedWorld

    def __init__(self, world: ReplicatedWorld, name: str, disk: Disk, link: Link) -> None:
        super().__init__(world, name, disk, lambda _: None)
        self.slaves: Final[dict[str, Slave]] = {}
        """The connected ones."""
        self.is_up = False
        self.eligibility = Eligibility(REPORT_MS)
        self._transfer = LeaderTransfer(name)
        self._link: Final = link
        self._log: Final = EtcdLog(link, world.genesis.hash)
        self._lease: LeaderLease | None = None
        self._store: LogStore | None = None
        """What the root machine writes to."""
        self._works: Final[deque[Callable[[], Any]]] = deque()
        """Writes that haven't begun."""

    @property
    def leads(self) -> bool:
        """Whether it takes part in the epochs, as far as it knows."""
        return self.machine is not None and not isinstance(self.machine.state, Starting)

    @property
    def has_lease(self) -> bool:
        """Whether no other master can lead."""
        return self._lease is not None and self._lease.left_ms() > 0

    def start(self) -> None:
        """Start as a standby."""
        self.end()
        self.is_up = True
        self.live(self._stand_by())

    def end(self) -> None:
        super().end()
        self.is_up = False
        self._works.clear()
        for slave in list(self.slaves.values()):
            slave.lose(self)
        self.slaves.clear()
        self.eligibility = Eligibility(REPORT_MS)
        self._lease = self._store = None

    # --- a standby

    def _stand_by(self) -> Activity:
        world = self._world
        copy = LogReplayer(
            world.genesis, self.name, self.disk, self._log, is_first=self is world.masters[0]
        )
        pause_ms, last = STANDBY_POLL_MS, None
        while True:
            yield world.random.randint(1, pause_ms)
            if self.volume.error or self.volume.hangs_until_ms > world.now_ms:
                continue
            try:
                state, step = copy.follow()
                pause_ms = STANDBY_WAIT_MS if state.last == last else STANDBY_POLL_MS
                last = state.last
                if isinstance(step, CopyChain):
                    self._copy_from(copy, state.leader)
                elif isinstance(step, Wait):
                    continue
                elif state.leader:
                    self._compare_reach(state)
                elif self._transfer.may_take_over(state.transferee):
                    yield world.random.randint(0, STANDBY_POLL_MS)
                    yield from self._take_over(copy)
            except Unavailable:
                continue

    def _compare_reach(self, state: LogState) -> None:
        reached = {name for name, each in self._world.slaves.items() if each.reaches(self.name)}
        reach = reach_of(RootStore(self.disk).topology(), reached)
        if self._transfer.asks(self._now_ms(), reach, state.reach, state.transferee):
            self._log.ask_to_lead(Transferee(self.name, reach), state.transferee)

    def _copy_from(self, copy: LogReplayer, leader: str) -> None:
        source = next((each for each in self._world.masters if each.name == leader), None)
        if source is None or not source.leads:
            return
        while copy.take(chain_after(source.disk.snapshot(), copy.epoch, COPIED_BLOCKS_BYTES_MAX)):
            pass

    def _take_over(self, copy: LogReplayer) -> Activity:
        """Lead, if this master still may once it owns the leader key."""
        lease = LeaderLease(self._link, self._log.leader_key, self.name, self._now_ms)
        if lease.win():
            yield self._world.random.randint(0, STANDBY_POLL_MS)
            if copy.may_lead(partial(self._log.begin, lease.claim)):
                self._lead(lease)
                return
        lease.revoke()

    def _now_ms(self) -> int:
        return self._world.now_ms

    # --- the leading master

    def _lead(self, lease: LeaderLease) -> None:
        world = self._world
        self._lease = lease
        self._store = LogStore(self.disk, self._log, lease.claim)
        machine = world.machines.root(world.genesis, self._store)
        world.master = self
        self._begin(machine, machine)
        self.live(self._keep_lease(lease, machine))
        self._promotions = Promotions(world.now_ms, machine, self.eligibility)
        self._promote(FailoverTick())

    def _keep_lease(self, lease: LeaderLease, machine: RootMachine) -> Activity:
        self._transfer.begin(self._now_ms())
        with suppress(Deposed):
            while True:
                yield min(LEASE_RENEWAL_MS, lease.left_ms())
                lease.renew()
                reach = reach_of(machine.topology, self.slaves.keys())
                shown = self._transfer.shown(self._now_ms(), machine.topology, reach)
                transferee = lease.show(shown)
                if transferee and self._transfer.yields_leadership(
                    self._now_ms(), shown, transferee
                ):
                    yield lease.left_ms()
                    break
        self._step_down()

    def _step_down(self) -> None:
        self._world.depositions += 1
        self.start()

    def beside(self, work: Callable[[], Any]) -> int:
        """As in all processes, but a paused master begins no writes."""
        world, life = self._world, self._life
        begin_ms = max(self._busy_until_ms, world.now_ms) + world.disk_delay_ms(self)
        end_ms = begin_ms + world.disk_delay_ms(self)

        def begin() -> None:
            if self.paused_until_ms > world.now_ms:
                self.at(self.paused_until_ms, begin)
                return
            result = self._works.popleft()()
            if self._life == life:
                self.at(max(end_ms, world.now_ms), self._feed, result)

        self._works.append(work)
        self.at(begin_ms, begin)
        return end_ms

    def _write(self, effect: Persist) -> Persisted:
        assert self._store is not None
        try:
            self.volume.check_writable()
            self._store.write(effect.batch, sync=effect.sync)
        except Deposed, DiskFault:
            self._step_down()
        return Persisted(effect.token)

    # --- slaves

    def meet(self, slave: Slave) -> None:
        """A slave has connected."""
        assert self.machine is not None
        self.slaves[slave.name] = slave
        self.tell(slave, self.machine.topology)
        for shard_id in self.machine.topology.shards_of(slave.name):
            self._world.step(self, LinkUp(shard_id))

    def lose(self, slave: Slave) -> None:
        """The connection to a slave broke."""
        if self.slaves.pop(slave.name, None) is None or self.machine is None:
            return
        self.eligibility.lose(slave.name)
        for shard_id in self.machine.topology.shards_of(slave.name):
            self._world.step(self, LinkDown(shard_id))

    def tell(self, slave: Slave, topology: Topology) -> None:
        """Send a topology. It may arrive late, and after a newer one."""
        world = self._world
        if not world.network.answers(self.name, slave.name):
            return
        late_ms = world.random.choice((1, 1, 300, 3_000)) if world.faults.late else 1
        arrives_ms = world.now_ms + world.random.randint(1, late_ms)
        world.at(arrives_ms, lambda: slave.learn(topology) if slave.master is self else None)

    def tell_all(self, topology: Topology) -> None:
        """Send all slaves a new topology."""
        for slave in self.slaves.values():
            self.tell(slave, topology)

    def hears(self, slave: Slave, shard_id: ShardId) -> bool:
        """Whether it takes a message of a shard on this slave."""
        return (
            self.machine is not None
            and self.has_lease
            and slave.name in self.slaves
            and shard_id in self.machine.topology.shards_of(slave.name)
        )

    # --- leaders of shards

    def _promote(self, event: Event) -> None:
        for effect in self._promotions.step(self._now_ms(), event):
            match effect:
                case RootStepped():
                    self._carry_out(effect.effects)
                case AskReplica():
                    self.live(self._ask(effect))
                case WakeAt():
                    self._timer = effect
                    self.at(effect.at_ms, self._look_around, effect)
                case ReplicaPromoted() if effect.instead_of:
                    self._world.promotions += 1

    def _look_around(self, timer: WakeAt) -> None:
        if self.paused_until_ms > self._now_ms():
            self.at(self.paused_until_ms, self._look_around, timer)
        elif timer is self._timer:
            self._promote(FailoverTick())

    def _ask(self, question: AskReplica) -> Activity:
        """A slave that is cut off lets the master wait, and so does a leader that is about to open."""
        world, slave, state = self._world, self.slaves.get(question.slave), None
        if slave is not None:
            if world.network.answers(self.name, slave.name) and not slave.opens(question.shard_id):
                state = slave.replica_state(question.shard_id)
                yield world.random.randint(0, world.faults.delay_ms_max)
            else:
                yield RESPONSE_TIMEOUT_MS
        self._promote(ReplicaAnswered(question, state))
