"""A master's maintenance report (`cluster.bus.maintenance_report`), which also lists the producers whose keys it
has."""

from functools import lru_cache
from pathlib import Path

from msgspec.structs import replace

from cluster.bus.maintenance_report import collect_maintenance_report
from cluster.disk.watched import version_of
from cluster.network.keys import KEY_FILE, read_keys
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.health import BackupStatus, Upkeep


def master_upkeep(
    folder: Path, backup: BackupStatus | None = None, *, has_backup_setting: bool
) -> Upkeep:
    """Return the maintenance report of the master whose database is in `folder`. The leading master passes
    `backup`."""
    keys = folder.parent / KEY_FILE
    producers = _addresses(keys, *version_of([keys]))
    upkeep = collect_maintenance_report(folder.parent, folder.name, producers=producers)
    return replace(upkeep, backup=backup, has_backup_setting=has_backup_setting)


@lru_cache(maxsize=1)
def _addresses(keys: Path, _version: object) -> tuple[bytes, ...]:
    try:
        return tuple(read_keys(keys))
    except InvalidInput:
        return ()
