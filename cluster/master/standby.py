"""Master failover: a standby keeps its database complete, and takes over when no master leads.

It applies the entries of the root log as they come, and keeps the directory up to date, so that it can lead within a
fraction of a second. If it lacks more than etcd keeps, it copies the root chain from the leading master. What it may
do at each moment is decided by `quarkparsec/root/failover/master_failover.py`, and done by
`quarkparsec/root/log_replayer.py`.

A master whose disk is nearly full would have to refuse new work. So it waits for a while before it takes over, and
another one may be faster. So does one whose host loses packets: if etcd's leader is there, too, it would always be
the fastest. A master whose disk hangs or refuses writes never takes over.

A standby also stays connected to all slaves. If it reaches more of them than the leading master, it asks to lead
(`quarkparsec/root/failover/leader_transfer.py`).

A standby's link to the leading master shows that it is there, and how much of the chain it has.
In return, the standby receives the status of all processes. If it leads next, it continues from that, and with the
leading master's time. It can also read what its own chain lacks.
"""

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final

from cluster.bus.connection import Connection, Credentials
from cluster.bus.identity import Identity
from cluster.bus.links import SlaveLinks
from cluster.bus.maintenance_report import send_maintenance_report
from cluster.bus.masters import LeadingMaster
from cluster.disk.faults import shortage
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.monitor import disk_monitor
from cluster.limits import REPORT_MS
from cluster.master.consensus.etcd_client import SLOWEST_ANSWER_S, Access, Etcd
from cluster.master.consensus.etcd_log import EtcdLog
from cluster.master.consensus.leadership import Leadership
from cluster.master.loss_monitor import PacketLossMonitor
from cluster.master.upkeep import master_upkeep
from cluster.master.used_place import UsedPlace
from cluster.metrics.master_meter import MasterMeter
from cluster.runtime.driver import boot_time_ms, now_ms
from quarkparsec.errors import DiskFault, InvalidInput, Rejected, Unavailable, answer_of
from quarkparsec.primitives.store import Store
from quarkparsec.root.failover.leader_transfer import LeaderTransfer, Reach, Transferee, reach_of
from quarkparsec.root.failover.master_failover import CopyChain, LogState, Wait
from quarkparsec.root.health import NOBODY
from quarkparsec.root.log_replayer import LogReplayer
from quarkparsec.root.root_log import Position
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import (
    ClusterHealth,
    Measurements,
    ReadMeasurements,
    StandbyReport,
)
from quarkparsec.wire.root_queries import ReadRootChain, RootChain
from quarkparsec.wire.session import Role

STANDBY_POLL_MS: Final = 100
"""How often a master that doesn't lead looks for new entries while there are some."""

GIVE_WAY_MS: Final = 3_000
"""How long a master with a full disk or a lossy host lets others take over, once nobody leads. They need a second."""

log = logging.getLogger("standby")


HEARTBEATS_PER_SAMPLE: Final = 10
"""The heartbeats per sample of packet loss on the host of etcd's leader. If a fifth of all packets is lost, nine of
ten samples then show it. With only the bus's own heartbeats, one of three would.
"""


class Standby:
    """A master that doesn't lead: it follows the root log until it takes over. Its database needs at least block
    0."""

    def __init__(
        self,
        identity: Identity,
        name: str,
        database: LevelDBStore,
        access: Access,
        meter: MasterMeter,
        transfer: LeaderTransfer | None = None,
        watch: PacketLossMonitor | None = None,
    ) -> None:
        """`transfer` and `watch` carry this master's state from its earlier terms."""
        self._identity: Final = identity
        self._name: Final = name
        self._transfer: Final = transfer or LeaderTransfer(name)
        client_credentials = identity.credentials(Role.GATEWAY, name)
        self._probe: Final = SlaveProbe(client_credentials, database, watch or PacketLossMonitor())
        self._etcd: Final = Etcd(access.beginning_with(identity.config.master(name).host))
        self._log: Final = EtcdLog(self._etcd, identity.genesis.hash)
        is_first = identity.config.masters[0].name == name
        self._copy: Final = LogReplayer(
            identity.genesis, name, database, self._log, is_first=is_first
        )
        self._thread: Final = ThreadPoolExecutor(1, "standby")
        self.link: Final = StandbyLink(identity, name, lambda: self._copy.epoch, meter)
        self._last: Position | None = None
        """The end of the log at the last poll."""
        self._folder: Final = identity.folder / name
        self._vacant_ms: int | None = None
        """When this master noticed that nobody leads; None while somebody does."""
        self.status = ""
        """Why this master doesn't lead, as it was last logged."""

    @property
    def access(self) -> Access:
        """How to reach etcd, starting with a member that is known to answer."""
        return self._etcd.access

    def close(self) -> None:
        """Stop. The database can be closed afterwards."""
        self._thread.shutdown(wait=True, cancel_futures=True)
        self._etcd.close()

    async def until_leading(self) -> Leadership:
        """Follow the log until this master leads. Raises DiskFault, and Corrupt if an operator must decide."""
        reporting = asyncio.create_task(self.link.run())
        try:
            return await self._follow_until_leading()
        finally:
            reporting.cancel()
            self._probe.close()

    # --- within

    async def _follow_until_leading(self) -> Leadership:
        while True:
            try:
                leadership = await self._poll()
            except DiskFault:  # the database has to be opened again
                raise
            except Unavailable as error:
                self._log_status(str(error))
                await asyncio.sleep(STANDBY_POLL_MS / 1000)
            else:
                if leadership is not None:
                    return leadership

    async def _poll(self) -> Leadership | None:
        """Apply new entries of the log, and take over if possible. Otherwise wait for a change, and return None."""
        state, step = await self._in_thread(self._copy.follow)
        if isinstance(step, Wait):
            self._log_status(step.reason)
        elif isinstance(step, CopyChain):
            await self._copy_chain()
        elif state.leader:
            self._log_status(f"following {state.leader}")
            self._vacant_ms = None
            await self._compare_reach(state)
        elif fault := disk_monitor.state.fault:
            self._log_status(f"this master can't lead, because {fault}")
        elif not self._transfer.may_take_over(state.transferee):
            self._log_status("another master with a better network may lead")
        elif self._is_newly_vacant() and shortage(self._folder):
            self._log_status("another master with more free disk space may lead")
        elif self._is_newly_vacant() and self._probe.has_own_loss():
            self._log_status("another master that loses fewer packets may lead")
        elif (leadership := await self._take_over()) is not None:
            return leadership
        is_quiet, self._last = state.last == self._last, state.last
        if not (is_quiet and await self._in_thread(self._log.wait_for_change)):
            await asyncio.sleep(STANDBY_POLL_MS / 1000)
        return None

    async def _compare_reach(self, state: LogState) -> None:
        """Request the leadership if this master reaches the slaves better than the leader. Raises Unavailable."""
        reach = self._probe.reach()
        asks = self._transfer.asks(now_ms(), reach, state.reach, state.transferee)
        if asks and not disk_monitor.hindrance(self._folder):
            log.info("%s asks to lead: its network is better than %s's", self._name, state.leader)
            me = Transferee(self._name, reach)
            await self._in_thread(lambda: self._log.ask_to_lead(me, state.transferee))

    def _is_newly_vacant(self) -> bool:
        """Return whether the leadership has been vacant for less than `GIVE_WAY_MS`. The first call starts that
        timer.
        """
        self._vacant_ms = now_ms() if self._vacant_ms is None else self._vacant_ms
        return now_ms() < self._vacant_ms + GIVE_WAY_MS

    async def _take_over(self) -> Leadership | None:
        """Become the leading master, unless another one is faster, or has written more meanwhile."""
        leadership = await Leadership.win(self.access, self._log.leader_key, self._name)
        if leadership is None:
            return None
        if leadership.is_long:  # reads were quick only while nobody wrote
            self._etcd.expect(SLOWEST_ANSWER_S)
        may_lead = False
        try:
            if await self._in_thread(lambda: self._may_lead(leadership)):
                await leadership.renew()  # or the term's first write would only have what is left
                may_lead = True
        finally:
            if not may_lead:
                await leadership.resign()
        return leadership if may_lead else None

    def _may_lead(self, leadership: Leadership) -> bool:
        return self._copy.may_lead(partial(self._log.begin, leadership.claim))

    async def _copy_chain(self) -> None:
        """Copy what is missing from the leading master. Raises Unavailable, Corrupt."""
        self._log_status("copying the root chain from the leading master")
        while await self._in_thread(partial(self._copy.take, await self.link.read_chain())):
            pass

    async def _in_thread[Result](self, work: Callable[[], Result]) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    def _log_status(self, message: str) -> None:
        if message != self.status:
            self.status = message
            log.info("%s", message)


class StandbyLink:
    """A standby's connection to the leading master, over which it reports and copies the chain; a `MasterHandler`."""

    def __init__(
        self, identity: Identity, name: str, head: Callable[[], int], meter: MasterMeter
    ) -> None:
        """`head` returns the number of this master's last root block."""
        self.last_health = NOBODY
        """The last status of the cluster that the leading master has sent."""
        self.time_offset: int | None = None
        """The leading master's time minus `boot_time_ms`; None if it hasn't sent its time."""
        self._reported_ms: int | None = None
        """When the first report without an answer was sent."""
        self._masters: Final = identity.masters(without=name)
        self._credentials: Final = identity.credentials(Role.MASTER, name)
        self._folder: Final = identity.folder / name
        self._has_backup_setting: Final = bool(identity.config.backup)
        self._place: Final = UsedPlace(identity)
        self._head: Final = head
        self._meter: Final = meter
        self._master: Connection | None = None

    async def run(self) -> None:
        """Report to whichever master leads, until the task is cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(LeadingMaster(self).follow(self._masters, self._credentials))
            if self._has_backup_setting:
                tasks.create_task(self._note_used_place())
            while True:
                await asyncio.sleep(REPORT_MS / 1000)
                self._report()

    async def read_chain(self) -> RootChain:
        """Fetch the next part of the root chain from the leading master. Raises Unavailable."""
        if self._master is None:
            raise Unavailable("a part of the root chain is missing here, and no master leads")
        try:
            answer = await self._master.request(ReadRootChain(self._head()))
        except Rejected as refusal:
            raise Unavailable(f"the root chain can't be copied: {refusal}") from refusal
        return answer_of("the leading master", answer, RootChain, Unavailable)

    # --- what the bus calls

    def met(self, master: Connection) -> None:
        self._master = master
        self._report()

    async def handle(self, connection: Connection, message: Message) -> Message:
        if isinstance(message, ReadMeasurements):
            return Measurements(list(self._meter.measure()))
        raise InvalidInput(f"a standby doesn't answer {type(message).__name__}")

    def notice(self, connection: Connection, message: Message) -> None:
        if isinstance(message, ClusterHealth):
            self.last_health = message
            reported_ms, self._reported_ms, here_ms = self._reported_ms, None, boot_time_ms()
            # A delayed answer, as after a pause of this process, has a stale time.
            if reported_ms is not None and here_ms - reported_ms <= REPORT_MS:
                self.time_offset = message.time_ms - here_ms if message.time_ms else None

    def lost(self, master: Connection) -> None:
        self._master = self._reported_ms = None

    # --- within

    async def _note_used_place(self) -> None:
        """Note on this host, too, that the backup has begun, once the leading master says so."""
        while not self._place.is_reported_in(self.last_health):  # noqa: ASYNC110 - as often as reports come
            await asyncio.sleep(REPORT_MS / 1000)
        await asyncio.to_thread(self._place.note)

    def _report(self) -> None:
        if self._master is not None:
            self._reported_ms = self._reported_ms or boot_time_ms()
            self._master.notify(StandbyReport(self._head()))
            upkeep = master_upkeep(self._folder, has_backup_setting=self._has_backup_setting)
            send_maintenance_report(self._master, upkeep)


class SlaveProbe:
    """A standby's connections to all slaves. They carry no messages, and only show which slaves it would reach.

    They are opened on first use. Each method needs a complete root chain in the database.
    """

    def __init__(
        self, credentials: Credentials, database: Store, watch: PacketLossMonitor
    ) -> None:
        self._links: Final = SlaveLinks(credentials, loss=watch.loss)
        self._loss_monitor: Final = watch
        self._chain: Final = RootStore(database)
        self._topology: Topology | None = None
        self._read_ms = 0
        self._sampling: asyncio.Task[None] | None = None

    def reach(self) -> Reach:
        """Return how well this master reaches the slaves now."""
        topology = self._follow()
        names = (slave.name for slave in topology.slaves)
        connected = set(filter(self._links.is_connected, names))
        return reach_of(topology, connected, self._loss_monitor.lossy())

    def has_own_loss(self) -> bool:
        """Return whether the packet loss is due to this host."""
        self._follow()
        return self._loss_monitor.has_own_loss()

    def close(self) -> None:
        """Close all connections."""
        if self._sampling is not None:
            self._sampling.cancel()
        self._links.close()

    def _follow(self) -> Topology:
        if self._topology is None or now_ms() >= self._read_ms + REPORT_MS:
            self._topology, self._read_ms = self._chain.topology(), now_ms()
            self._links.follow(self._topology)
            self._loss_monitor.topology = self._topology
        if self._sampling is None:
            self._sampling = asyncio.get_running_loop().create_task(self._keep_sampling())
        return self._topology

    async def _keep_sampling(self) -> None:
        """Sample the links' packet loss for ever. This is a separate task, because lost packets make a standby wait
        for etcd.
        """
        while True:
            if self._loss_monitor.has_etcd_leader:
                for _ in range(HEARTBEATS_PER_SAMPLE):
                    self._links.beat()
                    await asyncio.sleep(REPORT_MS / HEARTBEATS_PER_SAMPLE / 1000)
            else:
                await asyncio.sleep(REPORT_MS / 1000)
            self._links.detect_lossy_links()
