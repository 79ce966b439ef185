"""Log shipping: stores a cluster's new blocks in its timeline, one block file at a time.

The writer has no state that it can't read again from the timeline's head. So it may be killed at any moment, and a
second writer, as after a failover, only stores some blocks twice. A file counts as stored once it has passed a
restore's checks of hashes and signatures, and has been read back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple, Protocol

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import BlockSignature, rules_after
from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.maintenance.backups.block_file import (
    FILE_BLOCKS,
    FILE_BYTES,
    BlockFile,
    blocks_in,
)
from quarkparsec.maintenance.backups.layout import (
    CERTIFICATES_MAX,
    MARK_FILE,
    BlockFileName,
    BlockId,
    TimelineHead,
    checksum_of,
)
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.timelines import (
    KeptBlocks,
    RootBlocks,
    begin_timeline,
    can_continue,
    find_own_timeline,
)
from quarkparsec.network.block_range import BlockRange

COMPRESSED_BODY_BYTES_MAX: Final = 2**17
"""The largest bodies of a range that are compressed.

More means a chain under load, which needs the CPU. Signatures hardly shrink, and compressing them would take as long
as all the writer's other work.
"""

Encrypt = Callable[[bytes], bytes]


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
    opening: int
    """How often the writer has opened a timeline. The number alone is ambiguous: a deleted timeline's is reused."""


class BlockWriter:
    """Writes the blocks of one cluster to a repository."""

    def __init__(
        self,
        genesis: Genesis,
        repository: Repository,
        chain: BlockSource,
        marks: Callable[[], Sequence[str]],
        encrypt: Encrypt | None = None,
        *,
        has_begun: bool = False,
        is_plain_on_purpose: bool = False,
    ) -> None:
        """Prepare to back up `chain` to `repository`. `has_begun` is whether the cluster has written there before.

        `marks` returns the cluster's identifiers: first that of its current secret, then those of its other secrets.
        Without `encrypt`, a repository with encrypted files is refused, unless `is_plain_on_purpose`.
        """
        self._is_plain_by_default: Final = encrypt is None and not is_plain_on_purpose
        self._has_begun: Final = has_begun
        self._genesis: Final = genesis
        self._repository: Final = repository
        self._chain: Final = chain
        self._marks: Final = marks
        self._encrypt: Final = encrypt
        self._timeline: int | None = None
        self._openings = 0
        self._awaits_signature = False
        """Whether the last file ended early, because a signature was missing."""
        self._writes_unsigned = False
        """Whether the signature was still missing on the next attempt, so that ranges are stored unsigned for now."""

    def store_next(self, now_s: int) -> StoredEnd:
        """Back up the next new blocks as one file, if there are any, and update head.json, which records the
        progress.

        If blocks were pruned before they could be stored, the backup skips to the chain's latest block. Raises
        QuarkparsecError.
        """
        marks = self._marks()
        timeline, before = self._open(marks, now_s)
        # Read the certificates before the chain's head, so that this file can include their blocks.
        certificates = self._certificates_after(before.certified)
        kept = self._chain.kept()
        if before.last.number < kept.oldest:
            head = self._head_after_gap(before, self._chain.block(kept.head))
        else:
            head = self._store_blocks(timeline, before, kept, certificates)
        later = [found for found in certificates if found.number > head.certified]
        for_head = tuple(certificate.encode().hex() for certificate in later or certificates[-1:])
        exempt = tuple(contract.hex() for contract in kept.exempt)
        head = replace(head, cluster=marks[0], certificates=for_head, exempt=exempt)
        if head != before:
            head = replace(head, written_s=now_s)
            self._repository.write_head(timeline, head)
        is_behind = (
            before.last.number < head.last.number < kept.head and not self._awaits_signature
        )
        return StoredEnd(timeline, head, is_behind, self._openings)

    def _open(self, marks: Sequence[str], now_s: int) -> tuple[int, TimelineHead]:
        """Find or create the timeline, this cluster's own history in the repository. Return its number and head.json.

        That file is read each time: the timeline may have been deleted, or a copy of this cluster may be writing
        another history.
        """
        repository, chain = self._repository, self._chain
        if (self._has_begun or self._openings) and repository.mark() is None:
            # An unmounted mount point would silently get a new backup, on the disk that the backup should outlive.
            raise Unavailable(
                f"{repository} had this backup, and has no {MARK_FILE} now; mount its disk, or name another place"
            )
        if self._timeline is not None:
            head = repository.head(self._timeline)
            if head is not None and can_continue(head, chain, marks):
                return self._timeline, head
        self._timeline = None
        repository.claim_for(self._genesis)
        if self._is_plain_by_default:
            repository.check_is_unencrypted()
        timeline = find_own_timeline(repository, chain, marks)
        timeline = timeline or begin_timeline(repository, chain, marks[0], now_s)
        head = repository.head(timeline)
        if head is None or not can_continue(head, chain, marks):
            raise Unavailable(f"another cluster writes to timeline {timeline} of {repository}")
        self._timeline, self._openings = timeline, self._openings + 1
        return timeline, head

    def _head_after_gap(self, before: TimelineHead, block: RootBlock) -> TimelineHead:
        """Return the head.json that follows `before` if blocks were pruned before they could be backed up.

        It skips to `block`, and records the gap. The blocks in between are of no use without a full backup before
        them.
        """
        last, time_s = BlockId.of(block), block.header.timestamp
        return TimelineHead(
            before.cluster, before.written_s, last, time_s, last.number, before.certified
        )

    def _certificates_after(self, certified: int) -> list[Certificate]:
        """Return the certificates after block `certified`, CERTIFICATES_MAX at most, ending with the latest."""
        last, found = self._chain.certificate(0), list[Certificate]()
        if last is None:
            return []
        while certified < last.number and len(found) < CERTIFICATES_MAX - 1:
            following = self._chain.certificate(certified + 1)
            if following is None or following.number >= last.number:
                break
            found.append(following)
            certified = following.number
        return [*found, last]

    def _store_blocks(
        self,
        timeline: int,
        before: TimelineHead,
        kept: KeptBlocks,
        certificates: Sequence[Certificate],
    ) -> TimelineHead:
        """Write one file with the next blocks after those that `before`, the present head.json, records.

        The file also gets those `certificates` that its blocks reach. Returns the new contents of head.json. Without
        new blocks, no file is written.
        """
        last, ranges = self._chain.block(before.last.number), list[bytes]()
        is_unsigned = False
        for packed, block, is_signed in self._ranges_after(last, kept.head):
            ranges.append(packed)
            last, is_unsigned = block, not is_signed
            size_bytes = sum(map(len, ranges))
            if size_bytes >= FILE_BYTES or last.number - before.last.number >= FILE_BLOCKS:
                break
        if not ranges:
            return self._with_signature(before, last)
        # A full list may omit certificates before the latest one. Then that is stored later, after the omitted ones.
        is_complete = len(certificates) < CERTIFICATES_MAX
        reached = [
            found
            for found in (certificates if is_complete else certificates[:-1])
            if before.certified < found.number <= last.number
        ]
        encoded = [certificate.encode() for certificate in reached]
        file = BlockFile(self._genesis.hash, ranges, encoded, kept.follows)
        self._write(timeline, before.last, BlockId.of(last), file.encode())
        return replace(
            before,
            last=BlockId.of(last),
            last_time_s=last.header.timestamp,
            certified=reached[-1].number if reached else before.certified,
            is_unsigned=is_unsigned,
            signature="",
        )

    def _ranges_after(
        self, parent: RootBlock, head: int
    ) -> Iterator[tuple[bytes, RootBlock, bool]]:
        """Yield verified block ranges from `parent` to block `head`, as (packed range, last block, is signed).

        If the producer's signature isn't available, this stops. If it is still missing at the next call, the blocks
        are yielded unsigned.
        """
        while parent.number < head:
            first, count = parent.number + 1, min(RANGE_BLOCKS_MAX, head - parent.number)
            has_producer = rules_after(self._genesis, parent).producer is not None
            found = self._chain.block_range(first, count, is_signed=has_producer)
            # Wait once: a follower gets the signature just after the blocks, and a remote signer may recover soon.
            self._writes_unsigned = found is None and (
                self._awaits_signature or self._writes_unsigned
            )
            self._awaits_signature = found is None and not self._writes_unsigned
            if self._writes_unsigned:
                found = self._chain.block_range(first, count, is_signed=False)
            if found is None:
                return
            parent = blocks_in(self._genesis, parent, found)[-1].root
            size_bytes = sum(len(body) for bodies in found.bodies for body in bodies)
            packed = found.pack(is_compressed=size_bytes <= COMPRESSED_BODY_BYTES_MAX)
            yield packed, parent, bool(found.signature)

    def _with_signature(self, head: TimelineHead, last: RootBlock) -> TimelineHead:
        """Return `head` with the signature of its block `last`, if that was missing and has become available."""
        if head.signature or not head.is_unsigned or last.producer is None:
            return head
        with suppress(PrunedHistory):
            found = self._chain.block_range(last.number, 1, is_signed=True)
            if found is not None and BlockSignature.decode(found.signature).is_of(last):
                return replace(head, signature=found.signature.hex())
        return head

    def _write(self, timeline: int, parent: BlockId, last: BlockId, plain: bytes) -> None:
        """Encrypt and store a block file, and read it back. If the bytes differ, delete it and raise Unavailable."""
        stored = plain if self._encrypt is None else self._encrypt(plain)
        name = BlockFileName(parent, last, checksum_of(stored), self._encrypt is not None)
        files, path = self._repository.files, name.path(timeline)
        files.write(path, stored)
        if files.read(path, len(stored)) != stored:
            files.delete(path.rpartition("/")[0], [str(name)])
            raise Unavailable(f"{files}/{path} was read back with other bytes than were written")
