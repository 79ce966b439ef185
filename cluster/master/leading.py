"""The leading master: runs the epochs, keeps the root chain and the directory, and tells the gateways of commits.

There may be several masters, of which one leads; the others are standbys (cluster/master/standby.py). Only the
leading one listens for other processes. A single master always leads.

Slaves connect to it and take part in the epoch protocol. Gateways get root blocks, and answers to their queries. The
master executes no transactions and holds no accounts, so it has little to do and restarts quickly.

A slave that knows the secret but isn't in the topology has to wait until it is added. Meanwhile it receives the
topology, and its messages are ignored. Only a few such slaves may wait at a time.
"""

import asyncio
import logging
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

from msgspec.structs import replace

from cluster.bus.connection import Connection, Credentials
from cluster.bus.identity import Identity
from cluster.disk.monitor import disk_monitor
from cluster.limits import DISK_CHECK_MS, REPORT_MS
from cluster.master.addresses import SlaveAddresses
from cluster.master.autopilot import MasterAutopilot
from cluster.master.backup_supervisor import BackupSupervisor
from cluster.master.consensus.etcd_log import Deposed
from cluster.master.contract_filter_cache import ContractFilterCache
from cluster.master.copy_stamp import copied_term
from cluster.master.health import HealthMonitor
from cluster.master.moves import MasterMoves
from cluster.master.root_reads import read_root
from cluster.master.rule_orders import RuleOrders
from cluster.master.shard_failover import ShardFailover
from cluster.master.splits import MasterSplits
from cluster.master.timekeeping import Timekeeping
from cluster.master.upkeep import master_upkeep
from cluster.metrics.catalogue import Metric
from cluster.metrics.master_meter import MasterMeter
from cluster.network.polling import SourcePoller
from cluster.network.signing import Signing, network_settings
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.signed import rules_after
from quarkparsec.errors import Corrupt, InvalidInput, Rejected, Unavailable
from quarkparsec.jsonrpc.gateway.resubmission import Clearings
from quarkparsec.network.urls import may_have_secret
from quarkparsec.primitives.store import Store
from quarkparsec.root.directory import Directory
from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.leader_transfer import Reach, reach_of
from quarkparsec.root.load.advice import report_load
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.members.attester import MaySign
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.states import (
    DiskSpaceRead,
    EpochCommitted,
    Excluded,
    Held,
    Joined,
    LinkDown,
    LinkUp,
    Rearranged,
    Refuted,
    Starting,
)
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire.copies import ReadRootHashes
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.epoch import FromMaster, FromShard, HeadAdvanced, Preview, Work
from quarkparsec.wire.health import (
    Measurements,
    ReadMeasurements,
    SlaveReport,
    StandbyReport,
    Upkeep,
)
from quarkparsec.wire.load import ReadLoad
from quarkparsec.wire.members import BeginAttesting, MemberQuery, ShareLandmarkSignatures
from quarkparsec.wire.moves import MoveReport
from quarkparsec.wire.network import (
    HandOverTo,
    NetworkOrder,
    PauseFollowing,
    ProducerOrder,
    ShowSuccession,
    SigningQuery,
)
from quarkparsec.wire.operations import (
    AutopilotOrder,
    ChangeRules,
    Cleared,
    ClearPools,
    ClockOrder,
    MoveShard,
    Operation,
    RemoveSlave,
    Reshard,
)
from quarkparsec.wire.queries import Nothing
from quarkparsec.wire.root_queries import (
    Follow,
    Hurry,
    Leading,
    Lease,
    ReadContractFilter,
    ReadLease,
    ReadRootBlock,
    ReadRootChain,
    RootCommitted,
    TopologyChanged,
    TroubleChanged,
)
from quarkparsec.wire.session import Peer, Role

UNKNOWN_SLAVES_MAX: Final = 16
"""The most slaves that may be connected without being in the topology. Operators add one at a time."""

CLOCK_READ_MS: Final = 500
"""How often the master reads the wall clock. After a suspension, block timestamps follow within their resolution."""

log = logging.getLogger("master")

_Order = Operation | Reshard | ChangeRules | NetworkOrder | ClockOrder | ClearPools

_FOREVER_MS: Final = 2**31
"""The lease time that a single master reports. It leads for as long as it runs."""


class Master:
    """The root machine in its process, with the connections of slaves and gateways. It is the bus's `PeerHandler`."""

    def __init__(
        self,
        identity: Identity,
        credentials: Credentials,
        store: Store,
        meter: MasterMeter,
        left_ms: Callable[[], int] = lambda: _FOREVER_MS,
        health: HealthMonitor | None = None,
    ) -> None:
        """`credentials` are those of the master's port. `store` must have a root chain. `left_ms` returns how long
        this master's lease lasts. A single master passes neither that nor `health`."""
        name, config = credentials.me.name, identity.config
        self._folder: Final = identity.folder / name
        self._genesis: Final = identity.genesis
        self._store: Final = store
        self._meter: Final = meter
        self._left_ms: Final = left_ms
        self._has_standbys: Final = len(config.masters) > 1
        self._health: Final = health or HealthMonitor(identity.present_config, name)
        self._has_term: Final = asyncio.Event()
        """Set once the term is durable, so that no other master can have the same one."""
        self._chain: Final = RootStore(store)
        self._directory: Final = Directory(self._store, identity.genesis)
        self._filter: Final = ContractFilterCache(self._directory)
        self._slaves: Final[dict[str, Connection]] = {}
        self._unknown_slaves: Final[dict[str, Connection]] = {}
        """Slaves that are connected but not added, at most UNKNOWN_SLAVES_MAX."""
        self._clearings: Final = Clearings()
        self._gateways: Final[set[Connection]] = set()
        self._next_tick: asyncio.TimerHandle | None = None
        self._trouble = ""
        """Why no new work is accepted; "" if it is."""
        self._thread: Final = ThreadPoolExecutor(1, "root")
        machine = RootMachine(
            identity.genesis, store, config.retention, network_settings(identity)
        )
        driver = self._driver_of(machine)
        self.machine: Final = machine
        self.driver: Final = driver
        as_client = identity.credentials(Role.GATEWAY, name)  # these only query slaves
        self._rule_orders: Final = RuleOrders(identity, credentials, machine, driver)
        self._signing: Final = Signing(identity, machine, driver, store, self._rule_orders)
        self._time: Final = Timekeeping(machine, driver, self._publish_trouble)
        self._poller: Final = SourcePoller(
            identity, machine, driver, store, self._signing, self._notify_gateways
        )
        self.moves: Final = MasterMoves(
            machine, driver, as_client, self._send_to_slave, self._lacking_room
        )
        self._splits: Final = MasterSplits(machine, driver, self.moves, self._slaves)
        self._autopilot: Final = MasterAutopilot(
            identity, machine, driver, self.moves, self._splits, self._health, left_ms
        )
        before = self._health.latest
        self.backup: Final = BackupSupervisor(identity, name, machine, self._chain, before)
        self._addresses: Final = SlaveAddresses(machine, driver, as_client)
        self._eligibility: Final = Eligibility(REPORT_MS)
        self._failover: Final = ShardFailover(
            machine, driver, self.moves, self._slaves, self._eligibility, self._health
        )

    @property
    def reach(self) -> Reach:
        """How well this master reaches the slaves, by which it is compared with standbys."""
        return reach_of(self._topology, self._slaves.keys(), self._eligibility.lossy)

    def start(self, time_offset: int | None = None) -> None:
        """Bring the directory up to the root chain's head, then start the machine.

        `time_offset`: the time of the master that led before, minus `boot_time_ms`.
        """
        self._time.inherited = time_offset
        self._hide_secrets(self.machine.role.sources)
        for block in self._directory.missing(self._chain):
            self._store.write(self._directory.take(block), sync=False)
        self._meter.begin_term()
        self.driver.start()
        if (copied := copied_term(self._store)) is not None:
            machine, hold = self.machine, self.machine.role.attester.hold_keys_of_copy
            self.driver.run(lambda: machine.request(now_ms(), hold, copied, machine.term))
        self._tick()

    async def pause(self, reason: str) -> None:
        """Tell the gateways why the chain has stopped, before this master is closed."""
        if self._next_tick is not None:
            self._next_tick.cancel()
        self._trouble = reason
        self._publish_trouble()
        # closing drops messages that are still to be sent
        await asyncio.sleep(DISK_CHECK_MS / 1000)

    def close(self) -> None:
        """Stop, and close every connection. The store isn't used any more."""
        if self._next_tick is not None:
            self._next_tick.cancel()
        for peer in (*self._slaves.values(), *self._unknown_slaves.values(), *self._gateways):
            peer.close()
        self._autopilot.close()
        self.moves.close()
        self._addresses.close()
        self._filter.close()
        self._failover.close()
        self._health.close()
        self._poller.close()
        self._signing.close()
        self.driver.stop()
        self._thread.shutdown(wait=True, cancel_futures=True)

    # --- what the bus calls

    async def opened(self, connection: Connection) -> None:
        await self._has_term.wait()
        self._rule_orders.opened(connection)
        connection.notify(Leading(self.machine.term))
        peer = connection.peer
        if peer.role is Role.SLAVE:
            self._register_slave(peer.name, connection)

    def notice(self, connection: Connection, message: Message) -> None:
        peer = connection.peer
        if peer.role is Role.MASTER and isinstance(message, StandbyReport):
            time_ms = self.machine.clock.trusted_ms(now_ms())
            self._health.record_report(connection, message, self.machine.head.number, time_ms)
            self._publish_return(peer.name)
            return
        if isinstance(message, Upkeep):
            self._handle_upkeep(peer.name, message)
            return
        if peer.role is Role.GATEWAY and isinstance(message, Hurry):
            if self._left_ms():
                self.driver.step(message)
            return
        if (
            not isinstance(message, FromShard | MoveReport | SlaveReport)
            or peer.role is not Role.SLAVE
        ):
            raise InvalidInput(f"{peer.name} may not send {type(message).__name__}")
        if self._topology.slave(peer.name) is None or not self._left_ms():
            return  # not added yet, or just removed; or another master may lead
        if isinstance(message, SlaveReport):
            self._handle_slave_report(connection, message)
        elif isinstance(message, MoveReport):
            self.moves.handle_report(peer.name, message)
        elif self._topology.is_led_by(message.shard_id, peer.name):
            self.driver.step(message)  # otherwise the shard has just moved away

    async def handle(self, connection: Connection, message: Message) -> Message:
        self._check_may_request(connection.peer, message)
        if not self._left_ms():
            raise Unavailable("this master doesn't lead any more")
        if isinstance(message, _Order):
            return await self._handle_order(message)
        if isinstance(message, MemberQuery | ShareLandmarkSignatures):
            return self._poller.answer(message)
        if isinstance(message, SigningQuery):
            return await self._signing.answer(message)
        return await self._answer(connection, message)

    async def _answer(self, connection: Connection, message: Message) -> Message:
        """Answer a query from the master's own state. Raises InvalidInput for any other message."""
        match message:
            case ShowSuccession():
                await self._poller.receive_signer_change(message.packed)
                return Nothing()
            case ReadLease():
                return Lease(self._left_ms(), len(self._gateways))
            case ReadContractFilter():
                return self._filter.answer()
            case ReadMeasurements():
                return await self._measure(connection)
            case ReadLoad():
                minute, away = self.machine.minute, self.machine.shards.away
                spreads = not self.machine.spreader.why_forbidden(self.machine.head)
                rules = rules_after(self._genesis, self.machine.head)
                return report_load(minute, now_ms(), self._topology, rules, away, spreads=spreads)
            case Follow():
                self._health.record_report(connection, message, self.machine.head.number)
                self._publish_return(connection.peer.name)
                self._subscribe_gateway(connection)
                return Nothing()
        return read_root(self._store, self._chain, self._directory, message)

    async def _handle_order(self, message: _Order) -> Message:
        """Carry out an operator's order. Raises Rejected."""
        if isinstance(message, ClockOrder):
            return self._time.obey(message)
        if isinstance(message, ClearPools):
            self._notify_gateways(self._clearings.note(now_ms(), message.sender))
            return Cleared()
        if isinstance(message, HandOverTo):
            self._hide_secrets([message.url])
        if isinstance(message, BeginAttesting):
            address, status = Recipient(message.address), self._poller.fresh_status()
            self._poller.attesting.begin(address, status, message.accepted)
            self._poller.tick()
            return Nothing()
        if isinstance(message, PauseFollowing):
            return await self._poller.pause(message.is_paused)
        if isinstance(message, ProducerOrder):
            done = await self._signing.obey(message, self._poller.fresh_status)
            self._poller.tick()
            return done
        if isinstance(message, ChangeRules):
            self._signing.tick()
            return await self._rule_orders.change(message)
        return await self._rearrange(message)

    async def _rearrange(self, message: Operation | Reshard) -> Message:
        if isinstance(message, Reshard | MoveShard | RemoveSlave):
            await self._autopilot.give_way(message)
        if isinstance(message, Reshard):
            return await self._splits.split(message.shard_count)
        if isinstance(message, AutopilotOrder):
            await self._autopilot.change(message)
            self._publish_health()
        return await self.moves.handle(message)

    def _lacking_room(self, shard_id: ShardId) -> set[str]:
        return self._autopilot.lacking_room(self._topology, shard_id)

    def _hide_secrets(self, urls: Iterable[str]) -> None:
        """Make the master's folder private if one of `urls` may hold a secret, because the database stores them."""
        if any(map(may_have_secret, urls)):
            self._folder.chmod(0o700)

    def closed(self, connection: Connection) -> None:
        self._gateways.discard(connection)
        self._health.lose(connection)
        self._rule_orders.closed(connection)
        name = connection.peer.name
        if self._unknown_slaves.get(name) is connection:
            del self._unknown_slaves[name]
        if self._slaves.get(name) is connection:
            del self._slaves[name]
            self._eligibility.lose(name)
            self._addresses.handle_disconnect(name)
            self._log_disconnect(name)
            self.moves.slave_down(name)
            for shard_id in self._topology.shards_of(name):
                self.driver.step(LinkDown(shard_id))

    # --- within

    def _driver_of(self, machine: RootMachine) -> Driver:
        return Driver(
            "the root chain",
            machine,
            self._store,
            self._thread,
            send=self._to_shard,
            announce=self._announced,
            stepped=self._stepped,
        )

    def _handle_upkeep(self, name: str, upkeep: Upkeep) -> None:
        if upkeep.gateway_use is not None:
            minute = self.machine.minute
            minute.gateways.record_use(
                now_ms(), name, upkeep.gateway_use, minute.cores.sample.busiest
            )
        # The use differs each second, and every change of the health is sent to all gateways.
        self._health.record_maintenance_report(name, replace(upkeep, gateway_use=None))

    def _handle_slave_report(self, connection: Connection, report: SlaveReport) -> None:
        name, me, eligibility = connection.peer.name, self._folder.name, self._eligibility
        is_lossy = self._health.is_lossy(connection)
        lossy = {*report.condition.lossy, *([me] if is_lossy else [])}
        eligibility.record_report(now_ms(), name, report.condition, is_lossy=me in lossy)
        self._health.record_report(connection, report, self.machine.head.number)
        self._health.record_links(name, eligibility.unreachable(name), tuple(sorted(lossy)))
        self._publish_return(name)
        self._autopilot.record_report(name, report)
        if report.address is not None:
            self._addresses.handle_report(name, *report.address, report.zone)
        if report.cores is not None:
            self.machine.minute.cores.record_use(name, report.cores, self._topology)
        self.machine.spreader.walked.note(now_ms(), report.walked)

    def _tick(self) -> None:
        """Check the clock, the disk and the other processes, tick all components, and schedule the next check.

        If the disk fills up or fails while this master leads, it steps down. If none takes over, one
        with a full disk leads again (see cluster/master/standby.py), and accepts no new work.
        """
        self._time.tick()
        if not self._folder.exists():
            self.driver.fail(Corrupt(f"{self._folder} was moved or deleted"))
            return
        reason, is_first_tick = disk_monitor.hindrance(self._folder), self._next_tick is None
        if reason and not self._trouble and self._has_standbys and not is_first_tick:
            self.driver.fail(Deposed(reason))
            return
        self._set_disk_error(reason)
        self._rule_orders.tick()
        self._signing.tick()
        self._poller.tick()
        backup = self.backup.status()
        self._health.record_maintenance_report(
            self._folder.name,
            master_upkeep(self._folder, backup, has_backup_setting=backup is not None),
        )
        self._health.avoid(self._topology, self._eligibility.lossy)
        self._publish_health()
        self._autopilot.tick(self._health.latest, self._eligibility)
        loop = asyncio.get_running_loop()
        self._next_tick = loop.call_later(CLOCK_READ_MS / 1000, self._tick)

    def _publish_health(self) -> None:
        if self._health.tick(self._topology, self._autopilot.view):
            self._notify_gateways(self._health.latest)

    def _publish_return(self, name: str) -> None:
        """Publish at once that the process `name` is back, or `status` would call it unreachable."""
        if self._health.shows_as_away(name):
            self._publish_health()

    def _set_disk_error(self, reason: str) -> None:
        """Stop or resume accepting new work. `reason` is what is wrong with the disk, or "" if nothing is."""
        if reason == self._trouble:
            return
        self._trouble = reason
        if reason:
            log.warning("%s; free some space or repair the disk, and the chain resumes", reason)
        else:
            log.info("the disk is usable again, and the chain resumes")
        self.driver.step(DiskSpaceRead(has_room=not reason))
        self._publish_trouble()

    def _publish_trouble(self) -> None:
        self._notify_gateways(self._trouble_message())

    def _trouble_message(self) -> TroubleChanged:
        away = {shard.shard_id: shard.absence for shard in self.machine.shards if not shard.joined}
        return TroubleChanged(self._trouble, away, self._time.warning)

    @property
    def _topology(self) -> Topology:
        return self.machine.topology

    def _check_may_request(self, peer: Peer, message: Message) -> None:
        """Raise Rejected for a query that a slave or another master may not send.

        A slave that hasn't been added may send none.
        """
        if (peer.role is Role.MASTER) != isinstance(message, ReadRootChain):
            raise Rejected(f"{peer.name} may not ask for {type(message).__name__}")
        if peer.role is not Role.SLAVE:
            return
        if self._topology.slave(peer.name) is None:
            raise Rejected(f"{peer.name} is not part of this cluster")
        if not isinstance(message, ReadRootBlock | ReadRootHashes):
            raise Rejected(f"{peer.name} may not ask for {type(message).__name__}")

    def _register_slave(self, name: str, connection: Connection) -> None:
        """Send a newly connected slave the topology, and start its shards. Raises Rejected."""
        if self._topology.slave(name) is None:
            self._keep_unknown_slave(name, connection)
            return
        connection.notify(_topology_message(self._topology))
        before, self._slaves[name] = self._slaves.get(name), connection
        if before is not None:  # if its slave still runs, it has to reconnect
            before.close()
        # Its last connection may not have been seen to end.
        self._addresses.handle_disconnect(name)
        self._meter.disconnects.setdefault(name, 0)
        log.info("%s connected", name)
        self.moves.slave_up(name)
        for shard_id in self._topology.shards_of(name):
            self.driver.step(LinkUp(shard_id))

    def _keep_unknown_slave(self, name: str, connection: Connection) -> None:
        """Keep the connection of an unknown slave until it is added. Raises Rejected."""
        before = self._unknown_slaves.pop(name, None)
        if before is not None:
            before.close()
        if len(self._unknown_slaves) >= UNKNOWN_SLAVES_MAX:
            raise Rejected(
                f"{name} is not part of this cluster, and too many others are waiting to be added"
            )
        self._unknown_slaves[name] = connection
        connection.notify(_topology_message(self._topology))
        log.info("%s is connected, but not added yet; admin_addSlave adds it", name)

    def _log_disconnect(self, name: str) -> None:
        if self.driver.failed.done():  # it is this master that leaves
            return
        self._meter.disconnects[name] += 1
        led = list(self._topology.shards_of(name))
        effect = f", so shards {led} wait for it or for a failover" if led else ""
        log.warning(
            "%s disconnected%s; unless it reconnects, read its log and restart it", name, effect
        )

    def _log_exclusion(self, effect: Excluded) -> None:
        slave = self._topology.holder(effect.shard_id)
        is_unexpected = slave in self._slaves and not self.machine.shards[effect.shard_id].is_held
        log.log(
            logging.WARNING if is_unexpected else logging.INFO,
            "shard %d is excluded from new epochs: %s; unless it rejoins, read the log of %s",
            effect.shard_id,
            effect.reason,
            slave,
        )

    def _to_shard(self, message: FromMaster) -> None:
        holder = self._topology.holder(message.shard_id)
        if isinstance(message, Preview):  # the small orders of the same step leave first
            asyncio.get_running_loop().call_soon(self._send_to_slave, holder, message)
        else:
            self._send_to_slave(holder, message)

    def _send_to_slave(self, name: str, message: Message) -> None:
        connection = self._slaves.get(name)
        if connection is not None:
            connection.notify(message)

    def _announced(self, effect: Any) -> None:
        if isinstance(effect, Excluded):
            self._log_exclusion(effect)
            self._publish_trouble()
        elif isinstance(effect, Joined):
            log.info("shard %d takes part in new epochs", effect.shard_id)
            self._publish_trouble()
        elif isinstance(effect, EpochCommitted):
            self._store.write(self._directory.take(effect.block), sync=False)
            self._filter.take(effect.block)
            block, first_kept = effect.block.encode(), self._chain.first_kept()
            pace = self.machine.pace
            self._notify_gateways(RootCommitted(block, first_kept, pace.backlog_ms, pace.lingers))
            self._splits.committed(effect.block)
            self._autopilot.committed(effect.block)
            self._rule_orders.committed(effect.block)
            self._poller.committed()
        elif isinstance(effect, HeadAdvanced):
            for slave in self._slaves.values():
                slave.notify(effect)
        elif isinstance(effect, Refuted):
            self._poller.refuted(effect)
        elif isinstance(effect, MaySign | Equivocated):
            self._poller.attesting.announced(effect)
        elif isinstance(effect, Rearranged | Held):
            if isinstance(effect, Rearranged):
                self._publish_topology(effect.topology)
            self.moves.follow(effect)

    def _notify_gateways(self, message: Message) -> None:
        for gateway in self._gateways:
            gateway.notify(message)

    def _publish_topology(self, topology: Topology) -> None:
        """Send a new topology. Slaves may have been added or removed."""
        for peer in (*self._slaves.values(), *self._gateways):
            peer.notify(_topology_message(topology))
        for name in [name for name in self._slaves if topology.slave(name) is None]:
            self._unknown_slaves[name] = self._slaves.pop(name)
            self._eligibility.lose(name)
            self.moves.slave_down(name)
        for name in [name for name in self._unknown_slaves if topology.slave(name) is not None]:
            self._register_slave(name, self._unknown_slaves.pop(name))

    def _subscribe_gateway(self, connection: Connection) -> None:
        """Send a gateway the present state, and subscribe it to all changes."""
        for cleared in self._clearings.missed(now_ms()):  # before anything that makes it resubmit
            connection.notify(cleared)
        connection.notify(_topology_message(self._topology))
        connection.notify(self._poller.status)
        connection.notify(RootCommitted(self.machine.head.encode(), self._chain.first_kept()))
        connection.notify(self._trouble_message())
        connection.notify(self._health.latest)
        self._gateways.add(connection)

    async def _measure(self, asker: Connection) -> Measurements:
        busy = sum(shard.joined and shard.work is Work.READY for shard in self.machine.shards)
        own = [Metric.SHARDS_WITH_WORK.at(busy), *self._time.measure(), *self._meter.measure()]
        return Measurements(own + await self._health.measure_others(asker))

    def _is_applied(self) -> bool:
        return self.machine.shards.are_caught_up(self.machine.head.number)

    def _stepped(self) -> None:
        self._meter.follow(time.monotonic(), self.machine.state, self._is_applied)
        if not self._has_term.is_set() and not isinstance(self.machine.state, Starting):
            self._has_term.set()
            log.info("%s leads in term %d", self._folder.name, self.machine.term)


def _topology_message(topology: Topology) -> TopologyChanged:
    return TopologyChanged(topology.encode())
