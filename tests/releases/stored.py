"""The chains that earlier releases have written (docs/testing.md), unpacked for a test."""

import json
import tarfile
from contextlib import closing
from pathlib import Path

from cluster.disk.leveldb import LevelDBStore
from quarkparsec.store import MemoryStore

FOLDER = Path(__file__).parent
FORMAT_2 = ("505ee70", "505ee70-killed")

ENTRY_POINT = "0x0000000071727de22e5e9d8baf0edac6f37da032"
MULTICALL = "0xca11bde05977b3631167028862be2a173976ca11"
PERMIT2 = "0x000000000022d473030f116ddee9f6b43ac78ba3"


def unpack(name, folder):
    """The data directory of a stored chain; it doesn't exist if the chain is a backup."""
    with tarfile.open(FOLDER / f"{name}.tar.xz") as archive:
        archive.extractall(folder, filter="data")
    return folder / "data"


def recorded(data_dir):
    """What the release answered, and how to go on."""
    return json.loads((data_dir.parent / "answers.json").read_text())


def rows_of(database):
    """A database of any format, in memory."""
    with closing(LevelDBStore(database, is_old=True)) as store:
        return MemoryStore(dict(store.scan(b"", b"\xff")))


def files_of(folder):
    """The contents of all files below a folder, by their paths in it."""
    paths = (path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder): path.read_bytes() for path in paths}
