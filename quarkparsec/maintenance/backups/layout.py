"""The layout of a backup repository: the names of its files, and its JSON records.

    repository.json                                        the format, and the chain
    timelines/1/timeline.json                              the cluster that created the timeline, and its parent
    timelines/1/head.json                                  its last stored block; the only file that is replaced
    timelines/1/full/BLOCK-TIME-CHECKSUM.qpbackup          a full backup
    timelines/1/full/BLOCK-TIME-CHECKSUM.json              its manifest, which is written once it is verified
    timelines/1/blocks/GROUP/FIRST-LAST-PARENT-HASH-CHECKSUM.qpblocks

An encrypted file also ends with `.age`. The cluster can't read it, so names and records hold all that writing and
retention need. A name has its file's checksum, so two writers never store different bytes under one name.
"""

import hashlib
import re
from collections.abc import Collection
from typing import Annotated, Final, NamedTuple

from msgspec import Meta, Struct

from quarkparsec.chain.block import RootBlock
from quarkparsec.root.live_spreading import EXEMPT_MAX

REPOSITORY_FORMAT: Final = 1

GROUP_BLOCKS: Final = 10_000
"""The block files that start within this many blocks share a folder, so no listing has all files.

No single file has this many blocks.
"""

CERTIFICATES_MAX: Final = 64
"""The most certificates in one head. Members certify checkpoints, boundary blocks and the last block."""

MARK_FILE: Final = "repository.json"
TIMELINES_FOLDER: Final = "timelines"
ENCRYPTED_SUFFIX: Final = ".age"

_HASH_BYTES: Final = 8
_CHECKSUM_DIGITS: Final = 32
_BLOCK_FILE: Final = re.compile(
    r"([0-9]{12,19})-([0-9]{12,19})-([0-9a-f]{16})-([0-9a-f]{16})-([0-9a-f]{32})\.qpblocks(\.age)?"
)
_FULL_FILE: Final = re.compile(r"([0-9]{12,19})-([0-9]{1,19})-[0-9a-f]{32}(?=\.)")

_Number = Annotated[int, Meta(ge=0, lt=2**62)]
_Time = Annotated[int, Meta(ge=0, lt=2**37)]
_Address = Annotated[str, Meta(pattern=r"^[0-9a-f]{40}\Z")]
_Hex = Annotated[str, Meta(pattern=r"^([0-9a-f]{2})*\Z")]


class BlockId(Struct, frozen=True):
    """A block's number and a prefix of its hash: enough to distinguish histories, but not a proof."""

    number: _Number
    hash: _Hex

    @classmethod
    def of(cls, block: RootBlock) -> BlockId:
        """Return the id of the root `block`."""
        return cls(block.number, short_hash(block.hash))


class RepositoryMark(Struct, frozen=True):
    """The contents of `repository.json`: the format, and the chain that the repository belongs to."""

    format: int
    chain_id: int = 0
    genesis_hash: str = ""


class TimelineRecord(Struct, frozen=True):
    """The contents of `timeline.json`. The cluster that creates this file owns the timeline."""

    cluster: str
    begun_s: _Time
    start: BlockId
    """The block that the timeline's first block file follows."""
    parent: _Number = 0
    """The earlier timeline that has the blocks up to `start`; 0 if there is none."""

    @property
    def fingerprint(self) -> str:
        """A checksum that distinguishes this timeline from one with the same number in another repository."""
        return checksum_of(f"{self.cluster} {self.begun_s} {self.start.hash}".encode())


class TimelineHead(Struct, frozen=True):
    """The contents of `head.json`: how far a timeline's blocks are backed up.

    It is written after a block file, so a restore notices if that file is missing.
    """

    cluster: str
    written_s: _Time
    last: BlockId
    last_time_s: _Time
    """The timestamp of the last block."""
    gap_end: _Number = 0
    """The last block that was pruned before it could be stored; 0 if none was."""
    certified: _Number = 0
    """The last block whose certificate is in a block file."""
    certificates: Annotated[tuple[_Hex, ...], Meta(max_length=CERTIFICATES_MAX)] = ()
    """The certificates after `certified`, in order; if there are none, the members' latest certificate."""
    is_unsigned: bool = False
    """Whether the file with the last block lacks that block's signature."""
    signature: _Hex = ""
    """The producer's signature of an unsigned last block, once it is available."""
    exempt: Annotated[tuple[_Address, ...], Meta(max_length=EXEMPT_MAX)] | None = None
    """The contracts that the cluster has exempted from spreading; None until the timeline's first round has ended."""
    record: TimelineRecord | None = None
    """A copy of `timeline.json`. That file is written once, so a rule that deletes old files reaches it first."""
    keys: str | None = None
    """The `keys_checksum` of the last writer's recipients; None if that writer was too old to record them."""
    other_keys_end: _Number = 0
    """The last block whose file may be encrypted to other recipients than `keys`, or not at all."""


class Manifest(Struct, frozen=True):
    """The record of a full backup that has been verified, stored, and read back."""

    block: BlockId
    block_time_s: _Time
    made_s: _Time
    size_bytes: _Number
    sha256: Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]
    """The checksum of the stored file."""
    recipients: tuple[str, ...] = ()
    """The public keys to which the file is encrypted."""
    origin: str = ""
    """The `TimelineRecord.fingerprint` of the timeline for which the backup was made."""

    @classmethod
    def from_name(cls, name: str, size_bytes: int) -> Manifest | None:
        """Return what the `name` and the size of a full backup's file tell of its lost manifest; None for any other
        name. The block has no hash, its time is the backup's, and the checksum is only a prefix."""
        found = parse_full_name(name)
        if found is None:
            return None
        checksum, recipients = (
            found.stem[-_CHECKSUM_DIGITS:],
            ("unknown",) * name.endswith(ENCRYPTED_SUFFIX),
        )
        full = cls(
            BlockId(found.block, ""), found.made_s, found.made_s, size_bytes, checksum, recipients
        )
        return full if full.file_name == name else None

    @property
    def is_guessed(self) -> bool:
        """Whether this is from `from_name`."""
        return not self.block.hash

    @property
    def stem(self) -> str:
        """The common prefix of the names of the backup's file and of this manifest."""
        return f"{self.block.number:012}-{self.made_s}-{self.sha256[:_CHECKSUM_DIGITS]}"

    @property
    def file_name(self) -> str:
        """The name of the backup's file."""
        return f"{self.stem}.qpbackup{ENCRYPTED_SUFFIX * bool(self.recipients)}"


class BlockFileName(NamedTuple):
    """The fields in the name of a block file."""

    parent: BlockId
    """The block before the file's first block."""
    last: BlockId
    checksum: str
    is_encrypted: bool

    @property
    def first(self) -> int:
        """The number of the file's first block."""
        return self.parent.number + 1

    def __str__(self) -> str:
        return (
            f"{self.first:012}-{self.last.number:012}-{self.parent.hash}-{self.last.hash}-{self.checksum}"
            f".qpblocks{ENCRYPTED_SUFFIX * self.is_encrypted}"
        )

    def path(self, timeline: int) -> str:
        """Return the file's path in the repository, as part of `timeline`."""
        return f"{group_folder(timeline, group_of(self.first))}/{self}"


def parse_block_file_name(name: str) -> BlockFileName | None:
    """Parse the `name` of a block file; None for any other name."""
    found = _BLOCK_FILE.fullmatch(name)
    if found is None or not 0 < int(found[1]) <= int(found[2]):
        return None
    parent, last = BlockId(int(found[1]) - 1, found[3]), BlockId(int(found[2]), found[4])
    return BlockFileName(parent, last, found[5], bool(found[6]))


class FullName(NamedTuple):
    """The fields in the name of a full backup's file, of its manifest, or of a temporary file of either."""

    block: int
    made_s: int
    stem: str


def parse_full_name(name: str) -> FullName | None:
    """Parse the `name` of a full backup's file, manifest or temporary file; None for any other name."""
    found = _FULL_FILE.match(name)
    return None if found is None else FullName(int(found[1]), int(found[2]), found[0])


def keys_checksum(recipients: Collection[str]) -> str:
    """Return a checksum that identifies the set of `recipients`; empty if there are none."""
    return checksum_of("\n".join(sorted(set(recipients))).encode()) if recipients else ""


def short_hash(block_hash: bytes) -> str:
    """Return the hex prefix of `block_hash` that file names and records use."""
    return block_hash[:_HASH_BYTES].hex()


def checksum_of(stored: bytes) -> str:
    """Return the truncated SHA-256 of `stored`, as it appears in the name of a block file."""
    return hashlib.sha256(stored).hexdigest()[:_CHECKSUM_DIGITS]


def group_of(first_block: int) -> int:
    """Return the group of a block file that starts with `first_block`. A group is named by its lowest block."""
    return first_block // GROUP_BLOCKS * GROUP_BLOCKS


def timeline_folder(timeline: int) -> str:
    """Return the folder with all files of `timeline`."""
    return f"{TIMELINES_FOLDER}/{timeline}"


def full_folder(timeline: int) -> str:
    """Return the folder with the full backups of `timeline`."""
    return f"{timeline_folder(timeline)}/full"


def blocks_folder(timeline: int) -> str:
    """Return the folder with the groups of block files of `timeline`."""
    return f"{timeline_folder(timeline)}/blocks"


def group_folder(timeline: int, group: int) -> str:
    """Return the folder with the block files of `group` in `timeline`."""
    return f"{blocks_folder(timeline)}/{group:012}"
