"""Replicated log: the root chain's writes, on which several masters agree through etcd.

Each synced write batch of the root machine is one entry of the log. etcd orders the entries and keeps them on a
majority of its members; an epoch is committed as soon as etcd has its root block. Every master applies all entries to
its own database, in order, so any of them can continue the chain. The log holds these keys, below a prefix for the
chain:

    leader             the master that leads; the key disappears if that master does
    format             the data format (versions.py); that of the leading master's database
    first              the position at which the log began
    last               the position of the last entry
    left               the master that continued without the log, if one did
    entries/<number>   the last entries, compressed
    parts/<number>/…   the beginning of an entry that is too large for one transaction
    groups/<shard>     for people: who leads the shard's group in which term, its last epoch, and that block's hash

A *position* is the number of an entry and a digest of all entries up to it. So two databases at the same position
hold the same chain, and an entry can be applied only to the state that it was made for. Each database stores its
position in the same write batch as the entry.

An entry is written in one transaction, on condition that `last` still has the position before it. If a transaction
was never answered, it can be sent again: it is applied once at most.
"""

import zlib
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import MALFORMED, Corrupt, malformed_as
from quarkparsec.primitives.store import Overlay, Reader, WriteBatch
from quarkparsec.root.store import (
    HEAD_ROW,
    POSITION_ROW,
    TERM_ROW,
    TOPOLOGY_ROW,
    RootStore,
    state_rows,
)
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW

LOG_ENTRIES_MAX: Final = 4_096
"""Entries that etcd keeps: minutes of full load, and 5 MB for four shards. A master that was down for longer copies
the chain from the leading one."""

LOG_PART_BYTES: Final = 2**20
"""The largest piece of an entry. A transaction of etcd may have 1.5 MB."""

LOG_LINES_MAX: Final = 96
"""The most `groups/<shard>` keys that one transaction writes. etcd allows it 128 operations."""

LEADER: Final = "leader"
FORMAT: Final = "format"
FIRST: Final = "first"
LAST: Final = "last"
LEFT: Final = "left"

TRIM_INTERVAL: Final = 256
"""Old entries are deleted together, once in this many."""

_DIGEST_BYTES: Final = 16
_FASTEST: Final = 1
"""The compression level. Higher ones take longer and hardly save anything."""

_BATCH: Final = dict[bytes, bytes | None]

Puts = dict[str, bytes]
"""Values by key, to be written together."""


class Position(NamedTuple):
    """A place in the log."""

    number: int
    """The number of the last entry up to here."""
    digest: bytes
    """The hash of the last entry, and of the position before it."""

    def encode(self) -> bytes:
        """Return the position as text, so that it is readable in etcd."""
        return f"{self.number} {self.digest.hex()}".encode()

    @classmethod
    def decode(cls, text: bytes) -> Position:
        """Read what `encode` wrote. Raises Corrupt for anything else."""
        try:
            number, digest = text.decode().split()
            return cls(int(number), bytes.fromhex(digest))
        except ValueError as error:
            raise Corrupt(f"{text!r} is not a position in the root log") from error


COPYING: Final = Position(0, bytes(_DIGEST_BYTES))
"""The position of a database that is only partly copied, so that it is never mistaken for a complete one."""


class Append(NamedTuple):
    """The etcd writes that append one entry to the log."""

    position: Position
    """The log's last position once the entry is written."""
    before: tuple[Puts, ...]
    """Parts to be written first, each in a transaction of its own."""
    puts: Puts
    """The keys of the last transaction, which commits the entry."""
    drops_below: int | None
    """All entries with lower numbers are deleted in the same transaction."""


class _Stored(msgspec.Struct, frozen=True, array_like=True):
    """The value of an entry's key."""

    digest: bytes
    """The digest of the position after this entry."""
    parts: int
    """How many parts come before the rest."""
    rest: bytes


def entry_key(number: int) -> str:
    """Return the key of an entry. The keys sort in the order of the numbers."""
    return f"entries/{number:012}"


def part_key(number: int, part: int) -> str:
    """Return the key of a part of a large entry."""
    return f"parts/{number:012}/{part:03}"


def append(last: Position, reader: Reader, batch: Mapping[bytes, bytes | None]) -> Append:
    """Return the etcd writes that append `batch` to the log after the position `last`. `reader` is the root chain
    before `batch`."""
    packed = zlib.compress(msgspec.msgpack.encode(batch), _FASTEST)
    position = _after(last, packed)
    cuts = range(0, len(packed), LOG_PART_BYTES)
    *parts, rest = [packed[cut : cut + LOG_PART_BYTES] for cut in cuts]
    puts = {
        entry_key(position.number): msgspec.msgpack.encode(
            _Stored(position.digest, len(parts), rest)
        ),
        LAST: position.encode(),
        **_group_lines(reader, batch),
    }
    if TERM_ROW in batch or FORMAT_ROW in batch:
        puts[FORMAT] = batch.get(FORMAT_ROW) or reader.get(FORMAT_ROW) or FIRST_MARK
    before = tuple({part_key(position.number, n): part} for n, part in enumerate(parts))
    is_time = position.number % TRIM_INTERVAL == 0
    return Append(
        position, before, puts, position.number - LOG_ENTRIES_MAX + 1 if is_time else None
    )


def part_keys(number: int, value: bytes) -> list[str]:
    """Return the etcd keys of the parts that entry `number` has besides its own `value`. Only large entries have any.
    Raises Corrupt."""
    return [part_key(number, part) for part in range(_stored(value).parts)]


def read_entry(
    last: Position, value: bytes, parts: Sequence[bytes]
) -> tuple[Position, WriteBatch] | None:
    """Decode an entry from its `value` and `parts`, and return its position and write batch. Return None if its
    digest shows that it doesn't follow the position `last`. Raises Corrupt."""
    stored = _stored(value)
    packed = b"".join((*parts, stored.rest))
    position = _after(last, packed)
    if position.digest != stored.digest:
        return None
    try:
        return position, msgspec.msgpack.decode(zlib.decompress(packed), type=_BATCH)
    except (zlib.error, *MALFORMED) as error:
        raise Corrupt(f"{entry_key(position.number)} of the root log is malformed") from error


def beginning(number: int, reader: Reader) -> Position:
    """Return the first position of a new log that starts at entry `number`. Its digest covers the current state of
    the root chain in `reader`, so masters with the same chain compute the same position."""
    rows = sorted(state_rows(reader).items())
    return Position(number, _digest(msgspec.msgpack.encode(rows)))


def read_position(reader: Reader) -> Position | None:
    """Return the position of a database, or None if it isn't in a log."""
    text = reader.get(POSITION_ROW)
    return None if text is None else Position.decode(text)


def position_batch(position: Position | None) -> WriteBatch:
    """Return the row that stores a position, or removes it."""
    return {POSITION_ROW: None if position is None else position.encode()}


def _after(last: Position, packed: bytes) -> Position:
    return Position(last.number + 1, _digest(last.digest + packed))


def _digest(content: bytes) -> bytes:
    return keccak(content)[:_DIGEST_BYTES]


def _stored(value: bytes) -> _Stored:
    with malformed_as(Corrupt, "an entry of the root log is malformed"):
        return msgspec.msgpack.decode(value, type=_Stored)


def _group_lines(reader: Reader, batch: Mapping[bytes, Any]) -> Puts:
    """Return the informational `groups/<shard>` keys to write with `batch`: for the participants of a new block, or
    for all shards if the topology or the term changes.

    A transaction takes at most LOG_LINES_MAX of them. If there are more, the choice rotates with the block number.
    """
    changes_all = TOPOLOGY_ROW in batch or TERM_ROW in batch
    if HEAD_ROW not in batch and not changes_all:
        return {}
    chain = RootStore(Overlay(reader, batch))
    head, topology = chain.head(), chain.topology()
    shards = range(head.shard_count) if changes_all else head.participants
    first = head.number * LOG_LINES_MAX % max(1, len(shards))
    shown = [*shards[first:], *shards[:first]][:LOG_LINES_MAX]
    return {f"groups/{shard:03}": _line(head, topology, ShardId(shard)) for shard in shown}


def _line(head: RootBlock, topology: Topology, shard_id: ShardId) -> bytes:
    """Return the text of `groups/<shard>`: the leader of `shard_id`, its term, and its last block."""
    summary = head.summaries[shard_id]
    took_part = shard_id in head.participants
    epoch = head.number if took_part else summary.shard_header().number
    group, block_hash = topology.groups[shard_id], summary.block_hash.hex()
    return f"{group.leader} leads, term {group.term}, epoch {epoch}, block 0x{block_hash}".encode()
