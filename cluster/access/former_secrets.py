"""The marks of the secrets that a cluster has had. A backup names its cluster by such a mark."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.codec.text import plain_text

FORMER_SECRETS: Final = "former-secrets.txt"


def cluster_mark(secret: bytes) -> str:
    """Tells clusters apart, and says nothing about their secrets, which are random."""
    return hashlib.sha256(b"the mark of a cluster" + secret).hexdigest()[:16]


def former_marks(folder: Path) -> list[str]:
    """The marks of the secrets that were removed from a data directory. Raises InvalidInput, OSError."""
    path = folder / FORMER_SECRETS
    return (
        plain_text(bounded.read_file(path, bounded.NOTE)).decode(errors="replace").split()
        if path.exists()
        else []
    )


def remember(folder: Path, removed: Iterable[bytes]) -> None:
    """Add the marks of secrets that are about to be removed. Raises InvalidInput, OSError."""
    if added := [*map(cluster_mark, removed)]:
        marks = dict.fromkeys([*former_marks(folder), *added])
        write_file(folder / FORMER_SECRETS, [f"{each}\n".encode() for each in marks])
