"""A busy cluster is backed up and restored elsewhere. Then careless operators and forgers get that backup."""

import os
import shutil
import signal
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from cluster.bus.identity import load_identity
from cluster.commands.access.replace_secrets import NewSecrets, take_step
from cluster.commands.auditing.command import main as audit
from cluster.commands.backups import unpacking
from cluster.commands.backups.backup import back_up
from cluster.commands.backups.backup import main as backup
from cluster.commands.backups.backup_file import write_backup
from cluster.commands.backups.restore import main as restore
from cluster.commands.operating.new_cluster import main as new_cluster
from cluster.commands.operating.repair import main as repair
from cluster.disk import workspace
from cluster.disk.data_lock import is_in_use
from cluster.local.directory.layout import DataDirectory
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.maintenance.audit.auditor import Auditor
from quarkparsec.shard.blocks.rows import ENTRY
from quarkparsec.state.tables import ACCOUNT
from quarkparsec.wire.copies import Row
from tests.cluster.commands.backups.restoring import read, restored, run
from tests.cluster.devnet import ORDINARY
from tests.patience import wait_for
from tests.system.processes.crowd import ACCOUNTS, Crowd
from tests.system.processes.failover import leader
from tests.system.processes.json_rpc import JsonRpc
from tests.system.processes.operator import Operator
from tests.system.processes.payers import pay
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

ELSEWHERE = "203.0.113.201", "203.0.113.202"
"""Addresses that no machine has. Nothing connects to them."""


class Taken(NamedTuple):
    path: Path
    block: int
    receipts: list[Any]
    """From before and after that block."""
    data_dir: Path
    """The data directory of the cluster, which was killed afterwards."""


def check_receipts(cluster: RunningCluster, receipts: list[Any], block: int) -> None:
    """The cluster has exactly the receipts up to that block."""
    leader(cluster)
    queries = [("eth_getTransactionReceipt", [each["transactionHash"]]) for each in receipts]
    wanted = [each if int(each["blockNumber"], 16) <= block else None for each in receipts]
    assert JsonRpc(cluster.url).request_all(queries) == wanted


def work(crowd: Crowd) -> None:
    enough = len(crowd.receipts) + 12
    crowd.work_until(lambda: len(crowd.receipts) >= enough)


@pytest.fixture(scope="module")
def taken(tmp_path_factory: pytest.TempPathFactory) -> Taken:
    """Clients call contracts on other shards throughout. The shards split during the first attempt. In the second,
    blocks are made between the two waves, and a shard moves before its copy catches up."""
    folder = tmp_path_factory.mktemp("taken")
    with RunningCluster(folder / "data") as cluster:
        crowd, operator = Crowd(cluster, [cluster.url], 4), Operator(cluster)

        def meddle(stage: str, steps: Sequence[int]) -> Iterator[int]:
            if operator.shard_count() == 4:
                operator.reshard(8)
            if stage == "catching up":
                operator.wait_until_swept()
                other = {"slave-0": "slave-1", "slave-1": "slave-0"}[operator.holders()[0]]
                assert operator.move(0, other)["stage"] == "done"
            for step in steps:
                if stage == "copying shards":
                    work(crowd)
                yield step

        assert operator.move(1, "slave-0")["stage"] == "done"  # too many for one wave
        crowd.start()
        try:
            path, said = back_up(cluster.data_dir, folder, 30, meddle)
            work(crowd)
        finally:
            crowd.stop()
        cluster.kill_everything()
    wait_for(lambda: not is_in_use(cluster.data_dir), "a killed process keeps its lock")
    assert said.shards == 8
    return Taken(path, said.block, crowd.receipts, cluster.data_dir)


def test_a_backup_under_load_is_restored_elsewhere_and_goes_on(
    taken: Taken, tmp_path: Path
) -> None:
    assert {int(each["blockNumber"], 16) <= taken.block for each in taken.receipts} == {
        True,
        False,
    }
    with restored(taken.path, tmp_path / "data") as cluster:
        check_receipts(cluster, taken.receipts, taken.block)
        for account in ACCOUNTS:
            pay(JsonRpc(cluster.url), account, ACCOUNTS[0].address, 1)
    run(audit, "--data-dir", cluster.data_dir, "--all")
    for name in ("secret", "jwt.hex"):
        assert (cluster.data_dir / name).read_bytes() != (taken.data_dir / name).read_bytes()


def test_replicas_go_on_from_a_backup_and_give_one_while_a_third_is_dead(
    taken: Taken, tmp_path: Path
) -> None:
    with restored(taken.path, tmp_path / "data", "--replicas", "3") as cluster:
        check_receipts(cluster, taken.receipts, taken.block)
        pay(JsonRpc(cluster.url), ACCOUNTS[0], ACCOUNTS[1].address, 1)
        with cluster.launcher_paused():
            for name in (leader(cluster), "slave-0"):
                os.kill(cluster.pid(name), signal.SIGKILL)
            run(backup, tmp_path / "again", "--data-dir", cluster.data_dir, "--retries", 100)
    assert read(tmp_path / "again")[0].block > taken.block


def test_the_backup_of_a_killed_cluster_has_every_receipt_and_repairs_a_lost_shard(
    taken: Taken, tmp_path: Path
) -> None:
    data, path = shutil.copytree(taken.data_dir, tmp_path / "data"), tmp_path / "last"
    run(backup, path, "--data-dir", data)
    assert read(path)[0].block >= max(int(each["blockNumber"], 16) for each in taken.receipts)
    shutil.rmtree(data / "slave-0" / "shard-0006")
    run(repair, "--data-dir", data, "--shard", 6, status=1)
    run(repair, "--data-dir", data, "--shard", 6, "--backup", path)
    run(audit, "--data-dir", data)


def test_a_backup_has_no_secrets_and_no_addresses(taken: Taken) -> None:
    _, genesis, databases = read(taken.path)
    content = taken.path.read_bytes() + genesis
    content += b"".join(key + value for rows in databases for key, value in rows)
    secret, token = ((taken.data_dir / name).read_bytes() for name in ("secret", "jwt.hex"))
    for private in (secret, secret.hex().encode(), token.strip(), b"127.0.0.1"):
        assert private not in content


def test_a_host_gets_its_own_databases_but_not_with_the_old_secret(
    taken: Taken, tmp_path: Path, monkeypatch
) -> None:
    genesis, data = tmp_path / "genesis.json", tmp_path / "data"
    genesis.write_text(run(restore, taken.path, "--print-genesis"))
    run(new_cluster, "--genesis", genesis, "--data-dir", data, *ELSEWHERE, "127.0.0.1")
    old = shutil.copytree(data, tmp_path / "old")
    shutil.copy(taken.data_dir / "secret", old)
    assert "old cluster's secret" in run(restore, taken.path, "--data-dir", old, status=1)
    identity, fresh = load_identity(old / "cluster.json"), NewSecrets(bytes(32), bytes(32))
    monkeypatch.setattr("cluster.commands.access.replace_secrets._check_slaves", AsyncMock())
    for step in ("add", "promote", "remove"):
        take_step(identity, step, fresh)
        assert "old cluster's secret" in run(restore, taken.path, "--data-dir", old, status=1)
    run(restore, taken.path, "--data-dir", data)
    assert sorted(path.name for path in data.glob("*-[0-9]")) == ["master-2", "slave-2"]
    run(audit, "--data-dir", data)


def test_nothing_is_overwritten(taken: Taken, tmp_path: Path) -> None:
    precious = tmp_path / "precious"

    def appear(stage: str, steps: Sequence[int]) -> Iterable[int]:
        precious.write_text("mine")
        return steps

    with pytest.raises(InvalidInput, match="already exists"):
        back_up(taken.data_dir, precious, 0, appear)
    for path, words in (
        (precious, "already exists"),
        (f"{tmp_path}/unmounted/", "no folder"),
        (taken.data_dir, "would be lost with it"),
    ):
        assert words in run(backup, path, "--data-dir", taken.data_dir, status=2)
    for data_dir in (tmp_path, taken.data_dir):
        assert "replaces nothing" in run(restore, taken.path, "--data-dir", data_dir, status=1)
    assert (list(tmp_path.iterdir()), precious.read_text()) == ([precious], "mine")


@pytest.mark.parametrize("mishap", ["full disk", "SIGTERM"])
def test_work_that_ends_early_leaves_nothing(
    taken: Taken, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, mishap: str
) -> None:
    def happen(*_: object) -> None:
        if mishap == "full disk":
            monkeypatch.setattr(workspace, "BACKUP_RESERVE_BYTES", 2**70)
        else:
            signal.raise_signal(signal.Signals[mishap])

    status, words = (2, "free some space") if mishap == "full disk" else (1, "Aborted")
    for command, path, data_dir in (
        (backup, tmp_path, taken.data_dir),
        (restore, taken.path, tmp_path / "data"),
    ):
        monkeypatch.setattr(unpacking, "detach", happen)
        assert words in run(command, path, "--data-dir", data_dir, status=status)
        assert list(tmp_path.iterdir()) == []
        monkeypatch.undo()


def test_a_killed_restore_does_not_start_and_can_be_repeated(
    taken: Taken, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    data, left = tmp_path / "data", tmp_path / "left"
    with monkeypatch.context() as patch:
        patch.setattr(Auditor, "check_stored", lambda *_, **__: shutil.copytree(data, left))
        run(restore, taken.path, "--data-dir", data)
    with pytest.raises(Unavailable, match="has not finished"):
        DataDirectory(left).prepare(ORDINARY)
    run(restore, taken.path, "--data-dir", left)
    run(audit, "--data-dir", left)


def drop_first(rows: list[Row], table: bytes) -> None:
    rows.remove(next(row for row in rows if row[0].startswith(table)))


FORGERIES: dict[str, Callable[[list[list[Row]]], object]] = {
    "an account is missing": lambda found: drop_first(found[1], ACCOUNT),
    "an old receipt is missing": lambda found: drop_first(found[1], ENTRY),
    "a root block is missing": lambda found: found[0].pop(1),
    "a shard is empty": lambda found: found[2].clear(),
    "a shard is missing": lambda found: found.pop(),
    "two shards are swapped": lambda found: found.insert(1, found.pop(2)),
    "a topology names a path": lambda found: found[0].append((b"rp", b"../../slave")),
}


@pytest.mark.parametrize("name", FORGERIES)
def test_a_forgery_with_a_right_checksum_is_refused(
    taken: Taken, tmp_path: Path, name: str
) -> None:
    said, genesis, databases = read(taken.path)
    FORGERIES[name](databases)
    write_backup(tmp_path / "forged", said, [genesis], databases)
    run(restore, tmp_path / "forged", "--data-dir", tmp_path / "data", status=1)
    assert list(tmp_path.iterdir()) == [tmp_path / "forged"]


def test_an_old_backup_is_verified_against_the_hash_that_it_names(
    taken: Taken, tmp_path: Path
) -> None:
    said, genesis, databases = read(taken.path)
    assert said.block_hash in run(backup, "--verify", taken.path)
    write_backup(tmp_path / "forged", replace(said, block_hash="0x00"), [genesis], databases)
    assert "description" in run(backup, "--verify", tmp_path / "forged", status=1)
