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
In return, the standby hears who else is there. If it leads next, it continues from that, and with the
leading master's time. It can also read what its own chain lacks.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, TypeVar

from cluster.bus.connection import Connection, Credentials
from cluster.bus.identity import Identity
from cluster.bus.links import SlaveLinks
from cluster.bus.masters import LeadingMaster
from cluster.bus.upkeep import tell_upkeep
from cluster.disk.faults import shortage
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.monitor import disk_monitor
from cluster.limits import REPORT_MS
from cluster.master.consensus.etcd_client import SLOWEST_ANSWER_S, Access, Etcd
from cluster.master.consensus.etcd_log import EtcdLog
from cluster.master.consensus.leadership import Leadership
from cluster.master.loss_watch import LossWatch
from cluster.master.upkeep import master_upkeep
from cluster.metrics.master_meter import MasterMeter
from cluster.runtime.driver import awake_or_asleep_ms, now_ms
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

Result = TypeVar("Result")

CLOSE_BEATS: Final = 10
"""Packets between two looks on the host of etcd's leader. If a fifth is lost, nine of ten looks then see that.
With the bus's own beats, only one of three would."""


class Standby:
    """One master's part in failover. Its database must have a root chain, if only genesis."""

    def __init__(
        self,
        identity: Identity,
        name: str,
        database: LevelDBStore,
        access: Access,
        meter: MasterMeter,
        transfer: LeaderTransfer | None = None,
        watch: LossWatch | None = None,
    ) -> None:
        """`transfer` and `watch` have what this master remembers of its earlier terms."""
        self._identity: Final = identity
        self._name: Final = name
        self._transfer: Final = transfer or LeaderTransfer(name)
        asking = identity.credentials(Role.GATEWAY, name)
        self._probe: Final = SlaveProbe(asking, database, watch or LossWatch())
        self._etcd: Final = Etcd(access.beginning_with(identity.config.master(name).host))
        self._log: Final = EtcdLog(self._etcd, identity.genesis.hash)
        is_first = identity.config.masters[0].name == name
        self._copy: Final = LogReplayer(
            identity.genesis, name, database, self._log, is_first=is_first
        )
        self._thread: Final = ThreadPoolExecutor(1, "standby")
        self.link: Final = StandbyLink(identity, name, lambda: self._copy.epoch, meter)
        self._last: Position | None = None
        """The end of the log when this master looked last."""
        self._folder: Final = identity.folder / name
        self._vacant_ms: int | None = None
        """When this master noticed that nobody leads; None while somebody does."""
        self.said = ""
        """Why this master doesn't lead, as it said last."""

    @property
    def access(self) -> Access:
        """How to reach etcd, with a member that answers first."""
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
                leadership = await self._look()
            except DiskFault:  # the database has to be opened again
                raise
            except Unavailable as error:
                self._say(str(error))
                await asyncio.sleep(STANDBY_POLL_MS / 1000)
            else:
                if leadership is not None:
                    return leadership

    async def _look(self) -> Leadership | None:
        state, step = await self._do(self._copy.follow)
        if isinstance(step, Wait):
            self._say(step.reason)
        elif isinstance(step, CopyChain):
            await self._copy_chain()
        elif state.leader:
            self._say(f"following {state.leader}")
            self._vacant_ms = None
            await self._compare_reach(state)
        elif fault := disk_monitor.state.fault:
            self._say(f"this master can't lead, because {fault}")
        elif not self._transfer.may_take_over(state.transferee):
            self._say("another master with a better network may lead")
        elif self._is_newly_vacant() and shortage(self._folder):
            self._say("another master with more room on its disk may lead")
        elif self._is_newly_vacant() and self._probe.has_own_loss():
            self._say("another master that loses fewer packets may lead")
        elif (leadership := await self._take_over()) is not None:
            return leadership
        is_quiet, self._last = state.last == self._last, state.last
        if not (is_quiet and await self._do(self._log.wait_for_change)):
            await asyncio.sleep(STANDBY_POLL_MS / 1000)
        return None

    async def _compare_reach(self, state: LogState) -> None:
        """Ask to lead if this master would do better. Raises Unavailable."""
        reach = self._probe.reach()
        asks = self._transfer.asks(now_ms(), reach, state.reach, state.transferee)
        if asks and not disk_monitor.hindrance(self._folder):
            log.info("%s asks to lead: its network is better than %s's", self._name, state.leader)
            me = Transferee(self._name, reach)
            await self._do(lambda: self._log.ask_to_lead(me, state.transferee))

    def _is_newly_vacant(self) -> bool:
        """Whether others may still take over, now that nobody leads."""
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
            if await self._do(lambda: self._may_lead(leadership)):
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
        self._say("copying the root chain from the leading master")
        while await self._do(partial(self._copy.take, await self.link.read_chain())):
            pass

    async def _do(self, work: Callable[[], Result]) -> Result:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    def _say(self, message: str) -> None:
        if message != self.said:
            self.said = message
            log.info("%s", message)


class StandbyLink:
    """The link of one standby; a `MasterHandler`."""

    def __init__(
        self, identity: Identity, name: str, head: Callable[[], int], meter: MasterMeter
    ) -> None:
        """`head` is the number of the last root block here."""
        self.heard = NOBODY
        """What the leading master said last about everybody."""
        self.time_offset: int | None = None
        """The leading master's time minus `awake_or_asleep_ms`, if it has told that."""
        self._asked_ms: int | None = None
        """When the first report without an answer was sent."""
        self._masters: Final = identity.masters(without=name)
        self._credentials: Final = identity.credentials(Role.MASTER, name)
        self._folder: Final = identity.folder / name
        self._head: Final = head
        self._meter: Final = meter
        self._master: Connection | None = None

    async def run(self) -> None:
        """Report to whichever master leads, until the task is cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(LeadingMaster(self).follow(self._masters, self._credentials))
            while True:
                await asyncio.sleep(REPORT_MS / 1000)
                self._report()

    async def read_chain(self) -> RootChain:
        """The next part of the root chain that is missing here. Raises Unavailable."""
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
            self.heard = message
            asked_ms, self._asked_ms, here_ms = self._asked_ms, None, awake_or_asleep_ms()
            # An answer that has waited, perhaps for this process, tells a time that is past.
            if asked_ms is not None and here_ms - asked_ms <= REPORT_MS:
                self.time_offset = message.time_ms - here_ms if message.time_ms else None

    def lost(self, master: Connection) -> None:
        self._master = self._asked_ms = None

    # --- within

    def _report(self) -> None:
        if self._master is not None:
            self._asked_ms = self._asked_ms or awake_or_asleep_ms()
            self._master.notify(StandbyReport(self._head()))
            tell_upkeep(self._master, master_upkeep(self._folder))


# A standby's connections to all slaves. They carry nothing, and only show which slaves it would reach as leader.


class SlaveProbe:
    """The connections are made at the first question. For each, the database must have a complete root chain."""

    def __init__(self, credentials: Credentials, database: Store, watch: LossWatch) -> None:
        self._links: Final = SlaveLinks(credentials, loss=watch.loss)
        self._watch: Final = watch
        self._chain: Final = RootStore(database)
        self._topology: Topology | None = None
        self._read_ms = 0
        self._looking: asyncio.Task[None] | None = None

    def reach(self) -> Reach:
        """The present reach."""
        topology = self._follow()
        names = (each.name for each in topology.slaves)
        connected = set(filter(self._links.is_connected, names))
        return reach_of(topology, connected, self._watch.lossy())

    def has_own_loss(self) -> bool:
        """Whether this host loses packets."""
        self._follow()
        return self._watch.has_own_loss()

    def close(self) -> None:
        """Close all connections."""
        if self._looking is not None:
            self._looking.cancel()
        self._links.close()

    def _follow(self) -> Topology:
        if self._topology is None or now_ms() >= self._read_ms + REPORT_MS:
            self._topology, self._read_ms = self._chain.topology(), now_ms()
            self._links.follow(self._topology)
            self._watch.topology = self._topology
        if self._looking is None:
            self._looking = asyncio.get_running_loop().create_task(self._keep_looking())
        return self._topology

    async def _keep_looking(self) -> None:
        """This has a task of its own, because a standby waits for etcd just when packets are lost."""
        while True:
            if self._watch.has_etcd_leader:
                for _ in range(CLOSE_BEATS):
                    self._links.beat()
                    await asyncio.sleep(REPORT_MS / CLOSE_BEATS / 1000)
            else:
                await asyncio.sleep(REPORT_MS / 1000)
            self._links.look_for_losses()
