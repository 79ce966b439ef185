"""A copy has the state that a crash at some moment would have left. The original doesn't change."""

import subprocess
import sys
import threading
from pathlib import Path

import pytest

from cluster.disk.checkpoint import copy_to_inspect, still
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.errors import InvalidInput

ROUNDS = 8
KEYS = 20
HOLDER = """
import sys
from cluster.disk.binding import plyvel
database = plyvel.DB(sys.argv[1])
print("open", flush=True)
sys.stdin.read()
"""


@pytest.mark.parametrize("is_locked", [False, True])
def test_a_copy_is_complete_and_does_not_change_the_original(tmp_path: Path, is_locked) -> None:
    store = LevelDBStore(tmp_path / "original")
    store.write({b"a": b"1"}, sync=True)
    store.close()
    before = contents(tmp_path / "original")
    copy_to_inspect(tmp_path / "original", tmp_path / "copy", is_locked=is_locked)
    copy = LevelDBStore(tmp_path / "copy")
    assert copy.get(b"a") == b"1"
    copy.write({b"a": b"2"}, sync=True)
    copy.close()
    assert contents(tmp_path / "original") == before


@pytest.mark.parametrize("is_locked", [False, True])
@pytest.mark.parametrize("lost", ["*.ldb", "MANIFEST-*", "CURRENT"])
def test_a_damaged_database_is_copied_with_its_damage(tmp_path, lost, is_locked) -> None:
    for value in (b"1", b"2"):  # the second start turns the first log into a table
        store = LevelDBStore(tmp_path / "original")
        store.write({b"a": value}, sync=True)
        store.close()
    next((tmp_path / "original").glob(lost)).unlink()
    copy_to_inspect(tmp_path / "original", tmp_path / "copy", is_locked=is_locked)
    assert contents(tmp_path / "copy") | {"LOCK": b""} == contents(tmp_path / "original")


@pytest.mark.slow
def test_copies_of_a_busy_database_have_whole_batches_in_order(tmp_path: Path) -> None:
    stop = threading.Event()
    store = LevelDBStore(tmp_path / "original")
    writer = threading.Thread(target=write_until, args=(store, stop))
    writer.start()
    seen = []
    try:
        for number in range(ROUNDS):
            copy_to_inspect(tmp_path / "original", tmp_path / f"copy-{number}", is_locked=False)
            seen.append(version_of(tmp_path / f"copy-{number}"))
    finally:
        stop.set()
        writer.join()
        store.close()
    assert seen == sorted(seen)
    assert seen[0] < seen[-1] <= version_of(tmp_path / "original")


def test_a_database_that_another_process_uses_is_not_still(tmp_path: Path) -> None:
    LevelDBStore(tmp_path / "database").close()
    with still(tmp_path / "database") as is_still:
        assert is_still
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, str(tmp_path / "database")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as holder:
        assert holder.stdout
        holder.stdout.readline()
        with still(tmp_path / "database") as is_still:
            assert not is_still
        holder.communicate(b"")


def test_no_process_can_open_a_database_that_is_kept_still(tmp_path: Path) -> None:
    LevelDBStore(tmp_path / "database").close()
    opening = [
        sys.executable,
        "-c",
        "import sys, cluster.disk.binding as b; b.plyvel.DB(sys.argv[1])",
    ]
    command = [*opening, str(tmp_path / "database")]
    with still(tmp_path / "database"):
        assert subprocess.run(command, capture_output=True).returncode == 1
    assert subprocess.run(command, capture_output=True).returncode == 0


def test_a_folder_without_a_database_is_refused(tmp_path: Path) -> None:
    with pytest.raises(InvalidInput, match="is not a database"), still(tmp_path):
        pass


def contents(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def write_until(store: LevelDBStore, stop: threading.Event) -> None:
    """Write new versions of the same keys in batches that are large enough to cause compactions."""
    version = 0
    while not stop.is_set():
        version += 1
        value = version.to_bytes(8, "big") * 4_000
        store.write({b"k%d" % key: value for key in range(KEYS)}, sync=False)


def version_of(folder: Path) -> int:
    """The version that all keys must share; 0 before the first."""
    store = LevelDBStore(folder)
    versions = {value[:8] for _, value in store.scan(b"k", b"l")} or {b""}
    store.close()
    (version,) = versions
    return int.from_bytes(version, "big")
