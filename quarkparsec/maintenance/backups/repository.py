"""Reads and writes a repository's records, through the few operations that folders and buckets share."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.errors import (
    Corrupt,
    Incompatible,
    InvalidInput,
    Rejected,
    Unavailable,
    malformed_as,
)
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import (
    BlockFileName,
    FullName,
    Manifest,
    RepositoryMark,
    TimelineHead,
    TimelineRecord,
)

RECORD_BYTES_MAX: Final = 4 * 2**20
"""The size limit of a record. The largest is a head whose certificates all have the most signatures."""

READS_MAX: Final = 2
"""How often a file is read before it counts as damaged. Its bytes may have changed only on their way."""


class PlaceFull(Unavailable):
    """A repository's disk or bucket has no room for a file."""


class Files(Protocol):
    """The storage under a repository, addressed by relative paths. Its `str` is its location, without credentials.

    All methods raise Unavailable, in particular PlaceFull, and Rejected if the operator must intervene.
    """

    @property
    def can_be_unmounted(self) -> bool:
        """Whether the storage may look empty only because its disk isn't mounted."""

    def read(self, path: str, bytes_max: int) -> bytes | None:
        """Return the file at `path`; None if there is none. Raises Corrupt if it is larger than `bytes_max`."""

    def download(self, path: str, start: int = 0) -> Iterator[bytes]:
        """Yield the contents of `path` from byte `start` on, in pieces. Raises Corrupt if the file is missing."""

    def write(self, path: str, contents: bytes) -> None:
        """Create or replace a file, atomically and durably."""

    def create(self, path: str, contents: bytes) -> None:
        """Create a file like `write`, but leave an existing file unchanged."""

    def list(self, folder: str) -> Mapping[str, int]:
        """Return the names and sizes of the direct children of `folder`. A subfolder has the size 0."""

    def delete(self, folder: str, names: Sequence[str]) -> None:
        """Delete the files `names` in `folder`, ignoring those that don't exist."""


class Repository:
    """A backup repository. All methods raise the errors of `Files`."""

    def __init__(self, files: Files) -> None:
        self.files: Final = files

    def __str__(self) -> str:
        return str(self.files)

    def mark(self) -> RepositoryMark | None:
        """Read `repository.json`; None if it doesn't exist, or is damaged beside timelines.

        Raises Incompatible, and Corrupt for an unknown file of that name in a place without timelines.
        """
        try:
            mark = self._read(layout.MARK_FILE, RepositoryMark)
        except Corrupt:
            if not self.timelines():
                raise
            return None
        if mark is not None and mark.format != layout.REPOSITORY_FORMAT:
            raise Incompatible(
                f"{self} has format {mark.format}, and this release knows format "
                f"{layout.REPOSITORY_FORMAT}; use the release that wrote it"
            )
        return mark

    def check_exists(self) -> None:
        """Raise InvalidInput if the location holds no repository, and Incompatible if it has another format."""
        if self.mark() is None and not self.timelines():
            raise InvalidInput(
                f"{self} is not a file, and has no continuous backup; name the file of one backup, "
                "or the place of --backup-to"
            )

    def check_chain(self, genesis: Genesis) -> None:
        """Raise Rejected if the repository is for another chain."""
        mark = self.mark()
        if mark is not None and mark.genesis_hash != data(genesis.hash):
            raise Rejected(
                f"{self} has the backups of another chain, with the chain id {mark.chain_id} and the genesis hash "
                f"{mark.genesis_hash[:66]}; give each chain a place of its own"
            )

    def check_is_unencrypted(self) -> None:
        """Raise InvalidInput if any timeline is encrypted. Plain files beside it would expose the same chain."""
        if self.is_encrypted():
            raise InvalidInput(
                f"{self} has backups that are encrypted; name the public keys with --backup-recipients, "
                "or on several hosts as backup.recipients in each cluster.json. "
                "A backup without encryption needs a place of its own"
            )

    def is_encrypted(self) -> bool:
        """Return whether any timeline has encrypted files, or a writer that encrypts."""
        return any(map(self._is_encrypted, reversed(self.timelines())))

    def _is_encrypted(self, timeline: int) -> bool:
        head, fulls = self.head(timeline), self.files.list(layout.full_folder(timeline))
        if (head and head.keys) or any(layout.ENCRYPTED_SUFFIX in name for name in fulls):
            return True
        # A head that records its keys would name them, so the block files needn't be listed.
        return (head is None or head.keys is None) and any(
            name.is_encrypted for name in self.last_block_files(timeline)
        )

    def claim_for(self, genesis: Genesis) -> None:
        """Mark the repository as that of the chain of `genesis`, unless it has a mark.

        Raises Rejected if it belongs to another chain.
        """
        if self.mark() is None:
            mark = RepositoryMark(layout.REPOSITORY_FORMAT, genesis.chain_id, data(genesis.hash))
            self.files.create(layout.MARK_FILE, _encode(mark))
            if self.mark() is None:  # a damaged file is in the way
                self.files.write(layout.MARK_FILE, _encode(mark))
        self.check_chain(genesis)

    # --- timelines

    def timelines(self) -> list[int]:
        """Return the numbers of all timelines, in ascending order."""
        return _numbers_in(self.files.list(layout.TIMELINES_FOLDER))

    def record(self, timeline: int) -> TimelineRecord | None:
        """Read the `timeline.json` of `timeline`, or else its copy in head.json; None if neither can be read."""
        if record := self._read_if_valid(_record_path(timeline), TimelineRecord):
            return record
        head = self.head(timeline)
        return head.record if head else None

    def claim_timeline(self, timeline: int, record: TimelineRecord) -> bool:
        """Try to create `timeline` with `record`. Return False if another writer has created it first."""
        self.files.create(_record_path(timeline), _encode(record))
        return self.record(timeline) == record

    def mend_record(self, timeline: int, record: TimelineRecord) -> None:
        """Write `record` as the `timeline.json` of `timeline`, if that file is missing or malformed."""
        if self._read_if_valid(_record_path(timeline), TimelineRecord) is None:
            self.files.write(_record_path(timeline), _encode(record))

    def head(self, timeline: int) -> TimelineHead | None:
        """Read the `head.json` of `timeline`; None if it is missing or malformed."""
        return self._read_if_valid(f"{layout.timeline_folder(timeline)}/head.json", TimelineHead)

    def write_head(self, timeline: int, head: TimelineHead) -> None:
        """Replace the `head.json` of `timeline`."""
        self.files.write(f"{layout.timeline_folder(timeline)}/head.json", _encode(head))

    # --- full backups

    def full_backups(self, timeline: int) -> list[Manifest]:
        """Return the verified full backups that were made for `timeline` and are complete, oldest first."""
        return [*self.latest_full_backups(timeline)][::-1]

    def latest_full_backups(self, timeline: int, last: int | None = None) -> Iterator[Manifest]:
        """Yield the `full_backups` of `timeline` up to block `last`, newest first.

        A manifest is read only when its turn comes, because a timeline may have a thousand.
        """
        record = self.record(timeline)
        for _, full in self._read_manifests(timeline, last):
            if full and (record is None or full.origin == record.fingerprint):
                yield full

    def guessed_full_backups(self, timeline: int, last: int | None = None) -> Iterator[Manifest]:
        """Yield the full backups of `timeline` up to block `last` whose manifest is lost or damaged, newest first."""
        folder = layout.full_folder(timeline)
        for name, size_bytes in sorted(self.files.list(folder).items(), reverse=True):
            full = Manifest.from_name(name, size_bytes)
            is_wanted = full and (last is None or full.block.number <= last)
            if (
                full
                and is_wanted
                and not self._read_if_valid(f"{folder}/{full.stem}.json", Manifest)
            ):
                yield full

    def foreign_full_backups(self, timeline: int) -> list[Manifest]:
        """Return the full backups that were copied into the folder of `timeline` from another history or chain."""
        own = self.full_backups(timeline)
        return [full for _, full in self._read_manifests(timeline) if full and full not in own]

    def broken_full_backups(self, timeline: int) -> list[FullName]:
        """Return the full backups of `timeline` whose manifest is damaged, or whose file is missing or cut short."""
        broken = [name for name, full in self._read_manifests(timeline) if full is None]
        # Others have only expired while they were being read.
        return sorted(set(broken).intersection(self.manifest_names(timeline))) if broken else []

    def manifest_names(self, timeline: int) -> list[FullName]:
        """Return the names of the manifests in `timeline`, oldest first. None of them is read."""
        return _manifest_names_in(self.files.list(layout.full_folder(timeline)))

    def _read_manifests(
        self, timeline: int, last: int | None = None
    ) -> Iterator[tuple[FullName, Manifest | None]]:
        """Yield the manifests of `timeline` up to block `last`, newest first.

        A manifest is None unless it is valid, and the backup's file has its full size.
        """
        folder = layout.full_folder(timeline)
        sizes = self.files.list(folder)
        for name in reversed(_manifest_names_in(sizes)):
            if last is None or name.block <= last:
                full = self._read_if_valid(f"{folder}/{name.stem}.json", Manifest)
                yield name, full if full and sizes.get(full.file_name) == full.size_bytes else None

    def write_manifest(self, timeline: int, manifest: Manifest) -> Manifest:
        """Store `manifest`, which makes its full backup part of `timeline`. Return it with its `origin` set."""
        record = self.record(timeline)
        manifest = msgspec.structs.replace(manifest, origin=record.fingerprint if record else "")
        self.files.write(f"{layout.full_folder(timeline)}/{manifest.stem}.json", _encode(manifest))
        return manifest

    # --- block files

    def groups(self, timeline: int) -> list[int]:
        """Return the groups of block files in `timeline`, in ascending order."""
        return _numbers_in(self.files.list(layout.blocks_folder(timeline)))

    def block_files(self, timeline: int, group: int) -> list[BlockFileName]:
        """Return the names of the block files in `group` of `timeline`, ordered by their first blocks."""
        names = map(
            layout.parse_block_file_name, self.files.list(layout.group_folder(timeline, group))
        )
        own = (name for name in names if name and layout.group_of(name.first) == group)
        return sorted(own, key=str)

    def last_block_files(self, timeline: int) -> list[BlockFileName]:
        """Return the names of the block files in the last group of `timeline` that has any."""
        for group in reversed(self.groups(timeline)):
            if names := self.block_files(timeline, group):
                return names
        return []

    # --- records

    def _read_if_valid[Record](self, path: str, kind: type[Record]) -> Record | None:
        """Read the record at `path`; None if it is missing or malformed."""
        with suppress(Corrupt):
            return self._read(path, kind)
        return None

    def _read[Record](self, path: str, kind: type[Record]) -> Record | None:
        """Read the record at `path`; None if it is missing. Raises Corrupt if it is malformed."""
        for _ in range(READS_MAX - 1):
            with suppress(Corrupt):
                return self._read_once(path, kind)
        return self._read_once(path, kind)

    def _read_once[Record](self, path: str, kind: type[Record]) -> Record | None:
        text = self.files.read(path, RECORD_BYTES_MAX)
        with malformed_as(Corrupt, f"{self}/{path} is damaged"):
            return None if text is None else read_typed_json(text, kind)


def _record_path(timeline: int) -> str:
    return f"{layout.timeline_folder(timeline)}/timeline.json"


def _manifest_names_in(names: Mapping[str, int]) -> list[FullName]:
    """Return the manifests among the `names` of files, oldest first."""
    found = (layout.parse_full_name(name) for name in names if name.endswith(".json"))
    return sorted({name for name in found if name})


def _encode(record: msgspec.Struct) -> bytes:
    return msgspec.json.format(msgspec.json.encode(record), indent=2) + b"\n"


def _numbers_in(names: Mapping[str, int]) -> list[int]:
    """Return the numbers among `names`, sorted."""
    return sorted({int(name) for name in names if name.isascii() and name.isdecimal()})
