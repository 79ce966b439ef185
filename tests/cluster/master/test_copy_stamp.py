"""A master tells its own files from a copy of them."""

import shutil

import pytest

from cluster.master import copy_stamp
from cluster.master.copy_stamp import CopyStamp, copied_term
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.store import ATTESTED_ROW, term_batch
from tests.patience import wait_for


@pytest.fixture(params=["birth times", "no birth times"])
def folder(request, tmp_path, monkeypatch):
    if request.param == "no birth times":
        monkeypatch.setattr(copy_stamp, "_statx", None)
    (tmp_path / "master").mkdir()
    return tmp_path / "master"


def signed(folder, store, number):
    """Start, sign and stop. Returns once files get a later time than the stamp."""
    stamp, probe = CopyStamp(folder, store), folder.with_name("probe")
    store.write({ATTESTED_ROW: bytes([number])} | term_batch(number), sync=True)
    stamp.renew()
    (last_ns,) = (each.stat().st_ctime_ns for each in folder.iterdir())
    wait_for(lambda: probe.touch() or probe.stat().st_ctime_ns > last_ns, "time stands still")
    return store


def test_a_restart_and_a_move_are_no_copies(folder):
    store = signed(folder, signed(folder, MemoryStore(), 1), 2)
    assert copied_term(signed(folder.rename(folder.with_name("moved")), store, 3)) is None


@pytest.mark.parametrize("where", ["elsewhere", "in its place", "over it"])
def test_a_copy_is_noticed_and_remembered(folder, where):
    store = signed(folder, MemoryStore(), 1)
    backup = shutil.copytree(folder, folder.with_name("backup"))
    copy = MemoryStore(dict(store.scan(b"", b"\xff")))
    signed(folder, store, 2)
    if where == "in its place":
        shutil.rmtree(folder)
    target = folder.with_name("other") if where == "elsewhere" else folder
    shutil.copytree(backup, target, dirs_exist_ok=True)
    assert [copied_term(signed(target, copy, each)) for each in (2, 3)] == [1, 1]


def test_a_cluster_without_a_member_writes_nothing(folder):
    CopyStamp(folder, store := MemoryStore()).renew()
    assert [*folder.iterdir(), *store.scan(b"", b"\xff")] == []
