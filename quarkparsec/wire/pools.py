"""The messages by which a leader keeps other slaves' copies of waiting transactions up to date.

    leader                                  any other slave
      │ ◀── SyncWanted ──────────────────── │   "we have no session, or I have more to list"
      │ ─── OpenSync ─────────────────────▶ │   "by this topology, I lead these shards"
      │ ◀── Synced ──────────────────────── │   "of their transactions, I have these"
      │ ─── SyncPools ────────────────────▶ │   "keep these, forget those, and send me the following"
      │ ◀── Synced ──────────────────────── │

A session covers all shards of one leader, and has one open request at a time. Any failure ends it. The times in a
message are by its sender's clock, which showed `now_ms` then. `quarkparsec.waiting` has the rule.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from quarkparsec.types import Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.queries import BusMessage

SYNC_PROTOCOL: Final = 12
"""The oldest protocol of a slave that knows these messages."""

NO_SESSION: Final = 0
"""Stands for the session of a slave with an older protocol. It keeps no copies."""


class TransactionCopy(Struct, frozen=True, array_like=True, gc=False):
    """A waiting transaction outside a pool. It isn't decoded until it enters one."""

    hash: Hash32
    raw: bytes
    sender: Recipient
    origin_key: ShardKey
    frame_key: ShardKey
    runs_code: bool
    arrived_ms: int
    replaced: tuple[Hash32, ...]
    """Earlier transactions with its nonce that were replaced without a higher price."""


Placed = tuple[ShardId, Hash32]
Listed = tuple[ShardId, Hash32, int]
"""A transaction's shard, its hash, and when it has arrived."""
Ban = tuple[Hash32, int]
"""A transaction that may crash slaves, and for how many more milliseconds pools refuse it."""


class SyncWanted(BusMessage, frozen=True):
    """A notice to a leader: send a request, even an empty one."""


class OpenSync(BusMessage, frozen=True):
    """From a leader: begin a session, and take nothing from earlier leaders of my shards any more: Synced."""

    topology: bytes


class SyncPools(BusMessage, frozen=True):
    """From a leader: change your copies: Synced."""

    session: int
    now_ms: int
    keep: list[TransactionCopy]
    forget: list[Placed]
    wanted: list[Placed]
    bans: tuple[Ban, ...] = ()


class Synced(BusMessage, frozen=True):
    """A slave has done what the leader asked for."""

    session: int
    now_ms: int
    started_ms: int
    """When its process has started."""
    listed: list[Listed]
    """Transactions that it has, and of which the leader hasn't heard in this session."""
    lists_more: bool
    wanted: list[TransactionCopy]
    bans: tuple[Ban, ...] = ()


class AwaitCollected(BusMessage, frozen=True):
    """From the master to a slave that is about to be removed: answer once no transaction waits there: Nothing."""


PoolMessage = AwaitCollected | SyncWanted | OpenSync | SyncPools | Synced
