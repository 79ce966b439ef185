"""A migration is all or nothing, wherever it is killed, and never changes the old data."""

import json
import shutil
import subprocess
import sys
from contextlib import closing

import pytest

from cluster.commands.auditing.command import audit
from cluster.commands.auditing.opening import opened
from cluster.configuration.genesis_file import load_genesis
from cluster.disk.leveldb import LevelDBStore
from cluster.local.directory.layout import DataDirectory, Options
from cluster.migration.directory import migrate, needs_migration
from quarkparsec.errors import Corrupt, Incompatible, InvalidInput, Rejected
from quarkparsec.maintenance.migration.transition import MigrationBlock
from quarkparsec.primitives.progress import untracked
from quarkparsec.state.tables import FIRST_STATE
from tests.releases.stored import files_of, unpack
from tests.system.processes.running_cluster import ROOT

FIRST_HASH = "0fa6b135f30c17566dcbed3783a4d20822eba8d598f6952ed9e955348b09fc5c"
"""Hosts may migrate copies of one chain with different releases, so the block must never change."""

KILLED_AT = """
import os, shutil, signal, sys
from pathlib import Path
from cluster.migration.directory import migrate

left = int(sys.argv[2])

def counted(step):
    def run(*arguments, **options):
        global left
        is_copy = "shard-" in str(arguments[0]) and not str(arguments[0]).count("slave-0/shard-0000")
        left -= not is_copy
        if left < 0:
            os.kill(os.getpid(), signal.SIGKILL)
        return step(*arguments, **options)
    return run

os.replace, shutil.rmtree = counted(os.replace), counted(shutil.rmtree)
migrate(Path(sys.argv[1]), print)
"""
"""Migrates, and is killed before its n-th rename or deletion. The copies of all shards but one are alike."""


@pytest.fixture
def old(tmp_path):
    return unpack("505ee70", tmp_path)


def run(data_dir):
    said = []
    migrate(data_dir / "cluster.json", said.append)
    return said


def check_is_migrated(data_dir, original):
    assert not needs_migration(data_dir)
    assert load_genesis(data_dir / "genesis.json").migration.first_hash.hex() == FIRST_HASH
    kept = files_of(data_dir / "format-2")
    assert {name: kept.get(name) for name in original} == original
    with opened(data_dir) as databases:
        assert audit(databases, None, everything=False, track=untracked).findings.noted == []


def killed_at(data_dir, step):
    command = [sys.executable, "-c", KILLED_AT, data_dir / "cluster.json", str(step)]
    status = subprocess.run(command, cwd=ROOT, capture_output=True).returncode
    assert status in (0, -9)
    return status != 0


def test_a_migration_happens_once_and_says_what_it_did(old):
    original = files_of(old)
    assert "wei 3,000, slots used under several keys 1" in run(old)[-1]
    check_is_migrated(old, original)
    assert run(old) == []


@pytest.mark.processes
def test_a_migration_can_be_killed_at_any_step(tmp_path):
    for step in range(100):
        data_dir = unpack("505ee70", tmp_path / str(step))
        original = files_of(data_dir)
        if not killed_at(data_dir, step):
            break
        if "master" in json.loads((data_dir / "cluster.json").read_text()):
            found = files_of(data_dir)  # the old release would still start
            assert {name: found[name] for name in original} == original
        run(data_dir)
        check_is_migrated(data_dir, original)
    assert 20 < step < 99


def test_a_verified_draft_is_not_used_while_the_old_release_could_go_on(old, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    original = files_of(old)
    monkeypatch.setattr("cluster.migration.directory.save_config", interrupt)
    with pytest.raises(KeyboardInterrupt):
        run(old)
    monkeypatch.undo()
    shutil.rmtree(old / "migration" / "slave-1")  # stands for being out of date
    run(old)
    check_is_migrated(old, original)


def test_a_missing_slave_is_named(old):
    shutil.rmtree(old / "slave-1")
    original = files_of(old)
    with pytest.raises(InvalidInput, match="if slave-1 ran on another machine, copy its folder"):
        run(old)
    assert files_of(old) == original


def test_slaves_without_their_master_begin_no_new_chain(old):
    shutil.rmtree(old / "master")
    with pytest.raises(Incompatible, match="put the folders of the master and of all slaves"):
        run(old)


def test_a_master_of_today_may_have_the_name_of_the_old_folder(tmp_path):
    data_dir = unpack("b273210", tmp_path)
    path = data_dir / "cluster.json"
    path.write_text(path.read_text().replace('"master-0"', '"master"'))
    (data_dir / "master-0").rename(data_dir / "master")
    assert run(data_dir) == []
    assert not needs_migration(data_dir)


def test_a_running_old_cluster_is_left_alone(old):
    hold = "import sys, cluster.disk.binding as b; db = b.plyvel.DB(sys.argv[1]); print(flush=True); input()"
    command = [sys.executable, "-c", hold, old / "slave-1" / "shard-0003"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        with pytest.raises(Rejected, match="shard-0003 is in use; stop the old cluster first"):
            run(old)
        holder.communicate(b"\n")


def test_another_genesis_file_is_refused(old):
    path = old / "genesis.json"
    path.write_text(path.read_text().replace('"prague"', '"cancun"'))
    with pytest.raises(InvalidInput, match="isn't the one with which this chain began"):
        run(old)


@pytest.mark.parametrize(
    ("table", "words"),
    [(b"a", "the trie node"), (b"b", "transaction count"), (b"h", "has no block")],
)
def test_a_lost_row_is_found_and_nothing_changes(old, table, words):
    with closing(LevelDBStore(old / "slave-0" / "shard-0002", is_old=True)) as store:
        key, _ = list(store.scan(table, table + b"\xff"))[1]
        store.write({key: None}, sync=True)
    original = files_of(old)
    with pytest.raises(Corrupt, match=f"{words}.* nothing was changed"):
        run(old)
    assert files_of(old) == original


def test_a_migration_that_loses_money_is_found(old, monkeypatch):
    join = MigrationBlock._join

    def forget_a_part(self, contract):
        if self._parts[contract]:
            self._parts[contract].popitem()
        join(self, contract)

    monkeypatch.setattr(MigrationBlock, "_join", forget_a_part)
    with pytest.raises(Corrupt, match=r"differ from the supply by -\d+ wei"):
        run(old)


def test_the_audit_finds_a_changed_first_state(old):
    run(old)
    with closing(LevelDBStore(old / "slave-0" / "shard-0002")) as store:
        key, _ = next(store.scan(FIRST_STATE + b"a", FIRST_STATE + b"b"))
        store.write({key: None}, sync=True)
    with opened(old) as databases:
        (finding,) = audit(databases, None, everything=True, track=untracked).findings.noted
    assert (finding.shard_id, finding.check) == (2, "replay")


def test_commands_that_cannot_migrate_say_what_to_do(old):
    with pytest.raises(Incompatible, match="Start the cluster once, which migrates it"):
        DataDirectory(old).check_is_there()
    (old / "cluster.json").unlink()
    DataDirectory(old).check_is_ours()
    with pytest.raises(InvalidInput, match=r"holds a chain, but cluster\.json is missing"):
        DataDirectory(old).prepare(Options(None, None, None, 8545, 8546, None))
