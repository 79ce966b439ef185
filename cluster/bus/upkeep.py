"""What each process tells the leading master about things that an operator must look after in time."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

from cluster.bus.connection import Connection
from cluster.disk.free_space import free_bytes
from cluster.disk.last_backup import last_backup_s
from quarkparsec.wire.health import Upkeep

UPKEEP_PROTOCOL: Final = 12
"""The oldest protocol of a master that knows the message. An older one would complain of it."""


def read_upkeep(
    data_dir: Path,
    name: str = "",
    *,
    certificate_until_s: int | None = None,
    producers: tuple[bytes, ...] | None = None,
) -> Upkeep:
    """`name`: the folder of a process with databases, which may be on another disk."""
    free = None
    with contextlib.suppress(OSError):  # the folder is gone, which its process reports
        free = min(map(free_bytes, {data_dir, data_dir / name}))
    return Upkeep(free, last_backup_s(data_dir), certificate_until_s, producers)


def tell_upkeep(master: Connection | None, upkeep: Upkeep) -> None:
    """Send the notice, unless the master is away."""
    if master is not None and master.versions.protocol >= UPKEEP_PROTOCOL:
        master.notify(upkeep)
