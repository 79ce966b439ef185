"""The genesis file of a cluster, and beside it a summary of its accounts.

A genesis file may hold a million accounts, which take half a minute to read. So the first process that has read them
saves a summary (`AllocSummary`) together with the hash of the file. As long as the file does not change, later starts
read the summary only.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

import msgspec

from cluster.disk.durable import write_file
from quarkparsec.chain.genesis import (
    Alloc,
    AllocSummary,
    Entries,
    Genesis,
    parse_accounts,
    parse_genesis,
)
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.progress import Track, untracked
from quarkparsec.types import Hash32


class _SummaryFile(msgspec.Struct, frozen=True):
    file_hash: Hash32
    """Hash of the genesis file that the summary is for."""
    alloc: AllocSummary


def load_genesis(path: Path, track: Track = untracked) -> Genesis:
    """Read a cluster's genesis file. Raises InvalidInput."""
    text = read_genesis(path)
    held = _load_summary(path)
    file_hash = keccak(text)
    if held is not None and held.file_hash == file_hash:
        alloc = Alloc(held.alloc, lambda: _read_accounts(path, file_hash, track), track)
        return parse_genesis(text, alloc)
    genesis = parse_genesis(text, track=track)
    with contextlib.suppress(OSError):  # the next start will take as long as this one
        _save_summary(path, text, genesis)
    return genesis


def save_genesis(path: Path, text: bytes, genesis: Genesis) -> None:
    """Write the genesis file of a new cluster. `genesis` is the parsed `text`. Raises OSError."""
    write_file(path, text)
    _save_summary(path, text, genesis)


def read_genesis(path: Path) -> bytes:
    """The text of a genesis file. Raises InvalidInput."""
    try:
        return path.read_bytes()
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error


def _read_accounts(path: Path, file_hash: Hash32, track: Track) -> Entries:
    text = read_genesis(path)
    if keccak(text) != file_hash:
        raise InvalidInput(
            f"{path} has changed since this process started; restore it, or restart the cluster"
        )
    return parse_accounts(text, track)


def _summary_path(path: Path) -> Path:
    return path.with_suffix(".summary")


def _load_summary(path: Path) -> _SummaryFile | None:
    try:
        return msgspec.json.decode(_summary_path(path).read_bytes(), type=_SummaryFile)
    except (OSError, *MALFORMED):
        return None


def _save_summary(path: Path, text: bytes, genesis: Genesis) -> None:
    summary = _SummaryFile(keccak(text), genesis.alloc.summary)
    write_file(_summary_path(path), msgspec.json.encode(summary))
