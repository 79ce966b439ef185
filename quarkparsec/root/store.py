"""The root chain on disk.

    BLOCK   epoch  → the encoded root block
    NUMBER  hash   → epoch
    HEAD           → the last epoch
    TERM           → how often a master has been started here
    TICKETS        → tickets below this number may have been given out
    TOPOLOGY       → the last topology
    FORMAT         → the data format (versions.py)
    POSITION       → the position in the root log, if there are several masters
    DEVELOPMENT    → the settings and snapshots of a development chain

A root block and HEAD are written in one synced batch: that write is the commit point of the epoch. If the block
splits the shards, the batch contains the new topology, too.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.limits import HISTORY_WINDOW
from quarkparsec.root.topology import Topology
from quarkparsec.store import Batch, MemoryStore, Reader, prefix_stop
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.versions import FORMAT_MARK, FORMAT_ROW

_BLOCK: Final = b"rb"
_NUMBER: Final = b"rn"
HEAD_ROW: Final = b"rh"
TERM_ROW: Final = b"rt"
_TICKETS: Final = b"rk"
TOPOLOGY_ROW: Final = b"rp"
POSITION_ROW: Final = b"rl"
DEVELOPMENT_ROW: Final = b"rd"

_PORTABLE: Final = (DEVELOPMENT_ROW, _TICKETS, TERM_ROW)

_NUMBER_BYTES: Final = 8


class RootStore:
    """The root chain, read from a store or a snapshot."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader

    def is_begun(self) -> bool:
        """Whether there is a root block at all."""
        return self._reader.get(HEAD_ROW) is not None

    def head(self) -> RootBlock:
        """The last root block. Raises Corrupt if there is none, not even genesis."""
        head = self._reader.get(HEAD_ROW)
        block = self.block(Epoch(int.from_bytes(head, "big"))) if head is not None else None
        if block is None:
            raise Corrupt("the root chain has no head")
        return block

    def block(self, epoch: Epoch) -> RootBlock | None:
        """Root block `epoch`."""
        encoded = self._reader.get(_BLOCK + _encode(epoch))
        if encoded is None:
            return None
        try:
            return RootBlock.decode(encoded)
        except InvalidInput as error:
            raise Corrupt(f"root block {epoch}: {error}") from error

    def require(self, epoch: int) -> RootBlock:
        """Root block `epoch`. Raises Corrupt if it is missing."""
        block = self.block(Epoch(epoch))
        if block is None:
            raise Corrupt(f"root block {epoch} is missing")
        return block

    def birth_of(self, shard_id: ShardId) -> Epoch:
        """The first root block that has a shard. Raises Corrupt."""
        epochs = range(self.head().number)
        return Epoch(
            bisect_right(epochs, int(shard_id), key=lambda each: self.require(each).shard_count)
        )

    def encoded_after(self, epoch: int, bytes_max: int) -> list[bytes]:
        """The encoded root blocks after `epoch`, in order. It stops once they have more than `bytes_max`."""
        found: list[bytes] = []
        size_bytes = 0
        while size_bytes <= bytes_max:
            encoded = self._reader.get(_BLOCK + _encode(epoch + len(found) + 1))
            if encoded is None:
                break
            found.append(encoded)
            size_bytes += len(encoded)
        return found

    def epoch_of(self, root_hash: Hash32) -> Epoch | None:
        """The number of the root block with that hash."""
        epoch = self._reader.get(_NUMBER + root_hash)
        return None if epoch is None else Epoch(int.from_bytes(epoch, "big"))

    def block_by_hash(self, root_hash: Hash32) -> RootBlock | None:
        """The root block with that hash."""
        epoch = self.epoch_of(root_hash)
        return None if epoch is None else self.block(epoch)

    def is_upgraded(self) -> bool:
        """Whether the chain may have true blocks."""
        return self._reader.get(FORMAT_ROW) == FORMAT_MARK

    def term(self) -> int:
        """The term of the last master that was started here."""
        return int.from_bytes(self._reader.get(TERM_ROW) or b"", "big")

    def last_hashes(self, count: int) -> list[Hash32]:
        """The hashes of the last `count` root blocks, in ascending order. Raises Corrupt if one is missing."""
        head = self.head().number
        return self.hashes(max(0, head - count + 1), head)

    def hashes_seen_after(self, epoch: int) -> list[Hash32]:
        """The hashes that contracts can ask for once this root block is the head, and its own. Raises Corrupt."""
        return self.hashes(max(0, epoch - HISTORY_WINDOW), epoch)

    def hashes(self, first: int, last: int) -> list[Hash32]:
        """The hashes of the root blocks from `first` to `last`. Raises Corrupt if one is missing."""
        hashes = []
        for epoch in range(first, last + 1):
            encoded = self._reader.get(_BLOCK + _encode(epoch))
            if encoded is None:
                raise Corrupt(f"root block {epoch} is missing")
            header, *_ = rlp.split_list(encoded)  # decoding hundreds of blocks would take long
            hashes.append(keccak(header))
        return hashes

    def tickets_bound(self) -> int:
        """Where the ticket machine continues: all smaller numbers may have been given out."""
        return int.from_bytes(self._reader.get(_TICKETS) or b"", "big")

    def topology(self) -> Topology:
        """The last topology. Raises Corrupt if none was ever written."""
        encoded = self._reader.get(TOPOLOGY_ROW)
        if encoded is None:
            raise Corrupt("the root chain has no topology")
        return Topology.decode(encoded)


def block_batch(block: RootBlock) -> Batch:
    """The rows that make `block` the head."""
    number = _encode(block.number)
    rows: Batch = {_BLOCK + number: block.encode(), _NUMBER + block.hash: number, HEAD_ROW: number}
    has_new_rules = block.rules is not None and block.rules.since == block.number
    return rows | upgrade_batch() if has_new_rules else rows


def upgrade_batch() -> Batch:
    """The row that lets the chain have true blocks. Older releases refuse it from then on."""
    return {FORMAT_ROW: FORMAT_MARK}


def forget_batch(block: RootBlock) -> Batch:
    """The rows that delete a block. It must not be the head."""
    return {_BLOCK + _encode(block.number): None, _NUMBER + block.hash: None}


def head_batch(epoch: Epoch) -> Batch:
    """The row that makes an earlier block the head again."""
    return {HEAD_ROW: _encode(epoch)}


def term_batch(term: int) -> Batch:
    """The row that begins a term."""
    return {TERM_ROW: _encode(term)}


def tickets_batch(bound: int) -> Batch:
    """The row that reserves all tickets below `bound`."""
    return {_TICKETS: _encode(bound)}


def topology_batch(topology: Topology) -> Batch:
    """The row that makes `topology` the last one."""
    return {TOPOLOGY_ROW: topology.encode()}


def state_rows(reader: Reader) -> dict[bytes, bytes]:
    """The rows that, with the older root blocks, are the whole root chain."""
    keys = [*_PORTABLE, TOPOLOGY_ROW, HEAD_ROW, _BLOCK + (reader.get(HEAD_ROW) or b"")]
    found = {key: reader.get(key) for key in keys}
    return {key: value for key, value in found.items() if value is not None}


def portable_rows(reader: Reader) -> Iterator[tuple[bytes, bytes]]:
    """What another cluster needs to continue the chain: nothing about processes, and nothing that can be derived."""
    yield from reader.scan(_BLOCK, prefix_stop(_BLOCK))
    yield from (row for row in state_rows(reader).items() if row[0] in _PORTABLE)


def portable_batch(reader: Reader, rows: Iterable[tuple[bytes, bytes]]) -> Batch:
    """What the next of these rows add to a chain. Raises Corrupt for any others, and for blocks out of order."""
    chain = RootStore(reader)
    due = chain.head().number + 1 if chain.is_begun() else 0
    batch: Batch = {}
    for key, value in rows:
        if key in _PORTABLE:
            batch[key] = value
            continue
        block = RootStore(MemoryStore({key: value})).block(Epoch(due))
        if block is None or block.number != due:
            raise Corrupt(f"something else is in the place of root block {due}")
        batch |= block_batch(block)
        due += 1
    return batch


def _encode(number: int) -> bytes:
    return number.to_bytes(_NUMBER_BYTES, "big")
