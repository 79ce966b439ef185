"""Short hashes ("marks") of the secrets that a cluster has replaced. A backup identifies its cluster by such a
mark."""

import hashlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.codec.text import plain_text

FORMER_SECRETS: Final = "former-secrets.txt"


def cluster_mark(secret: bytes) -> str:
    """Return a short hash of `secret`, which identifies the cluster without revealing the secret."""
    return hashlib.sha256(b"the mark of a cluster" + secret).hexdigest()[:16]


def former_marks(folder: Path) -> list[str]:
    """Return the marks of the secrets that were removed from the data directory `folder`. Raises InvalidInput,
    OSError."""
    path = folder / FORMER_SECRETS
    return (
        plain_text(bounded.read_file(path, bounded.NOTE)).decode(errors="replace").split()
        if path.exists()
        else []
    )


def remember(folder: Path, removed: Iterable[bytes]) -> None:
    """Record the marks of the `removed` secrets in `folder`, before those secrets are deleted. Raises InvalidInput,
    OSError."""
    if added := [*map(cluster_mark, removed)]:
        marks = dict.fromkeys([*former_marks(folder), *added])
        write_file(folder / FORMER_SECRETS, [f"{mark}\n".encode() for mark in marks])
