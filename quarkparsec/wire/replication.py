"""The messages between the replicas of a shard. One of them leads, and the others follow.

    secondary                               leader
      │ ─── StreamReport ─────────────────▶ │   twice a second, and after each write: "I have this much"
      │ ◀── Attached ────────────────────── │   "at your position, the next write has this number"
      │ ◀── Behind ──────────────────────── │   "I don't keep the writes since then: catch up another way"
      │ ◀── Write ───────────────────────── │   a batch, in one part or several
      │ ◀── SplitWrite ────────────────────── │   a split: divide the database, as the leader does

A leader numbers its writes from 0 in a *stream*. A later leadership has a greater stream. Messages may be lost,
repeated and delayed: a secondary only takes the write that comes next, and its reports tell the leader what to
send again.

A leader also replicates its txpools to the other slaves:

    leader                                  any other slave
      │ ◀── SyncWanted ──────────────────── │   "we have no session, or I have more to list"
      │ ─── OpenSync ─────────────────────▶ │   "by this topology, I lead these shards"
      │ ◀── Synced ──────────────────────── │   "of their transactions, I have these"
      │ ─── SyncPools ────────────────────▶ │   "keep these, forget those, and send me the following"
      │ ◀── Synced ──────────────────────── │

A session covers all shards of one leader, and has one open request at a time. Any failure ends it. The times in a
message are by its sender's clock, which showed `now_ms` then. `quarkparsec.replication.txpools` has the rule.
"""

from typing import Final

import msgspec
from msgspec import Struct

from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.primitives.store import WriteBatch
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.epoch import CountField, HashField
from quarkparsec.wire.queries import AtShard, BusMessage


class StreamId(Struct, frozen=True, order=True, array_like=True):
    """The writes of one leadership."""

    term: CountField
    """The term of the leader in its group (root/topology.py)."""
    incarnation: CountField
    """The incarnation of the shard on its leader. It tells apart the streams of a leader that restarts."""


class Reached(Struct, frozen=True, array_like=True):
    """A secondary's place in a stream."""

    stream: StreamId | None
    """The stream that the replica follows; None until it is attached."""
    number: CountField
    """The replica has written everything in the stream below this number."""


class AppliedPosition(Struct, frozen=True, array_like=True):
    """What a replica has applied. Two replicas with the same applied position have the same state and the same
    blocks."""

    epoch: Epoch
    """The last root block."""
    root_hash: HashField
    shard_count: CountField


class StreamReport(
    Struct, frozen=True, tag="FollowerReport", rename={"applied_position": "standing"}
):
    """To the leader: what a secondary has."""

    shard_id: ShardId
    reached: Reached
    applied_position: AppliedPosition
    is_writing: bool = False
    """Whether a further write is on its way to a disk that works, however slowly."""


class Attached(Struct, frozen=True, tag=True, rename={"applied_position": "standing"}):
    """To a secondary: from this applied position, the stream continues with this number."""

    shard_id: ShardId
    stream: StreamId
    number: CountField
    applied_position: AppliedPosition


class Behind(Struct, frozen=True, tag=True, rename={"applied_position": "standing"}):
    """To a secondary: the stream doesn't reach back to this applied position."""

    shard_id: ShardId
    stream: StreamId
    applied_position: AppliedPosition


class Write(Struct, frozen=True, tag=True):
    """To a secondary: apply a write batch. Large ones come in several parts."""

    shard_id: ShardId
    stream: StreamId
    number: CountField
    part: CountField
    is_last: bool
    packed: bytes
    sync: bool


class SplitWrite(Struct, frozen=True, tag="Division"):
    """To a secondary: make the database of the new half, which begins after root block `born`."""

    shard_id: ShardId
    stream: StreamId
    number: CountField
    child: ShardId
    born: Epoch


class ReadReplica(AtShard, frozen=True):
    """From the master to a slave: read what its replica of a shard has: ReplicaState."""


class ReplicaState(BusMessage, frozen=True):
    """What a replica has."""

    epoch: Epoch
    """The last root block that it has applied."""
    shard_count: CountField
    """A replica that has applied a split is further than one that hasn't."""
    blocks: tuple[HashField, ...]
    """The hash of its last block, and that of a sealed one if there is one."""


FromLeader = Attached | Behind | Write | SplitWrite
ReplicationMessage = StreamReport | FromLeader | ReadReplica | ReplicaState

_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final = msgspec.msgpack.Decoder(WriteBatch)


def pack_batch(batch: WriteBatch) -> bytes:
    """Encode a write batch."""
    return _encoder.encode(batch)


def unpack_batch(packed: bytes) -> WriteBatch:
    """Decode a write batch. Raises InvalidInput."""
    with malformed_as(InvalidInput, "malformed batch"):
        return _decoder.decode(packed)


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
    """Transactions that it has, and that it hasn't listed to the leader in this session."""
    lists_more: bool
    wanted: list[TransactionCopy]
    bans: tuple[Ban, ...] = ()


class AwaitCollected(BusMessage, frozen=True):
    """From the master to a slave that is about to be removed: answer once no transaction waits there: Nothing."""


PoolMessage = AwaitCollected | SyncWanted | OpenSync | SyncPools | Synced
