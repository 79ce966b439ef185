"""The file of a backup gives back what was written, or says that it can't."""

import hashlib
import os
import tracemalloc
import zlib
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.backups import backup_file
from cluster.commands.backups.backup_file import Description, open_backup, write_backup
from quarkparsec.errors import Corrupt, Incompatible
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.versions import DATA_FORMAT
from tests.cluster.commands.backups.restoring import read

SAID = Description(7, 3, "0x11", 1, "ab", DATA_FORMAT)
DATABASES = [[(b"root", b"1")], [(b"a", b"2"), (b"b", b"")]]
END = bytes(4)


def piece(content: bytes) -> bytes:
    compressed = zlib.compress(content, 1)
    return len(compressed).to_bytes(4, "big") + compressed


@pytest.fixture
def path(tmp_path: Path) -> Path:
    write_backup(tmp_path / "backup", SAID, [b"{}"], DATABASES)
    return tmp_path / "backup"


def test_what_was_written_is_read_and_only_by_its_owner(path: Path) -> None:
    assert read(path) == (SAID, b"{}", DATABASES)
    assert path.stat().st_mode & 0o077 == 0


def test_a_flipped_bit_or_a_cut_at_any_byte_is_noticed(path: Path) -> None:
    whole = path.read_bytes()
    for place, byte in enumerate(whole):
        flipped = whole[:place] + bytes([byte ^ 1 << place % 8]) + whole[place + 1 :]
        for content in (flipped, whole[:place], whole + whole[place:]):
            path.write_bytes(content)
            with pytest.raises((Corrupt, Incompatible)):
                read(path)


def test_a_later_format_is_refused_by_its_number(path: Path) -> None:
    path.write_bytes(b"QuarkParsec backup 3\nwho knows")
    with pytest.raises(Incompatible, match="has format 3, and this release reads formats 1 and 2"):
        read(path)


def test_rows_of_a_later_release_are_not_called_damaged(tmp_path: Path) -> None:
    write_backup(
        tmp_path / "later", replace(SAID, data_format=DATA_FORMAT + 1), [b"{}"], DATABASES
    )
    with pytest.raises(Incompatible, match="from a newer release"):
        read(tmp_path / "later")


def test_a_right_checksum_does_not_excuse_malformed_contents(path: Path) -> None:
    lines = b"".join(path.read_bytes().splitlines(keepends=True)[:2])
    for content, words in (
        (lines.replace(b'"shards":1', b'"shards":99999'), "description is malformed"),
        (lines + piece(bytes(FRAME_BYTES_MAX + 1)) + END * 3, "too large, or incomplete"),
        (lines + b"\xff" * 4, "too large"),
        (lines + b"\0\0\0\2no" + END * 3, "piece is malformed"),
        (lines + END + piece(b"../../etc/passwd"), "rows are malformed"),
        (lines + END * 2, "missing"),
        (lines + END * 4, "follows the last shard"),
    ):
        path.write_bytes(content + hashlib.sha256(content).digest())
        with pytest.raises(Corrupt, match=words):
            read(path)


def test_memory_does_not_grow_with_the_file(tmp_path: Path) -> None:
    rows = ((b"%d" % number, os.urandom(2**16)) for number in range(384))
    tracemalloc.start()
    try:
        write_backup(tmp_path / "large", SAID, [], [rows])
        with open_backup(tmp_path / "large") as backup:
            assert sum(map(len, backup.next_database())) == 384
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < (tmp_path / "large").stat().st_size / 2


def test_a_large_genesis_file_is_read_unless_it_inflates_implausibly(
    tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr(backup_file, "BACKUP_GENESIS_BYTES_MAX", 1_000)
    text = hashlib.shake_128().hexdigest(50_000).encode()
    write_backup(tmp_path / "real", SAID, [text], DATABASES)
    assert read(tmp_path / "real")[1] == text
    write_backup(tmp_path / "bomb", SAID, [bytes(len(text))], DATABASES)
    with pytest.raises(Corrupt, match="its genesis file is too large"):
        read(tmp_path / "bomb")
