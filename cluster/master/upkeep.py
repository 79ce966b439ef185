"""A master's part in `cluster.bus.upkeep`: it also says for which producers it could sign."""

from __future__ import annotations

from functools import lru_cache
from pathlib import Path

from msgspec.structs import replace

from cluster.bus.upkeep import read_upkeep
from cluster.disk.watched import version_of
from cluster.master.backup_supervisor import BackupSupervisor
from cluster.network.keys import KEY_FILE, read_keys
from quarkparsec.errors import InvalidInput
from quarkparsec.wire.health import Upkeep


def master_upkeep(folder: Path, backup: BackupSupervisor | None = None) -> Upkeep:
    """The notice of the master with this folder in its data directory. The leading one has a `backup`."""
    keys = folder.parent / KEY_FILE
    producers = _addresses(keys, *version_of([keys]))
    upkeep = read_upkeep(folder.parent, folder.name, producers=producers)
    return upkeep if backup is None else replace(upkeep, backup=backup.status())


@lru_cache(maxsize=1)
def _addresses(keys: Path, _version: object) -> tuple[bytes, ...]:
    try:
        return tuple(read_keys(keys))
    except InvalidInput:
        return ()
