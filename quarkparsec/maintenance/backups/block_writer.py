"""Stores a cluster's new blocks in its timeline, one block file at a time.

The writer keeps nothing that it can't read again from the timeline's head. So it may be killed at any moment, and a
second one, as after a failover, only stores some blocks twice. A file counts once it has passed a restore's checks of
hashes and signatures, and has been read back.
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
    can_go_on,
    find_own,
)
from quarkparsec.network.block_range import BlockRange

COMPRESSED_BODY_BYTES_MAX: Final = 2**17
"""A range with more in its bodies comes from a chain under load, which needs the processor. Signatures hardly shrink,
and compressing them would take as long as all else that the writer does."""

Encrypt = Callable[[bytes], bytes]


class BlockSource(RootBlocks, Protocol):
    """A running cluster, as its backup reads it. All methods raise Unavailable."""

    def block_range(self, first: int, count: int, *, is_signed: bool) -> BlockRange | None:
        """About `count` blocks from `first` on. None if they are to be signed, and the cluster can't give that."""

    def certificate(self, block: int) -> Certificate | None:
        """The first stored certificate that vouches for a block; for block 0, the last one."""


class StoredEnd(NamedTuple):
    """How far the repository is."""

    timeline: int
    head: TimelineHead
    is_behind: bool
    """Whether the next file should follow at once."""
    opening: int
    """How often the writer has looked for its timeline. A deleted timeline's number is given to a new one."""


class BlockWriter:
    """The writer of one cluster."""

    def __init__(
        self,
        genesis: Genesis,
        repository: Repository,
        chain: BlockSource,
        marks: Callable[[], Sequence[str]],
        encrypt: Encrypt | None = None,
        *,
        has_begun: bool = False,
    ) -> None:
        """`marks`: those of the cluster's present secret, and then of its other ones.

        `has_begun`: whether the cluster has written to this place before.
        """
        self._has_begun: Final = has_begun
        self._genesis: Final = genesis
        self._repository: Final = repository
        self._chain: Final = chain
        self._marks: Final = marks
        self._encrypt: Final = encrypt
        self._timeline: int | None = None
        self._openings = 0
        self._is_waiting = False
        """Whether the last file has ended early, for lack of a signature."""
        self._goes_unsigned = False
        """Whether such a wait was in vain, and no signature has come since."""

    def store_next(self, now_s: int) -> StoredEnd:
        """Store the next block file, if there are new blocks. Raises QuarkparsecError."""
        marks = self._marks()
        timeline, before = self._open(marks, now_s)
        # A certificate that is read before the head is of a block that this file can have.
        certificates = self._certificates_after(before.certified)
        kept = self._chain.kept()
        if before.last.number < kept.oldest:
            head = self._after_gap(before, self._chain.block(kept.head))
        else:
            head = self._store_blocks(timeline, before, kept, certificates)
        later = [found for found in certificates if found.number > head.certified]
        shown = tuple(certificate.encode().hex() for certificate in later or certificates[-1:])
        head = replace(head, cluster=marks[0], certificates=shown)
        if head != before:
            head = replace(head, written_s=now_s)
            self._repository.write_head(timeline, head)
        is_behind = before.last.number < head.last.number < kept.head and not self._is_waiting
        return StoredEnd(timeline, head, is_behind, self._openings)

    def _open(self, marks: Sequence[str], now_s: int) -> tuple[int, TimelineHead]:
        """The cluster's timeline and its head. That is read each time: the timeline may have been deleted, or a
        copy of this cluster may write another history."""
        repository, chain = self._repository, self._chain
        if (self._has_begun or self._openings) and repository.mark() is None:
            # An empty mount point would take a new backup, on the very disk that it should outlive.
            raise Unavailable(
                f"{repository} had this backup, and has no {MARK_FILE} now; mount its disk, or name another place"
            )
        if self._timeline is not None:
            head = repository.head(self._timeline)
            if head is not None and can_go_on(head, chain, marks):
                return self._timeline, head
        self._timeline = None
        repository.claim_for(self._genesis)
        timeline = find_own(repository, chain, marks)
        timeline = timeline or begin_timeline(repository, chain, marks[0], now_s)
        head = repository.head(timeline)
        if head is None or not can_go_on(head, chain, marks):
            raise Unavailable(f"another cluster writes to timeline {timeline} of {repository}")
        self._timeline, self._openings = timeline, self._openings + 1
        return timeline, head

    def _after_gap(self, before: TimelineHead, block: RootBlock) -> TimelineHead:
        """Go on after the chain's head. Earlier blocks are of no use without a full backup before them."""
        last, time_s = BlockId.of(block), block.header.timestamp
        return TimelineHead(
            before.cluster, before.written_s, last, time_s, last.number, before.certified
        )

    def _certificates_after(self, certified: int) -> list[Certificate]:
        """The cluster's next certificates, and its last one."""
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
        # The last certificate may skip some, if there are very many. Then it waits for them.
        is_whole = len(certificates) < CERTIFICATES_MAX
        reached = [
            found
            for found in (certificates if is_whole else certificates[:-1])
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
        """Checked and packed ranges up to `head`, each with its last block, and whether that is signed."""
        while parent.number < head:
            first, count = parent.number + 1, min(RANGE_BLOCKS_MAX, head - parent.number)
            has_producer = rules_after(self._genesis, parent).producer is not None
            found = self._chain.block_range(first, count, is_signed=has_producer)
            # A follower's signature comes a moment after the blocks, and a signer may be back soon.
            self._goes_unsigned = found is None and (self._is_waiting or self._goes_unsigned)
            self._is_waiting = found is None and not self._goes_unsigned
            if self._goes_unsigned:
                found = self._chain.block_range(first, count, is_signed=False)
            if found is None:
                return
            parent = blocks_in(self._genesis, parent, found)[-1].root
            size_bytes = sum(len(body) for bodies in found.bodies for body in bodies)
            packed = found.pack(is_compressed=size_bytes <= COMPRESSED_BODY_BYTES_MAX)
            yield packed, parent, bool(found.signature)

    def _with_signature(self, head: TimelineHead, last: RootBlock) -> TimelineHead:
        """The head with the signature of its block, which an idle cluster may be able to give by now."""
        if head.signature or not head.is_unsigned or last.producer is None:
            return head
        with suppress(PrunedHistory):
            found = self._chain.block_range(last.number, 1, is_signed=True)
            if found is not None and BlockSignature.decode(found.signature).is_of(last):
                return replace(head, signature=found.signature.hex())
        return head

    def _write(self, timeline: int, parent: BlockId, last: BlockId, plain: bytes) -> None:
        stored = plain if self._encrypt is None else self._encrypt(plain)
        name = BlockFileName(parent, last, checksum_of(stored), self._encrypt is not None)
        files, path = self._repository.files, name.path(timeline)
        files.write(path, stored)
        if files.read(path, len(stored)) != stored:
            files.delete(path.rpartition("/")[0], [str(name)])
            raise Unavailable(f"{files}/{path} came back with other bytes than were written")
