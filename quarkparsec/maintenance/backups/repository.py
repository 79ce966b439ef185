"""Reads and writes a repository's records, through the few operations that folders and buckets share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol, TypeVar

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, Incompatible, InvalidInput, Rejected, malformed_as
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.layout import (
    BlockFileName,
    Manifest,
    RepositoryMark,
    TimelineHead,
    TimelineRecord,
)

RECORD_BYTES_MAX: Final = 4 * 2**20
"""The size limit of a record. The largest is a head whose certificates all have the most signatures."""

_Record = TypeVar("_Record")


class Files(Protocol):
    """The storage under a repository, addressed by relative paths. Its `str` is its location, without credentials.

    All methods raise Unavailable, and Rejected if the operator must intervene.
    """

    def read(self, path: str, bytes_max: int) -> bytes | None:
        """Return the file at `path`; None if there is none. Raises Corrupt if it is larger than `bytes_max`."""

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
        """Read `repository.json`; None if it doesn't exist. Raises Corrupt, Incompatible."""
        mark = self._read(layout.MARK_FILE, RepositoryMark)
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
        if any(map(self._is_encrypted, self.timelines())):
            raise InvalidInput(
                f"{self} has backups that are encrypted; name the public keys with --backup-recipients, "
                "or on several hosts as backup.recipients in each cluster.json. "
                "To store the chain there without encryption, give '' to the flag, or [] to the field"
            )

    def _is_encrypted(self, timeline: int) -> bool:
        """Return whether `timeline` has an encrypted full backup, or none yet and encrypted blocks."""
        if fulls := self.full_backups(timeline):
            return any(full.recipients for full in fulls)
        return any(
            name.is_encrypted
            for group in self.groups(timeline)[-1:]
            for name in self.block_files(timeline, group)
        )

    def claim_for(self, genesis: Genesis) -> None:
        """Mark an empty repository as that of the chain of `genesis`.

        Raises Rejected if it belongs to another chain.
        """
        if self.mark() is None:
            mark = RepositoryMark(layout.REPOSITORY_FORMAT, genesis.chain_id, data(genesis.hash))
            self.files.create(layout.MARK_FILE, _encode(mark))
        self.check_chain(genesis)

    # --- timelines

    def timelines(self) -> list[int]:
        """Return the numbers of all timelines, in ascending order."""
        return _numbers_in(self.files.list(layout.TIMELINES_FOLDER))

    def record(self, timeline: int) -> TimelineRecord | None:
        """Read the `timeline.json` of `timeline`; None if it is missing or malformed."""
        return self._read_if_valid(
            f"{layout.timeline_folder(timeline)}/timeline.json", TimelineRecord
        )

    def claim_timeline(self, timeline: int, record: TimelineRecord) -> bool:
        """Try to create `timeline` with `record`. Return False if another writer has created it first."""
        self.files.create(f"{layout.timeline_folder(timeline)}/timeline.json", _encode(record))
        return self.record(timeline) == record

    def head(self, timeline: int) -> TimelineHead | None:
        """Read the `head.json` of `timeline`; None if it is missing or malformed."""
        return self._read_if_valid(f"{layout.timeline_folder(timeline)}/head.json", TimelineHead)

    def write_head(self, timeline: int, head: TimelineHead) -> None:
        """Replace the `head.json` of `timeline`."""
        self.files.write(f"{layout.timeline_folder(timeline)}/head.json", _encode(head))

    # --- full backups

    def full_backups(self, timeline: int) -> list[Manifest]:
        """Return the verified full backups that were made for `timeline` and are complete, oldest first."""
        found = self._complete_full_backups(timeline)
        record = self.record(timeline) if found else None
        return [full for full in found if record is None or full.origin == record.fingerprint]

    def foreign_full_backups(self, timeline: int) -> list[Manifest]:
        """Return the full backups that were copied into the folder of `timeline` from another history or chain."""
        own = self.full_backups(timeline)
        return [full for full in self._complete_full_backups(timeline) if full not in own]

    def _complete_full_backups(self, timeline: int) -> list[Manifest]:
        """Return the manifests in the folder of `timeline` whose backup file has its full size, oldest first."""
        folder = layout.full_folder(timeline)
        sizes = self.files.list(folder)
        names = (name for name in sizes if name.endswith(".json") and layout.parse_full_name(name))
        found = [self._read_if_valid(f"{folder}/{name}", Manifest) for name in names]
        complete = (
            manifest
            for manifest in found
            if manifest and sizes.get(manifest.file_name) == manifest.size_bytes
        )
        return sorted(complete, key=lambda manifest: (manifest.block.number, manifest.made_s))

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

    def _read_if_valid(self, path: str, kind: type[_Record]) -> _Record | None:
        """Read the record at `path`; None if it is missing or malformed."""
        with suppress(Corrupt):
            return self._read(path, kind)
        return None

    def _read(self, path: str, kind: type[_Record]) -> _Record | None:
        text = self.files.read(path, RECORD_BYTES_MAX)
        with malformed_as(Corrupt, f"{self}/{path} is damaged"):
            return None if text is None else read_typed_json(text, kind)


def _encode(record: msgspec.Struct) -> bytes:
    return msgspec.json.format(msgspec.json.encode(record), indent=2) + b"\n"


def _numbers_in(names: Mapping[str, int]) -> list[int]:
    """Return the numbers among `names`, sorted."""
    return sorted({int(name) for name in names if name.isascii() and name.isdecimal()})
