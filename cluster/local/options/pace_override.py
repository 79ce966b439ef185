"""`--min-epoch-ms` holds for one start, but an operator's own `min_epoch_ms` in cluster.json lasts.

The processes read both from that field. So a file beside it remembers the flag's value, and the one that it covers.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from cluster.disk import bounded
from cluster.disk.durable import delete_file, write_file
from cluster.local.directory.rollback import Rollback
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput

OVERRIDE_FILE: Final = "pace-override.json"


class Override(NamedTuple):
    """The flag of one start."""

    flag_ms: int
    own_ms: int | None
    """What cluster.json would say without it."""


def own_pace(folder: Path, configured_ms: int | None) -> int | None:
    """The operator's value of `min_epoch_ms`: the configured one, unless the last start's flag has put it there."""
    with suppress(OSError, InvalidInput, *MALFORMED):
        last = read_typed_json(bounded.read_file(folder / OVERRIDE_FILE, bounded.NOTE), Override)
        return last.own_ms if last.flag_ms == configured_ms else configured_ms
    return configured_ms


def record(folder: Path, override: Override | None, rollback: Rollback) -> None:
    """Remember the flag of this start, or that it has none. Raises OSError."""
    path = folder / OVERRIDE_FILE
    if override is not None:
        rollback.watch(path)
        write_file(path, msgspec.json.encode(override))
    elif path.exists():
        rollback.watch(path)
        delete_file(path)
