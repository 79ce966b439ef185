"""Maintenance reports: each process tells the leading master about its disk space, last backup, certificate and
keys."""

import asyncio
import contextlib
from pathlib import Path

from cluster.bus.connection import Connection, stay_connected
from cluster.bus.identity import Identity
from cluster.disk.faults import DISK_RESERVE_BYTES, free_bytes
from cluster.disk.last_backup import last_backup_s
from cluster.disk.monitor import disk_monitor
from cluster.limits import REPORT_MS
from cluster.runtime.log_writer import log_writer
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.health import Upkeep
from quarkparsec.wire.session import Role


def collect_maintenance_report(
    data_dir: Path,
    name: str = "",
    *,
    certificate_until_s: int | None = None,
    producers: tuple[bytes, ...] | None = None,
) -> Upkeep:
    """Collect this process's maintenance report. `name` is its folder if it has databases, which may be on another
    disk."""
    free, is_full = None, False
    with contextlib.suppress(OSError):  # the folder is gone, which its process reports
        own = free_bytes(data_dir / name)
        free, is_full = min(own, free_bytes(data_dir)), bool(name) and own < DISK_RESERVE_BYTES
    faults = disk_monitor.state.fault if name else "", log_writer.fault
    return Upkeep(free, last_backup_s(data_dir), certificate_until_s, producers, is_full, *faults)


def send_maintenance_report(master: Connection | None, upkeep: Upkeep) -> None:
    """Send the report `upkeep` to `master`, unless that is disconnected (None)."""
    if master is not None:
        master.notify(upkeep)


def report_disk_fault(identity: Identity, name: str) -> None:
    """Report the disk fault of the process `name` to the leading master, and return when the fault is over.

    This has an event loop and connections of its own. The usual ones may hang on the disk, or be closed, and the
    master would only see a disconnected process.
    """
    asyncio.run(_FaultReporter().run(identity, name))


class _FaultReporter:
    """A `PeerHandler` of the bus that only sends."""

    async def run(self, identity: Identity, name: str) -> None:
        credentials = identity.credentials(Role.GATEWAY, name)  # so it takes part in nothing
        links = [
            asyncio.create_task(stay_connected(master.host, master.port, credentials, self))
            for master in identity.masters(without=name)
        ]
        while links and disk_monitor.state.fault:
            await asyncio.wait(links, timeout=REPORT_MS / 1000)

    async def opened(self, connection: Connection) -> None:
        while fault := disk_monitor.state.fault:
            send_maintenance_report(connection, Upkeep(disk_fault=fault))
            await asyncio.sleep(REPORT_MS / 1000)

    async def handle(self, connection: Connection, message: Message) -> Message:
        raise InvalidInput(f"{type(message).__name__} isn't answered on this connection")

    def notice(self, connection: Connection, message: Message) -> None:
        """Ignore the notice: the master's term doesn't matter here."""

    def closed(self, connection: Connection) -> None:
        """Do nothing: the bus cancels `opened`, and reconnects."""
