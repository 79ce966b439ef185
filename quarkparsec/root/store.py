"""The root chain on disk.

    BLOCK   epoch  → the root block (block_rows.py)
    NUMBER  hash   → epoch
    HASH    epoch  → the hash of a pruned block
    SIGNED  epoch  → the producer's signature, if a follower got one with this block
    LAST_SIGNED    → the last of them
    ROLE           → whether the cluster produces or follows (signers/role.py)
    CLOCK          → a jump of the wall clock that is unconfirmed, and the chain's lead (clock.py)
    TENURE         → the proof of a higher tenure than the chain's (signers/tenures.py)
    ANCHOR         → the root block that the operator trusts (signers/anchor.py)
    CERTIFIED      → the last certificate, and one whose block the chain lacks (members/certificates.py)
    BOUNDARIES     → the certificates of the last blocks before other members
    CHECKPOINT epoch → the certificate of a block whose number is round
    ATTESTED       → the last block that each of this cluster's members' keys has signed (members/attester.py)
    LINKED         → the block from which all root blocks stay, and the certificate of its landmarks
    SCANNED        → how far this cluster's members have hashed the landmarks (members/landmarks.py)
    HELD_KEYS      → the members' keys that wait for their operator, because the database is a copy
    STAMP          → how one master tells its database from a copy of the files; no other master gets this row
    EXEMPT         → the contracts that this cluster doesn't spread (live_spreading.py)
    KEPT           → the first kept block, if earlier ones are pruned (retention.py)
    HEAD           → the last epoch
    TERM           → how often a master has been started here
    TICKETS        → tickets below this number may have been given out
    TOPOLOGY       → the last topology
    FORMAT         → the data format (versions.py)
    POSITION       → the position in the root log, if there are several masters
    DEVELOPMENT    → the settings and snapshots of a development chain
    AMENDMENT      → its user's changes of accounts (development/amendments.py)
    GAP     last   → the first block of one of its gaps, and their interval (gaps.py)

A root block and HEAD are written in one synced write batch: that write is the commit point of the epoch. If the block
splits the shards, the write batch contains the new topology, too.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice, takewhile
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.header import Header
from quarkparsec.chain.rules import data_format_of, mark_for
from quarkparsec.chain.signed import BlockSignature
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.limits import HISTORY_WINDOW, PRUNED_ROWS_MAX
from quarkparsec.primitives.store import MemoryStore, Reader, WriteBatch, prefix_stop
from quarkparsec.root import block_rows
from quarkparsec.root.gaps import Gap
from quarkparsec.root.topology import Topology
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.versions import FIRST_MARK, FORMAT_MARK, FORMAT_ROW

_BLOCK: Final = b"rb"
_NUMBER: Final = b"rn"
_HASH: Final = b"ro"
_SIGNED: Final = b"rs"
_LAST_SIGNED: Final = b"rz"
ROLE_ROW: Final = b"rw"
CLOCK_ROW: Final = b"rc"
TENURE_ROW: Final = b"re"
ANCHOR_ROW: Final = b"rr"
KEPT_ROW: Final = b"rf"
HEAD_ROW: Final = b"rh"
TERM_ROW: Final = b"rt"
_TICKETS: Final = b"rk"
TOPOLOGY_ROW: Final = b"rp"
POSITION_ROW: Final = b"rl"
DEVELOPMENT_ROW: Final = b"rd"
AMENDMENT: Final = b"ra"
_GAP: Final = b"rg"
CERTIFIED_ROW: Final = b"rq"
BOUNDARIES_ROW: Final = b"ru"
CHECKPOINT: Final = b"rx"
ATTESTED_ROW: Final = b"rm"
LINKED_ROW: Final = b"ri"
SCANNED_ROW: Final = b"rj"
HELD_KEYS_ROW: Final = b"rv"
STAMP_ROW: Final = b"ry"
EXEMPT_ROW: Final = b"rE"

_PORTABLE: Final = (
    DEVELOPMENT_ROW,
    _TICKETS,
    TERM_ROW,
    KEPT_ROW,
    ROLE_ROW,
    EXEMPT_ROW,
    TENURE_ROW,
    _LAST_SIGNED,
    CERTIFIED_ROW,
    BOUNDARIES_ROW,
    LINKED_ROW,
)

_NUMBER_BYTES: Final = 8


class RootStore:
    """The root chain, read from a store or a snapshot."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader

    def is_begun(self) -> bool:
        """Return whether the database has been initialized with a root chain."""
        return self._reader.get(HEAD_ROW) is not None

    def head_number(self) -> Epoch:
        """Return the number of the last root block. Raises Corrupt if there is none, not even genesis."""
        head = self._reader.get(HEAD_ROW)
        if head is None:
            raise Corrupt("the root chain has no head")
        return _decode(head)

    def head(self) -> RootBlock:
        """Return the last root block. Raises Corrupt."""
        block = self.block(self.head_number())
        if block is None:
            raise Corrupt("the root chain has no head")
        return block

    def first_kept(self) -> Epoch:
        """Return the first block whose transactions are kept, or 0 if nothing is pruned."""
        return _decode(self._reader.get(KEPT_ROW) or b"")

    def oldest(self) -> Epoch:
        """Return the number of the oldest root block that pruning leaves readable: the parent of the first kept
        block, or 0."""
        return Epoch(max(0, self.first_kept() - 1))

    def first_linked(self) -> Epoch:
        """Return the number of the root block from which on the pruner deletes none. That is `oldest`, or earlier on
        a chain with members, which keeps all root blocks since its last certificate of landmarks."""
        row = self._reader.get(LINKED_ROW)
        return self.oldest() if row is None else min(self.oldest(), _decode(row[:_NUMBER_BYTES]))

    def landmark_certificate(self) -> bytes:
        """Return the encoded certificate with which the members have signed the landmarks (the blocks that pruning
        keeps), or b"" if there is none."""
        return (self._reader.get(LINKED_ROW) or b"")[_NUMBER_BYTES:]

    def block(self, epoch: Epoch) -> RootBlock | None:
        """Return root block `epoch`, or None if it is later than the head, or pruned."""
        row = self._row(epoch)
        try:
            return None if row is None else block_rows.decode_row(row, self._row)
        except InvalidInput as error:
            if row is not None and row[:1] == block_rows.EMPTY and epoch < self.oldest():
                return None  # The block that it refers to has already been pruned.
            raise Corrupt(f"root block {epoch}: {error}") from error

    def require(self, epoch: int) -> RootBlock:
        """Return root block `epoch`. Raises Corrupt if it is missing."""
        block = self.block(Epoch(epoch))
        if block is None:
            raise Corrupt(f"root block {epoch} is missing")
        return block

    def header(self, epoch: int) -> Header:
        """Return the header of a block, without the rest. Raises Corrupt if it is missing."""
        try:
            return Header.decode(block_rows.header_in(self._row(epoch) or b""))
        except InvalidInput as error:
            raise Corrupt(f"root block {epoch} is missing or malformed: {error}") from error

    def base_of(self, epoch: int) -> Epoch | None:
        """If block `epoch` is empty, return the number of the last block with participants, whose summaries it
        repeats. Otherwise return None. Raises Corrupt."""
        try:
            return block_rows.base_of(self._row(epoch) or b"")
        except InvalidInput as error:
            raise Corrupt(f"root block {epoch}: {error}") from error

    def rows(self, first: int, stop: int) -> Iterator[tuple[Epoch, bytes]]:
        """Yield the number and the encoded row of each stored block from `first` to before `stop`."""
        found = self._reader.scan(_BLOCK + _encode(first), _BLOCK + _encode(max(first, stop)))
        return ((_decode(key[len(_BLOCK) :]), row) for key, row in found)

    def kept_rows(self, first: int) -> Iterator[tuple[Epoch, bytes]]:
        """Yield the number and row of each block from `first` up to the head, skipping the blocks that the pruner
        will delete but hasn't yet. Raises Corrupt."""
        oldest = self.first_linked()
        base = self.base_of(oldest)
        for number, row in self.rows(first, self.head_number() + 1):
            if number >= oldest or number == base or _is_landmark(number, row):
                yield number, row

    def gaps(self, first: int = 0) -> Iterator[Gap]:
        """Yield the gaps (runs of empty blocks that a development chain doesn't store) that end with block `first` or
        later, in order."""
        for key, row in self._reader.scan(_GAP + _encode(first), prefix_stop(_GAP)):
            yield Gap(
                _decode(row[:_NUMBER_BYTES]),
                _decode(key[len(_GAP) :]),
                _decode(row[_NUMBER_BYTES:]),
            )

    def outside_gaps(self, numbers: range) -> Collection[int]:
        """Return the block `numbers` without those in a gap, a run of empty blocks that aren't stored."""
        parts, first = [], numbers.start
        for gap in takewhile(lambda gap: gap.first < numbers.stop, self.gaps(first)):
            parts.append(range(first, gap.first))
            first = gap.last + 1
        return (
            [number for part in (*parts, range(first, numbers.stop)) for number in part]
            if parts
            else numbers
        )

    def landmarks(self, first: int) -> Iterator[RootBlock]:
        """Yield the blocks from `first` on that create contracts, split the shards or change the rules. Raises
        Corrupt."""
        for number, row in self.rows(first, self.head_number() + 1):
            if _is_landmark(number, row):
                yield self.require(number)

    def check_kind(self, block: RootBlock) -> None:
        """Raise Corrupt unless the row of `block` is tagged as a landmark (kept by pruning) if and only if the block
        is one."""
        is_marked = _is_landmark(block.number, self._row(block.number) or b"")
        if is_marked != block_rows.outlasts_pruning(block):
            raise Corrupt(f"root block {block.number} has the wrong mark for landmarks")

    def last_kept(self, epoch: int) -> RootBlock:
        """Return the last block up to `epoch` that pruning has left. It has the same rules as block `epoch`.
        Raises Corrupt."""

        def next_kept(first: int) -> int:
            return next(self.kept_rows(first), (epoch + 1,))[0]

        return self.require(bisect_right(range(epoch + 1), epoch, key=next_kept) - 1)

    def birth_of(self, shard_id: ShardId) -> Epoch:
        """Return the number of the first root block in which shard `shard_id` exists: block 0, or the split that
        created it. Raises Corrupt."""

        def next_kept(epoch: int) -> RootBlock:
            return self.require(next(self.kept_rows(epoch), (epoch,))[0])

        epochs = range(self.head_number())
        return next_kept(
            bisect_right(epochs, int(shard_id), key=lambda number: next_kept(number).shard_count)
        ).number

    def epoch_of(self, root_hash: Hash32) -> Epoch | None:
        """Return the number of the root block with that hash."""
        epoch = self._reader.get(_NUMBER + root_hash)
        return None if epoch is None else Epoch(int.from_bytes(epoch, "big"))

    def block_by_hash(self, root_hash: Hash32) -> RootBlock | None:
        """Return the root block with that hash."""
        epoch = self.epoch_of(root_hash)
        return None if epoch is None else self.block(epoch)

    def data_format(self) -> int:
        """Return the chain's data format: the stored mark, or the format that the head's rules need, if that is
        higher. Raises Corrupt."""
        marked = int(self._reader.get(FORMAT_ROW) or FIRST_MARK)
        return max(marked, data_format_of(self.head().rules))

    def term(self) -> int:
        """Return the term of the last master that was started here."""
        return int.from_bytes(self._reader.get(TERM_ROW) or b"", "big")

    def last_hashes(self, count: int) -> list[Hash32]:
        """Return the hashes of the last `count` root blocks, in ascending order. Raises Corrupt if one is missing."""
        head = self.head_number()
        return self.hashes(max(0, head - count + 1), head)

    def hashes_seen_after(self, epoch: int) -> list[Hash32]:
        """Return the hashes of block `epoch` and of the HISTORY_WINDOW blocks before it, in ascending order. These
        cover all that contracts can read while `epoch` is the head. Raises Corrupt."""
        return self.hashes(max(0, epoch - HISTORY_WINDOW), epoch)

    def hashes(self, first: int, last: int) -> list[Hash32]:
        """Return the hashes of the root blocks from `first` to `last`. Raises Corrupt if one is missing."""
        derived = {}
        for gap in takewhile(lambda gap: gap.first <= last, self.gaps(first)):
            before = self.require(gap.first - 1)
            for epoch in range(max(first, gap.first), min(last, gap.last) + 1):
                derived[epoch] = gap.block(before, epoch).hash
        hashes = []
        for epoch in range(first, last + 1):
            found = derived.get(epoch) or self.hash_of(epoch)
            if found is None:
                raise Corrupt(f"root block {epoch} is missing")
            hashes.append(found)
        return hashes

    def hash_of(self, epoch: int) -> Hash32 | None:
        """Return the hash of root block `epoch`, or None if it is unknown. A pruned block's hash stays for as long as
        contracts in a kept block can read it. Raises Corrupt."""
        row = self._row(epoch)
        if row is not None:
            return _hash_in(epoch, row)
        found = self._reader.get(_HASH + _encode(epoch))
        return None if found is None else Hash32(found)

    def signature(self, epoch: int) -> BlockSignature | None:
        """Return the stored signature of a block. Raises Corrupt."""
        return _signature_in(self._reader.get(_SIGNED + _encode(epoch)))

    def has_signatures(self) -> bool:
        """Return whether the signature of any block is stored."""
        return bool(self._reader.get(_LAST_SIGNED)) or any(
            self._reader.scan(_SIGNED, prefix_stop(_SIGNED))
        )

    def last_signature(self) -> BlockSignature | None:
        """Return the last signature that was stored. Raises Corrupt."""
        return _signature_in(self._reader.get(_LAST_SIGNED))

    def tickets_bound(self) -> int:
        """Return where the ticket machine continues: all smaller numbers may have been given out."""
        return int.from_bytes(self._reader.get(_TICKETS) or b"", "big")

    def topology(self) -> Topology:
        """Return the last topology. Raises Corrupt if none was ever written."""
        encoded = self._reader.get(TOPOLOGY_ROW)
        if encoded is None:
            raise Corrupt("the root chain has no topology")
        return Topology.decode(encoded)

    def _row(self, epoch: int) -> bytes | None:
        """Return the row of block `epoch`, or None if there is none. A block in a gap is derived on the fly."""
        row = self._reader.get(_BLOCK + _encode(epoch))
        gap = None if row else next(self.gaps(epoch), None)
        if gap is None or gap.first > epoch:
            return row
        return gap.block(self.require(gap.first - 1), epoch).encode()


def block_batch(block: RootBlock) -> WriteBatch:
    """Return the rows that make `block` the head."""
    number = _encode(block.number)
    rows: WriteBatch = {
        _BLOCK + number: block_rows.encode_row(block),
        _NUMBER + block.hash: number,
        HEAD_ROW: number,
    }
    return rows | mark_for(block.rules) if block.begins_rules else rows


def signature_batch(signature: BlockSignature | None) -> WriteBatch:
    """Return the rows that store `signature` under its block's number, and as the latest signature; {} for None."""
    if signature is None:
        return {}
    return dict.fromkeys((_SIGNED + _encode(signature.number), _LAST_SIGNED), signature.encode())


def forget_signatures_batch(reader: Reader, head: Epoch) -> WriteBatch:
    """Return the rows that delete the signatures of the blocks after `head`. The latest signature becomes that of
    `head`, or is cleared if `head` has none."""
    later = reader.scan(_SIGNED + _encode(head + 1), prefix_stop(_SIGNED))
    return {key: None for key, _ in later} | {_LAST_SIGNED: reader.get(_SIGNED + _encode(head))}


def copied_signatures(encoded: Iterable[bytes]) -> WriteBatch:
    """Return the rows that store the `encoded` block signatures, without changing which one counts as the latest.
    Raises Corrupt."""
    found = filter(None, map(_signature_in, encoded))
    return {_SIGNED + _encode(signature.number): signature.encode() for signature in found}


def upgrade_batch() -> WriteBatch:
    """Return the row that marks the chain with this release's data format, which allows the latest rules. Older
    releases refuse the chain from then on."""
    return {FORMAT_ROW: FORMAT_MARK}


def forget_batch(block: RootBlock) -> WriteBatch:
    """Return the rows that delete a block. It must not be the head."""
    return {_BLOCK + _encode(block.number): None, _NUMBER + block.hash: None}


def gap_batch(gap: Gap) -> WriteBatch:
    """Return the row of a gap."""
    return {_GAP + _encode(gap.last): _encode(gap.first) + _encode(gap.interval_s)}


def forget_gaps_batch(reader: Reader, head: Epoch) -> WriteBatch:
    """Return the rows that delete the gaps that end with block `head` or later."""
    return {_GAP + _encode(gap.last): None for gap in RootStore(reader).gaps(head)}


def kept_batch(first_kept: Epoch) -> WriteBatch:
    """Return the row that records `first_kept`, so that earlier blocks may be pruned."""
    return {KEPT_ROW: _encode(first_kept)}


def linked_batch(first: Epoch, certificate: bytes) -> WriteBatch:
    """Return the row that keeps all root blocks from `first` on from being pruned, with the members' `certificate` of
    the landmarks up to there."""
    return {LINKED_ROW: _encode(first) + certificate}


def pruned_to_batch(head: Epoch, hashes: Sequence[bytes]) -> WriteBatch:
    """Return the rows for a chain whose history up to block `head` is missing: they mark it as pruned, store
    `hashes`, which are those of the blocks just before `head`, and set this release's data format."""
    rows: WriteBatch = {
        _HASH + _encode(number): block_hash
        for number, block_hash in enumerate(hashes, head - len(hashes))
    }
    return rows | kept_batch(Epoch(head + 1)) | upgrade_batch()


def prune_batch(epoch: Epoch, row: bytes, *, keeps_hash: bool) -> WriteBatch:
    """Return the rows that delete block `epoch`, whose stored form is `row`, with its index entry and signature. With
    `keeps_hash`, its hash is stored instead. Raises Corrupt."""
    number, block_hash = _encode(epoch), _hash_in(epoch, row)
    batch: WriteBatch = dict.fromkeys((_BLOCK + number, _NUMBER + block_hash, _SIGNED + number))
    return batch | {_HASH + number: block_hash} if keeps_hash else batch


def expire_batch(reader: Reader, first: int, stop: int) -> tuple[WriteBatch, int]:
    """Return deletions for up to PRUNED_ROWS_MAX stored hashes of pruned blocks, from block `first` to before `stop`,
    and the block number at which to continue."""
    rows = reader.scan(_HASH + _encode(first), _HASH + _encode(max(first, stop)))
    batch: WriteBatch = {key: None for key, _ in islice(rows, PRUNED_ROWS_MAX)}
    return batch, _decode(max(batch)[len(_HASH) :]) + 1 if batch else first


def head_batch(epoch: Epoch) -> WriteBatch:
    """Return the row that makes an earlier block the head again."""
    return {HEAD_ROW: _encode(epoch)}


def term_batch(term: int) -> WriteBatch:
    """Return the row that begins a term."""
    return {TERM_ROW: _encode(term)}


def tickets_batch(bound: int) -> WriteBatch:
    """Return the row that reserves all tickets below `bound`."""
    return {_TICKETS: _encode(bound)}


def topology_batch(topology: Topology) -> WriteBatch:
    """Return the row that makes `topology` the last one."""
    return {TOPOLOGY_ROW: topology.encode()}


def state_rows(reader: Reader) -> dict[bytes, bytes]:
    """Return the root chain's current state as rows: the head block, the topology, the term, the role and the other
    single rows. The head block is encoded in full, so it needs no earlier row."""
    of_cluster = TOPOLOGY_ROW, CLOCK_ROW, ATTESTED_ROW, HELD_KEYS_ROW, ANCHOR_ROW, HEAD_ROW
    found = {key: reader.get(key) for key in (*_PORTABLE, *of_cluster)}
    if (head := found[HEAD_ROW]) is not None:
        found[_BLOCK + head] = RootStore(reader).head().encode()
    return {key: value for key, value in found.items() if value is not None}


def pruned_hashes(reader: Reader) -> dict[bytes, bytes]:
    """Return the rows for the HISTORY_WINDOW block hashes before the first unpruned root block. A copy of the chain
    needs them, because contracts can read them. Raises Corrupt."""
    chain = RootStore(reader)
    numbers = range(max(0, chain.first_linked() - HISTORY_WINDOW), chain.first_linked())
    hashes = chain.hashes(numbers.start, numbers.stop - 1)
    return {
        _HASH + _encode(number): block_hash
        for number, block_hash in zip(numbers, hashes, strict=True)
    }


def pruning_rows(first: Mapping[bytes, bytes], last: Mapping[bytes, bytes]) -> WriteBatch:
    """Return the rows that record how far a copy of the chain is pruned, if the source kept pruning while it was
    copied. `first` has the source's `state_rows` at the copy's head, and `last` those after that pruning.

    The certificate of landmarks is taken from either, provided that the copy has its block.
    """
    rows: WriteBatch = {
        key: row for key, row in last.items() if key == KEPT_ROW or key.startswith(_HASH)
    }
    copied = range(RootStore(MemoryStore(last)).first_linked(), _decode(first[HEAD_ROW]) + 1)
    linked = (copy[LINKED_ROW] for copy in (first, last) if LINKED_ROW in copy)
    return rows | {
        LINKED_ROW: next((row for row in linked if _decode(row[:_NUMBER_BYTES]) in copied), None)
    }


def copied_batch(rows: Iterable[bytes], head: int) -> WriteBatch:
    """Return the batch that appends `rows`, stored blocks from another database, to a chain that ends with block
    `head`. Raises Corrupt unless their numbers ascend."""
    batch: WriteBatch = {}
    for row in rows:
        try:
            header = block_rows.header_in(row)
            number = block_rows.number_in(header)
            batch |= mark_for(block_rows.own_rules(row))
        except InvalidInput as error:
            raise Corrupt(f"the root block after {head}: {error}") from error
        if number <= head:
            raise Corrupt(f"something else is in the place of root block {head + 1}")
        key, head = _encode(number), number
        batch[_BLOCK + key], batch[_NUMBER + keccak(header)], batch[HEAD_ROW] = row, key, key
    return batch


def portable_rows(reader: Reader) -> Iterator[tuple[bytes, bytes]]:
    """Yield the rows with which another cluster can continue this chain. Rows about this cluster's processes, and
    rows that can be derived, are left out."""
    yield from ((_BLOCK + _encode(number), row) for number, row in RootStore(reader).kept_rows(0))
    yield from (row for row in state_rows(reader).items() if row[0] in _PORTABLE)
    yield from pruned_hashes(reader).items()
    yield from reader.scan(_SIGNED, _SIGNED + _encode(RootStore(reader).head_number() + 1))
    for table in (AMENDMENT, _GAP, CHECKPOINT):
        yield from reader.scan(table, prefix_stop(table))


def portable_batch(reader: Reader, rows: Sequence[tuple[bytes, bytes]]) -> WriteBatch:
    """Return the batch that adds `rows`, the next part of `portable_rows`, to the chain in `reader`. Raises
    Corrupt for any other rows, and for blocks out of order.

    The audit finds blocks that are missing.
    """
    chain = RootStore(reader)
    others = {
        key: value
        for key, value in rows
        if key in _PORTABLE or key.startswith((_HASH, _SIGNED, AMENDMENT, _GAP, CHECKPOINT))
    }
    blocks = {key: value for key, value in rows if key not in others}
    head = chain.head_number() if chain.is_begun() else -1
    batch = copied_batch((value for key, value in rows if key in blocks), head)
    if not blocks.items() <= batch.items():
        raise Corrupt(f"something else is in the place of a root block after {head}")
    return batch | others


def _is_landmark(epoch: int, row: bytes) -> bool:
    try:
        return block_rows.is_landmark(row)
    except InvalidInput as error:
        raise Corrupt(f"root block {epoch}: {error}") from error


def _signature_in(row: bytes | None) -> BlockSignature | None:
    try:
        return None if row is None else BlockSignature.decode(row)
    except InvalidInput as error:
        raise Corrupt(str(error)) from error


def _hash_in(epoch: int, row: bytes) -> Hash32:
    try:
        return keccak(block_rows.header_in(row))
    except InvalidInput as error:
        raise Corrupt(f"root block {epoch}: {error}") from error


def _encode(number: int) -> bytes:
    return number.to_bytes(_NUMBER_BYTES, "big")


def _decode(encoded: bytes) -> Epoch:
    return Epoch(int.from_bytes(encoded, "big"))
