"""The messages between the master and two slaves while a shard moves from one slave to the other.

    master                target                             source
      │ ─── FetchShard ────▶ │                                  │
      │                      │ ─ ReadRows ────────────────────▶ │   repeatedly: a snapshot, while the shard works
      │ ◀── CopyProgress ─── │ ─ ReadBlocksAfter ─────────────▶ │   the blocks since then are executed again
      │ ◀── CopyCaughtUp ─── │                                  │
      │   the shard is held: it takes part in no epoch
      │ ─── CompleteCopy ──▶ │ ─ ReadBlocksAfter ─────────────▶ │
      │ ◀── Arrived ──────── │                                  │
      │   the topology is written: this write is the move
      │ ─── TopologyChanged ▶│                                  │   the target opens its copy, and collects the pool
      │ ─── TopologyChanged ─────────────────────────────────▶ │   the source deletes its own

Before it writes the topology, the master can send EndMove at any time, and the shard stays where it is.

Messages are lost only when a connection breaks. Before the write, a broken connection or a stopped process ends the
move, except that a new leading master resumes a copy. A target with a complete copy can't know whether the
master has written the topology. So it sends Arrived again to each master that it connects to, and gets EndMove or the
topology as the answer.

The source's txpool stays open throughout, because the next leader collects it.
"""

from enum import Enum

from msgspec import Struct

from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import CountField, HashField


class MoveId(Struct, frozen=True, order=True, array_like=True):
    """One attempt to move a shard, counted within a term of the master."""

    term: CountField
    number: CountField


class MoveStage(Enum):
    """The progress of a move."""

    COPYING = "copying"
    VERIFYING = "verifying"
    CATCHING_UP = "catching up"
    CUTOVER = "handing over"
    DONE = "done"
    FAILED = "failed"


# --- from the master


class FetchShard(Struct, frozen=True, tag=True):
    """To the target: copy a shard from the slave `source`."""

    shard_id: ShardId
    move: MoveId
    source: str


class CompleteCopy(Struct, frozen=True, tag=True):
    """To the target: the source's shard has stopped. Copy the last blocks, and make the copy durable."""

    shard_id: ShardId
    move: MoveId
    block_hash: HashField


class EndMove(Struct, frozen=True, tag=True):
    """To both: the shard stays where it is."""

    shard_id: ShardId
    move: MoveId


# --- from the slaves


class CopyProgress(Struct, frozen=True, tag=True):
    """From the target: the copy is in progress."""

    shard_id: ShardId
    move: MoveId
    stage: MoveStage
    rows: CountField
    """The number of rows that have arrived."""
    size_bytes: CountField
    """The size of the rows that have arrived."""
    total_bytes: CountField
    """The expected size of all rows."""


class CopyCaughtUp(Struct, frozen=True, tag=True):
    """From the target: the copy is verified, and nearly up to date, so the shard can be held."""

    shard_id: ShardId
    move: MoveId


class Arrived(Struct, frozen=True, tag=True):
    """From the target: the copy has the shard's last block, and is durable."""

    shard_id: ShardId
    move: MoveId


class MoveFailed(Struct, frozen=True, tag=True, rename={"reason": "words"}):
    """From either slave: the move has failed."""

    shard_id: ShardId
    move: MoveId
    reason: str


MoveOrder = FetchShard | CompleteCopy | EndMove
MoveReport = CopyProgress | CopyCaughtUp | Arrived | MoveFailed
