"""A master's process. It takes turns as a standby (standby.py) and as the leading master (leading.py).

It outlives a disk that takes no writes, and also a damaged database if other masters have copies. A single master
always leads, and may have the first gateway in its process.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Final, NamedTuple

from cluster.backups.writer_link import delete_draft
from cluster.bus.connection import Listener, listen
from cluster.bus.identity import Identity
from cluster.bus.links import SlaveLinks
from cluster.configuration.genesis_file import is_large
from cluster.disk.durable import put_aside
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.monitor import disk_monitor
from cluster.disk.pruning import Pruning
from cluster.master.backup_supervisor import warn_at_stop
from cluster.master.consensus.etcd_client import Access, Etcd, etcd_access
from cluster.master.consensus.etcd_log import Deposed, EtcdLog, LogStore, prefix_of
from cluster.master.consensus.leadership import Leadership
from cluster.master.copy_stamp import CopyStamp
from cluster.master.existing_chain import until_database_may_be_made
from cluster.master.health import HealthMonitor
from cluster.master.leading import Master
from cluster.master.loss_monitor import PacketLossMonitor
from cluster.master.standby import Standby
from cluster.master.used_place import UsedPlace
from cluster.metrics.master_meter import MasterMeter
from cluster.runtime.driver import now_ms
from cluster.runtime.tasks import until_one_ends
from quarkparsec.errors import (
    Damaged,
    DiskFault,
    DiskFull,
    InvalidInput,
    QuarkparsecError,
    answer_of,
)
from quarkparsec.primitives.store import Store
from quarkparsec.root.failover.leader_transfer import LeaderTransfer
from quarkparsec.root.failover.master_failover import check_alone
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.health import NOBODY
from quarkparsec.root.retention import RootPruner
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology, first_topology
from quarkparsec.shard.blocks.genesis import first_root
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.copies import BuildFirstStates, FirstRoots
from quarkparsec.wire.session import Role

log = logging.getLogger("master")


SLAVE_WAIT_MS: Final = 20_000
"""How long the master waits in total for a slave to connect. The launcher starts both together."""

BUILDING_TIMEOUT_MS: Final = 3_600_000
"""How long a connected slave may take to build its genesis states: enough for the largest genesis file."""

_POLL_MS: Final = 50


class _Term(NamedTuple):
    """The state with which one of several masters starts a term as the leader."""

    leadership: Leadership
    transfer: LeaderTransfer
    health: HealthMonitor
    time_offset: int | None
    note_backup_lack: Callable[[str | None], None]
    """Receives what the continuous backup lacks when the term ends."""


async def run_master(identity: Identity, name: str, stop: asyncio.Event) -> None:
    """Run a master until `stop`, with the gateway that belongs into its process, if any.

    While the disk refuses writes, there is no master. That gateway keeps running, and says why.
    """
    begun = asyncio.Event()
    await until_one_ends(
        [stop.wait(), _serve(identity, begun), _run_masters(identity, name, begun)]
    )


async def _run_masters(identity: Identity, name: str, begun: asyncio.Event) -> None:
    """Run the master, and restart it after errors of the disk. Raises all other errors.

    After a failed write, it restarts when the disk works. If the database is damaged, but there are other
    masters, it restarts with an empty database, and copies the chain from them.
    """
    access = checked_etcd_access(identity, name)
    if not identity.config.backup:
        await asyncio.to_thread(UsedPlace(identity).forget)
    await until_database_may_be_made(identity, name)
    meter = MasterMeter(identity.folder / name)
    await asyncio.to_thread(delete_draft, identity.folder, name)
    while True:
        try:
            sharers = MemoryShare(1, identity.config.limits_in_force)
            with closing(LevelDBStore(identity.folder / name, sharers)) as database:
                is_new, config = not RootStore(database).is_begun(), identity.config
                roots = await first_roots(identity, name) if is_new else {}
                open_root_chain(
                    database, identity.genesis, config.places(), config.first_replicas, roots
                )
                stamp = CopyStamp(identity.folder / name, database)
                if access is None:
                    check_alone(database)
                    works = [_lead(identity, name, database, meter, begun)]
                else:
                    loss_monitor = PacketLossMonitor()
                    works = [
                        _alternate_roles(
                            identity, name, database, access, meter, begun, loss_monitor
                        ),
                        loss_monitor.run(access, identity.config.master(name).host),
                    ]
                await until_one_ends([*works, _prune(database), stamp.run()])
        except DiskFault as fault:
            log.error("%s", halt_message(fault, is_only_master=len(identity.config.masters) == 1))
            begun.set()
            await disk_monitor.until_usable(identity.folder / name)
        except Damaged as damage:
            if access is None:
                raise
            log.error("%s; the other masters have copies, but check this disk", damage)
            put_aside(identity.folder / name)


async def _prune(database: LevelDBStore) -> None:
    """Prune the root chain's database. Raises Corrupt.

    A full disk is ignored here. The master's next write notices it, and notifies the gateways.
    """
    with suppress(DiskFault):
        await Pruning(database, RootPruner(database)).run()
    await asyncio.Event().wait()


def checked_etcd_access(identity: Identity, name: str) -> Access | None:
    """Check the configuration of master `name`, and return how it reaches etcd; None without etcd. Raises
    InvalidInput.
    """
    config = identity.config
    config.master(name)
    if config.etcd is None and len(config.masters) > 1:
        raise InvalidInput("several masters need etcd, but the configuration names none")
    return etcd_access(identity)


def halt_message(fault: DiskFault, *, is_only_master: bool) -> str:
    """Return the message that says what `fault` has stopped, and when that resumes.

    Beside other masters, the chain doesn't wait for this one.
    """
    stopped = "the chain" if is_only_master else "this master"
    remedy = "there is enough free space" if isinstance(fault, DiskFull) else "the disk works"
    return f"{fault}; {stopped} resumes once {remedy}"


async def _alternate_roles(
    identity: Identity,
    name: str,
    database: LevelDBStore,
    access: Access,
    meter: MasterMeter,
    begun: asyncio.Event,
    loss_monitor: PacketLossMonitor,
) -> None:
    """Alternate for ever between being a standby and leading. Raises all errors but Deposed."""
    transfer, known, prefix = LeaderTransfer(name), NOBODY, prefix_of(identity.genesis.hash)
    lack: str | None = None

    def note_lack(found: str | None) -> None:
        nonlocal lack
        lack = found

    while True:
        with closing(
            Standby(identity, name, database, access, meter, transfer, loss_monitor)
        ) as standby:
            standby.link.last_health = known  # it may lead again before any other master does
            try:
                leadership = await standby.until_leading()
            except asyncio.CancelledError:
                # If no other master has led since, the other hosts were stopped first.
                if lack and standby.link.last_health is known:
                    warn_at_stop(lack, has_other_hosts=True)
                raise
        health = HealthMonitor(
            identity.present_config, name, access, standby.link.last_health, loss_monitor, prefix
        )
        etcd = Etcd(standby.access)
        store = LogStore(database, EtcdLog(etcd, identity.genesis.hash), leadership.claim)
        try:
            term = _Term(leadership, transfer, health, standby.link.time_offset, note_lack)
            await _lead(identity, name, store, meter, begun, term)
        except Deposed as deposed:
            log.warning(
                "%s doesn't lead any more: %s; if no other master takes over, check etcd",
                name,
                deposed,
            )
        finally:
            known = health.latest
            leadership.close()
            etcd.close()


async def _lead(
    identity: Identity,
    name: str,
    store: Store,
    meter: MasterMeter,
    begun: asyncio.Event,
    term: _Term | None = None,
) -> None:
    """Run a master until it fails or loses its leadership. Raises the error that stopped it."""
    config, credentials = identity.config.master(name), identity.credentials(Role.MASTER, name)
    if term is None:
        master = Master(identity, credentials, store, meter)
        ends = [master.driver.failed]
    else:
        leadership, transfer, health, *_ = term
        master = Master(identity, credentials, store, meter, leadership.promise_ms, health)
        keeping = leadership.keep(
            transfer, lambda: transfer.shown(now_ms(), master.machine.topology, master.reach)
        )
        ends = [master.driver.failed, asyncio.create_task(keeping)]
    bus: Listener | None = None
    try:
        bus = await listen(config.host, config.port, credentials, master)
        master.start(None if term is None else term.time_offset)
        begun.set()
        async with master.backup.running():
            done, _ = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        for end in done:
            end.result()
    except DiskFault as fault:
        if term is None:  # otherwise another master takes over
            await master.pause(halt_message(fault, is_only_master=True))
        raise
    finally:
        if bus is not None:
            bus.close()
        master.close()
        if term is not None:
            term.note_backup_lack(master.backup.left_undone)
        for end in ends:
            end.cancel()
        await asyncio.gather(*ends, return_exceptions=True)


async def _serve(identity: Identity, begun: asyncio.Event) -> None:
    """Run the gateway in this process, if there is one, once the master has started."""
    config = identity.gateway_in_master
    if config is None:
        await asyncio.Event().wait()
    else:
        from cluster.gateway.process import serve  # it would delay every other master's start

        await begun.wait()
        await serve(identity, config, asyncio.Event(), has_public=not config.own_process)


async def first_roots(identity: Identity, name: str) -> dict[ShardId, Hash32]:
    """Return the genesis state root of every shard, or an empty dict unless the genesis file is large.

    The slaves build their states in parallel (cluster/slave/first_state.py), and the master needs only the roots. It
    computes a root itself, without storing rows, if the shard's slave is unreachable or refuses. Raises InvalidInput.
    """
    genesis, config = identity.genesis, identity.config
    if genesis.migration is not None or not is_large(identity.folder / config.genesis):
        return {}
    topology = first_topology(config.places(), genesis.shard_count, config.first_replicas)
    credentials = identity.credentials(Role.MASTER, name)
    with closing(SlaveLinks(credentials, lambda _: BUILDING_TIMEOUT_MS)) as links:
        links.follow(topology)
        requests = (
            _request_roots(links, topology, slave) for slave in sorted(set(topology.holders))
        )
        roots = {
            shard: root for answer in await asyncio.gather(*requests) for shard, root in answer
        }
    missing = [
        shard_id for shard_id in map(ShardId, range(genesis.shard_count)) if shard_id not in roots
    ]
    part = genesis.for_shards(missing)
    return roots | {shard_id: first_root(part, shard_id) for shard_id in missing}


async def _request_roots(
    links: SlaveLinks, topology: Topology, slave: str
) -> list[tuple[ShardId, Hash32]]:
    """Request the genesis state roots of the shards of `slave`. Returns an empty list if it is unreachable or
    refuses.
    """
    shards, reason = topology.held_by(slave), "it can't be reached"
    for _ in range(SLAVE_WAIT_MS // _POLL_MS):
        if (link := links.link(slave)) is not None and link.connected:
            try:
                answer = answer_of(slave, await link.request(BuildFirstStates(shards)), FirstRoots)
            except QuarkparsecError as error:
                await asyncio.sleep(0)  # let the link notice a closed connection
                if link.connected:
                    reason = str(error)
                    break
            else:
                return list(zip(shards, answer.roots, strict=True))
        await asyncio.sleep(_POLL_MS / 1000)
    log.info("the master computes the genesis state roots of %s itself: %s", slave, reason)
    return []
