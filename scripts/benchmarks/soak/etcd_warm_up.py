"""Fills etcd's memory before a soak run.

A member keeps its last 6,000 Raft entries in memory. With a block a second, that would grow for nearly the whole run,
and a leak couldn't be told from it.
"""

from __future__ import annotations

from contextlib import closing
from typing import Final

from cluster.master.etcd import Access, Etcd, put, was_created

ENTRIES: Final = 8_000
"""Go's heap settles some time after the log is full."""
ENTRY_BYTES: Final = 2_600
"""The mean under the default load. The real entries replace these, so larger ones would hide a leak."""
TIMEOUT_MS: Final = 60_000

_KEY: Final = "warm-up"


def warm_up(access: Access) -> None:
    """Send transactions whose condition fails: Raft logs them, but they change no key. Raises Unavailable."""
    with closing(Etcd(access)) as etcd:
        for _ in range(ENTRIES):
            etcd.commit([was_created(_KEY, 1)], [put(_KEY, bytes(ENTRY_BYTES))], [], TIMEOUT_MS)
