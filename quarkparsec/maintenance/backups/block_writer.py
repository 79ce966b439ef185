"""Log shipping: stores a cluster's new blocks in its timeline, one block file at a time.

The writer has no state that it can't read again from the timeline's head. So it may be killed at any moment, and a
second writer, as after a failover, only stores some blocks twice. A file counts as stored once it has passed a
restore's checks of hashes and signatures, and has been read back.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple, Protocol

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import BlockSignature, rules_after
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.maintenance.backups.block_file import (
    FILE_BLOCKS,
    FILE_BYTES,
    BlockFile,
    blocks_in,
)
from quarkparsec.maintenance.backups.layout import (
    CERTIFICATES_MAX,
    BlockFileName,
    BlockId,
    TimelineHead,
    checksum_of,
    keys_checksum,
)
from quarkparsec.maintenance.backups.ownership import OpenTimeline, Owner, TimelineOpener
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.timelines import KeptBlocks, RootBlocks
from quarkparsec.network.block_range import BlockRange

COMPRESSED_BODY_BYTES_MAX: Final = 2**17
"""The largest bodies of a range that are compressed.

More means a chain under load, which needs the CPU. Signatures hardly shrink, and compressing them would take as long
as all the writer's other work.
"""


class Encryption(Protocol):
    """The public keys of a backup."""

    @property
    def texts(self) -> Sequence[str]:
        """The keys, as the operator has written them."""

    def encrypt(self, plain: bytes) -> bytes:
        """Encrypt a file to all keys."""


class BlockSource(RootBlocks, Protocol):
    """The interface through which a backup reads a running cluster. All methods raise Unavailable."""

    def block_range(self, first: int, count: int, *, is_signed: bool) -> BlockRange | None:
        """Return about `count` blocks from `first` on; None if `is_signed`, and no signature is available."""

    def certificate(self, block: int) -> Certificate | None:
        """Return the first stored certificate that covers `block`; for block 0, the latest certificate."""


class StoredEnd(NamedTuple):
    """The progress of the backup after one `store_next`."""

    timeline: int
    head: TimelineHead
    is_behind: bool
    """Whether more blocks are ready, so that the next file should be written at once."""
    awaits_signature: bool
    """Whether the next block is held back for one round, because its signature is missing."""


class _Range(NamedTuple):
    """A verified block range."""

    packed: bytes
    last: RootBlock
    is_signed: bool


class _NewFile(NamedTuple):
    """A block file that is ready to be stored."""

    name: BlockFileName
    stored: bytes
    last_range: _Range
    certified: int
    """The block of its last certificate; 0 if it has none."""


class BlockWriter:
    """Writes the blocks of one cluster to a repository. All methods raise QuarkparsecError, OSError.

    One thread calls `store_next`. Another may read `progress` and `failure`, and call the other methods.
    """

    def __init__(
        self,
        owner: Owner,
        repository: Repository,
        chain: BlockSource,
        encryption: Encryption | None = None,
    ) -> None:
        """Prepare to back up `chain`, which is that of `owner`, to `repository`."""
        self.repository: Final = repository
        self.chain: Final = chain
        self.recipients: Final = encryption.texts if encryption else ()
        self.opener: Final = TimelineOpener(owner, repository, chain, is_plain=not encryption)
        self.progress: OpenTimeline | None = None
        """The timeline with its last known head.json; None until one has been opened."""
        self.failure: QuarkparsecError | OSError | None = None
        """Why the last `store_next` has failed, if it has."""
        self._owner: Final = owner
        self._encryption: Final = encryption
        self._unrecorded: tuple[int, _NewFile] | None = None
        """The file that head.json doesn't record yet, after its `OpenTimeline.opening`. A failed round is repeated
        with the same file, so that it leaves no copies."""
        self._awaits_signature = False
        """Whether the last file ended early, because a signature was missing."""
        self._writes_unsigned = False
        """Whether the signature was still missing on the next attempt, so that ranges are stored unsigned for now."""

    def store_next(self, now_s: int) -> StoredEnd:
        """Back up the next new blocks as one file, if there are any, and update head.json, which records the
        progress.

        If blocks were pruned before they could be stored, the backup skips to the chain's latest block.
        """
        try:
            end, self.failure = self._store_next(now_s), None
        except (QuarkparsecError, OSError) as error:
            self.failure = error
            raise
        return end

    def store_again(self, timeline: int, after: int, last: int) -> None:
        """Store the blocks from `after` + 1 to `last` in `timeline`, which has lost their files.

        Raises PrunedHistory if the chain no longer has them.
        """
        parent = self.chain.block(after)
        while parent.number < last:
            ranges = _up_to_one_file(parent, self._ranges_after(parent, last, may_wait=False))
            # A lost file may have had certificates of earlier blocks, which came late.
            certified = max(0, parent.number - FILE_BLOCKS)
            certificates = [*self._certificates_between(certified, ranges[-1].last.number + 1)]
            self._write(timeline, self._encode(parent, ranges, certificates, self.chain.kept()))
            parent = ranges[-1].last

    def _store_next(self, now_s: int) -> StoredEnd:
        opened = self.progress = self.opener.open(now_s)
        before = opened.head
        self.opener.note_own(before.last)
        # Read the certificates before the chain's head, so that this file can include their blocks.
        certificates = self._certificates_for_head(before.certified)
        kept = self.chain.kept()
        if before.last.number < kept.oldest:
            head = _head_after_gap(before, self.chain.block(kept.head))
        else:
            head = self._store_blocks(opened, kept, certificates)
        later = [found for found in certificates if found.number > head.certified]
        keys = keys_checksum(self.recipients)
        head = replace(
            head,
            cluster=self._owner.marks()[0],
            certificates=tuple(found.encode().hex() for found in later or certificates[-1:]),
            exempt=tuple(contract.hex() for contract in kept.exempt),
            record=opened.record,
            keys=keys,
        )
        if before.keys not in (None, keys):
            head = replace(head, other_keys_end=before.last.number)
        if head.last != before.last:
            self.opener.note_own(before.last, head.last)
        if head != before:
            head = replace(head, written_s=now_s)
            self.repository.write_head(opened.number, head)
        self.progress, self._unrecorded = opened._replace(head=head), None
        is_behind = (
            before.last.number < head.last.number < kept.head and not self._awaits_signature
        )
        return StoredEnd(opened.number, head, is_behind, self._awaits_signature)

    def _certificates_for_head(self, certified: int) -> list[Certificate]:
        """Return the certificates after block `certified`, CERTIFICATES_MAX at most, ending with the latest."""
        last = self.chain.certificate(0)
        if last is None:
            return []
        earlier = self._certificates_between(certified, last.number)
        return [*islice(earlier, CERTIFICATES_MAX - 1), last]

    def _certificates_between(self, after: int, before: int) -> Iterator[Certificate]:
        """Yield the chain's certificates of the blocks between `after` and `before`, without those two."""
        while after + 1 < before:
            following = self.chain.certificate(after + 1)
            if following is None or following.number >= before:
                return
            yield following
            after = following.number

    def _store_blocks(
        self, opened: OpenTimeline, kept: KeptBlocks, certificates: Sequence[Certificate]
    ) -> TimelineHead:
        """Write one file with the next blocks of the timeline `opened`, and return the new contents of head.json.

        The file also gets those `certificates` that its blocks reach. Without new blocks, no file is written.
        """
        before = opened.head
        opening, file = self._unrecorded or (0, None)
        if file is None or (opening, file.name.parent) != (opened.opening, before.last):
            parent = self.chain.block(before.last.number)
            ranges = _up_to_one_file(parent, self._ranges_after(parent, kept.head, may_wait=True))
            if not ranges:
                return self._with_signature(before, parent)
            # A full list may omit certificates before the latest one. Then that is stored later, after those.
            is_complete = len(certificates) < CERTIFICATES_MAX
            reached = [
                found
                for found in (certificates if is_complete else certificates[:-1])
                if before.certified < found.number <= ranges[-1].last.number
            ]
            file = self._encode(parent, ranges, reached, kept)
            self._unrecorded = opened.opening, file
        self._write(opened.number, file)
        return replace(
            before,
            last=file.name.last,
            last_time_s=file.last_range.last.header.timestamp,
            certified=max(before.certified, file.certified),
            is_unsigned=not file.last_range.is_signed,
            signature="",
        )

    def _ranges_after(self, parent: RootBlock, head: int, *, may_wait: bool) -> Iterator[_Range]:
        """Yield verified block ranges from `parent` to block `head`. One whose signature isn't available is unsigned.

        With `may_wait`, this stops at such a range instead, unless the last call has stopped there, too.
        """
        genesis = self._owner.genesis
        while parent.number < head:
            first, count = parent.number + 1, min(RANGE_BLOCKS_MAX, head - parent.number)
            has_producer = rules_after(genesis, parent).producer is not None
            found = self.chain.block_range(first, count, is_signed=has_producer)
            if may_wait and self._waits_for_signature(is_missing=found is None):
                return
            found = found or self.chain.block_range(first, count, is_signed=False)
            if found is None:
                raise Unavailable(f"the cluster doesn't give block {first}")
            parent = blocks_in(genesis, parent, found)[-1].root
            size_bytes = sum(len(body) for bodies in found.bodies for body in bodies)
            packed = found.pack(is_compressed=size_bytes <= COMPRESSED_BODY_BYTES_MAX)
            yield _Range(packed, parent, bool(found.signature))

    def _waits_for_signature(self, *, is_missing: bool) -> bool:
        """Note whether the next range's signature `is_missing`, and return whether to wait for that.

        The writer waits once: a follower gets the signature just after the blocks, and a remote signer may recover.
        """
        self._writes_unsigned = is_missing and (self._awaits_signature or self._writes_unsigned)
        self._awaits_signature = is_missing and not self._writes_unsigned
        return self._awaits_signature

    def _with_signature(self, head: TimelineHead, last: RootBlock) -> TimelineHead:
        """Return `head` with the signature of its block `last`, if that was missing and has become available."""
        if head.signature or not head.is_unsigned or last.producer is None or not last.number:
            return head
        with suppress(PrunedHistory):
            found = self.chain.block_range(last.number, 1, is_signed=True)
            if found is not None and BlockSignature.decode(found.signature).is_of(last):
                return replace(head, signature=found.signature.hex())
        return head

    def _encode(
        self,
        parent: RootBlock,
        ranges: Sequence[_Range],
        certificates: Sequence[Certificate],
        kept: KeptBlocks,
    ) -> _NewFile:
        """Build the file with `certificates` and with `ranges`, which follow `parent`, and encrypt it."""
        packed, encoded = (
            [found.packed for found in ranges],
            [*map(Certificate.encode, certificates)],
        )
        plain = BlockFile(self._owner.genesis.hash, packed, encoded, kept.follows).encode()
        stored = self._encryption.encrypt(plain) if self._encryption else plain
        ends = BlockId.of(parent), BlockId.of(ranges[-1].last)
        name = BlockFileName(*ends, checksum_of(stored), is_encrypted=bool(self._encryption))
        return _NewFile(name, stored, ranges[-1], certificates[-1].number if certificates else 0)

    def _write(self, timeline: int, file: _NewFile) -> None:
        """Store a block file, and read it back. If the bytes differ, delete it and raise Unavailable."""
        files, path = self.repository.files, file.name.path(timeline)
        files.write(path, file.stored)
        if files.read(path, len(file.stored)) != file.stored:
            files.delete(path.rpartition("/")[0], [str(file.name)])
            raise Unavailable(f"{files}/{path} was read back with other bytes than were written")


def _up_to_one_file(parent: RootBlock, ranges: Iterator[_Range]) -> list[_Range]:
    """Return as many of `ranges`, which follow `parent`, as belong in one block file."""
    taken, size_bytes = [], 0
    for found in ranges:
        taken.append(found)
        size_bytes += len(found.packed)
        if size_bytes >= FILE_BYTES or found.last.number - parent.number >= FILE_BLOCKS:
            break
    return taken


def _head_after_gap(before: TimelineHead, block: RootBlock) -> TimelineHead:
    """Return the head.json that follows `before` if blocks were pruned before they could be backed up.

    It skips to `block`, and records the gap. The blocks in between are of no use without a full backup before them.
    """
    last, time_s = BlockId.of(block), block.header.timestamp
    return replace(
        before, last=last, last_time_s=time_s, gap_end=last.number, is_unsigned=False, signature=""
    )
