"""The disk of a running cluster damages or loses one shard. The others continue, and the shard can be repaired."""

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import orjson
import pytest
from eth_account.signers.local import LocalAccount

from cluster.disk.binding import plyvel
from tests.cluster.devnet import DEVNET
from tests.system.faults.damage import flip, ruin
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.payers import ETHER, pay
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import SHARDS, rich, somebody

UNLUCKY = 2
CROWD = [f"0x{number:038x}{UNLUCKY:02x}" for number in range(400)]
"""Accounts of that shard. Their keys are the smallest, and together they fill several blocks of a table."""
HEALTHY = [shard for shard in range(SHARDS) if shard != UNLUCKY]
PATIENCE_S = 30.0
RECEIPT_S_MAX = 5.0
"""The longest time for a payment on a healthy shard. If the damaged one isn't excluded at once, it takes longer."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A cluster that has executed transactions on every shard. Each test repairs it."""
    folder = tmp_path_factory.mktemp("damage")
    genesis = orjson.loads(DEVNET.read_bytes())
    genesis["alloc"] |= {address: {"balance": "0x1"} for address in CROWD}
    (folder / "genesis.json").write_bytes(orjson.dumps(genesis))
    with RunningCluster(folder / "data", "--genesis", str(folder / "genesis.json")) as running:
        rpc = JsonRpc(running.url)
        for shard in range(SHARDS):
            pay(rpc, rich(), payer(shard).address, ETHER)
            pay(rpc, payer(shard), payer(shard).address, 1)
        yield running


@pytest.fixture
def backup(cluster: RunningCluster, tmp_path: Path) -> Path:
    """Back up the stopped cluster. Earlier writes are then in LevelDB's tables, and not only in its memory."""
    cluster.stop()
    code, said = Operator(cluster).run_script("backup", str(tmp_path / "backup"))
    assert code == 0, said
    cluster.start()
    wait_until(lambda: status(cluster)["available"])
    return tmp_path / "backup"


def payer(shard: int) -> LocalAccount:
    return somebody("payer beside damage", shard)


def folder(cluster: RunningCluster) -> Path:
    return cluster.data_dir / "slave-0" / f"shard-{UNLUCKY:04}"


def tables(cluster: RunningCluster) -> list[Path]:
    """The table files of the shard's database."""
    return list(folder(cluster).glob("*.ldb"))


def read_everything(rpc: JsonRpc) -> None:
    """Read the damaged rows, so that the shard notices the damage."""
    for address in CROWD:
        rpc.request("eth_getBalance", address, "latest")


def notice(cluster: RunningCluster) -> None:
    with pytest.raises(Refused, match=f"shard {UNLUCKY}"):
        read_everything(JsonRpc(cluster.url))


def status(cluster: RunningCluster) -> Any:
    return cluster.rpc("qp_getCluster")["shards"][UNLUCKY]


def wait_until(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def check_others_go_on(cluster: RunningCluster) -> None:
    rpc = JsonRpc(cluster.url)
    for shard in HEALTHY * 2:
        assert pay(rpc, payer(shard), payer(shard).address, 1) < RECEIPT_S_MAX


def check_repaired(cluster: RunningCluster, *arguments: str) -> None:
    """Repair the shard with the script while the others work. Everything acknowledged must still be there."""
    operator = Operator(cluster)
    code, said = operator.run_script("repair", "--shard", str(UNLUCKY), *arguments)
    assert code == 0, said
    wait_until(lambda: status(cluster)["available"])
    rpc = JsonRpc(cluster.url)
    assert int(rpc.request("eth_getTransactionCount", payer(UNLUCKY).address, "latest"), 16) >= 1
    pay(rpc, payer(UNLUCKY), payer(UNLUCKY).address, 1)
    code, said = operator.run_script("audit")
    assert code == 0, said


def test_flipped_bytes_stop_one_shard_and_a_backup_with_later_blocks_restores_it(
    cluster: RunningCluster, backup: Path
) -> None:
    operator, processes = Operator(cluster), [cluster.pid(name) for name in cluster.names()]
    repair = "repair", "--shard", str(UNLUCKY)
    code, said = operator.run_script(*repair)
    assert (code, "is in use" in said) == (2, True), said
    pay(JsonRpc(cluster.url), payer(UNLUCKY), payer(UNLUCKY).address, 1)  # after the backup
    for table in tables(cluster):
        ruin(table)
    notice(cluster)
    check_others_go_on(cluster)
    assert "quarkparsec repair --shard 2" in status(cluster)["trouble"]
    code, said = operator.run_script(*repair)
    assert (code, "use a backup that holds it" in said) == (1, True), said
    assert not status(cluster)["available"]
    check_repaired(cluster, "--backup", str(backup))
    assert [cluster.pid(name) for name in cluster.names()] == processes


def test_a_damaged_state_is_rebuilt_from_the_blocks_alone(cluster: RunningCluster) -> None:
    cluster.stop()  # a running shard may hold the damaged rows in memory
    with closing(plyvel.DB(str(folder(cluster)))) as database:
        database.compact_range(start=b"\x00", stop=b"\xff")
    (table,) = tables(cluster)
    flip(table, (10,))  # all rows are in the order of their keys now: the first ones are accounts
    cluster.start()
    notice(cluster)
    check_repaired(cluster)


def test_a_missing_folder_stops_one_shard_until_it_is_restored(
    cluster: RunningCluster, tmp_path: Path
) -> None:
    cluster.stop()
    folder(cluster).rename(tmp_path / "lost")
    cluster.start()
    wait_until(lambda: "is missing" in (status(cluster)["trouble"] or ""))
    check_others_go_on(cluster)
    assert not folder(cluster).exists()
    (tmp_path / "lost").rename(folder(cluster))
    wait_until(lambda: status(cluster)["available"])
