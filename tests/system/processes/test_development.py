"""A development chain under the launcher: it survives `kill -9`, and the operator's commands work on it.

Its methods are tested in tests/jsonrpc/methods/development.
"""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

import pytest
import requests

from cluster.commands.auditing import opening
from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.backup import main as backup
from cluster.commands.backups.restore import main as restore
from cluster.commands.export_genesis import main as export_genesis
from cluster.commands.operating.repair import main as repair
from cluster.local.console.block_lines import BlockLines
from cluster.local.directory.layout import DataDirectory
from cluster.testing import start_chain
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.answers.admin import BlockSize
from tests.cluster.commands.backups.restoring import read, run
from tests.cluster.devnet import ORDINARY
from tests.cluster.metrics.queries import Scrape
from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster, launch
from tests.system.processes.running_gateway import running_gateway
from tests.system.processes.running_slave import running_slave

pytestmark = pytest.mark.processes

STRANGERS: Final = [f"0x{shard:040x}" for shard in range(0x20, 0x22)]
"""One in each of two shards."""

GAP: Final = 10**9
"""Whatever reads these blocks one by one doesn't end."""

CONSOLE: Final = int.from_bytes(b"console.log", "big")
PRINTS_42: Final = assemble(
    f"{int.from_bytes(keccak(b'log(uint256)')[:4], 'big')} 0 MSTORE 42 32 MSTORE "
    f"0 0 36 28 {CONSOLE} GAS STATICCALL"
)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """One test splits its only shard."""
    folder = tmp_path_factory.mktemp("development") / "data"
    with RunningCluster(folder, "--dev", "--shards", "1") as running:
        yield running


def send(cluster: RunningCluster, **fields: Any) -> Any:
    """The receipt of a transaction. It is there as soon as the transaction is sent."""
    receipt = cluster.rpc("eth_getTransactionReceipt", cluster.rpc("eth_sendTransaction", fields))
    assert receipt["status"] == "0x1"
    return receipt


def fill(cluster: RunningCluster, wei: int) -> list[Any]:
    """Make payments, and a gap. Balances are set before it and after it. Returns the receipts."""
    receipts = [send(cluster, to=each, value="0x7") for each in STRANGERS]
    cluster.rpc("hardhat_setBalance", STRANGERS[0], hex(wei))
    cluster.rpc("hardhat_mine", hex(GAP))
    cluster.rpc("hardhat_setBalance", STRANGERS[1], hex(wei + 1))
    return receipts


def state(cluster: RunningCluster) -> Any:
    """The latest block, one in the gap before it, and the balances."""
    head = int(cluster.rpc("eth_blockNumber"), 16)
    blocks = [cluster.rpc("eth_getBlockByNumber", hex(n), False) for n in (head, head - GAP // 2)]
    return blocks, [int(cluster.rpc("eth_getBalance", each, "latest"), 16) for each in STRANGERS]


def receipts_again(cluster: RunningCluster, receipts: list[Any]) -> list[Any]:
    return [cluster.rpc("eth_getTransactionReceipt", each["transactionHash"]) for each in receipts]


def once_the_root_is_copied(monkeypatch: pytest.MonkeyPatch, meddle: Callable[[], object]) -> None:
    """Let something happen before an audit or a backup copies the shards."""
    copy = opening.copy_to_inspect

    def copy_and_meddle(*paths: Path, is_locked: bool) -> None:
        copy(*paths, is_locked=is_locked)
        monkeypatch.setattr(opening, "copy_to_inspect", copy)
        meddle()

    monkeypatch.setattr(opening, "copy_to_inspect", copy_and_meddle)


def test_receipts_changed_accounts_gaps_and_snapshots_survive_a_kill(cluster) -> None:
    fill(cluster, 10)
    first, snapshot = state(cluster), cluster.rpc("evm_snapshot")
    receipts, second = fill(cluster, 20), state(cluster)
    cluster.kill("master-0")
    cluster.wait_until_ready()
    assert (first[1], second[1]) == ([10, 11], [20, 21])
    assert (state(cluster), receipts_again(cluster, receipts)) == (second, receipts)
    assert cluster.rpc("evm_revert", snapshot) is True
    assert (state(cluster), receipts_again(cluster, receipts)) == (first, [None, None])


def test_shards_split_and_move_while_slaves_come_and_go(cluster, monkeypatch) -> None:
    operator, receipts = Operator(cluster), fill(cluster, 30)
    once_the_root_is_copied(monkeypatch, lambda: operator.reshard(2))
    with pytest.raises(Unavailable, match="being split"), opening.opened(cluster.data_dir):
        pass  # a backup begins again then
    with running_slave(cluster, "slave-1") as slave:
        logs = cluster.data_dir.parent / "slave-1.log", cluster.data_dir / "logs" / "slave-1.log"
        wait_for(lambda: "has joined" in logs[0].read_text(), "the slave didn't join")
        wait_for(lambda: "has no work" in logs[1].read_text(), "the slave didn't start")
        assert operator.move(1, "slave-1")["stage"] == "done"
        assert operator.holders() == ["slave-0", "slave-1"]
        assert (cluster.data_dir / "slave-1" / "shard-0001" / "CURRENT").exists()
        assert state(cluster)[1] == [30, 31]
        send(cluster, to=STRANGERS[1])
        found = Scrape(requests.get(f"{cluster.url}/metrics", timeout=PATIENCE_S).text)
        assert found.by("shard", "shard_up") == {"0": 1, "1": 1}
        assert found.by("process", "transactions_total")["slave-1"] == 1
        operator.request("admin_removeSlave", "slave-1")
        assert slave.wait(PATIENCE_S) == 0
    assert operator.holders() == ["slave-0", "slave-0"]
    assert (state(cluster)[1], receipts_again(cluster, receipts)) == ([30, 31], receipts)


@pytest.mark.parametrize(
    "order",
    [
        ("admin_reshard", 8),
        ("admin_moveShard", 9, "slave-0"),
        ("admin_moveShard", 0, "nobody"),
        ("admin_addSlave", "slave-0", "127.0.0.1", 1),
        ("admin_removeSlave", "slave-0"),
        ("admin_removeSlave", "nobody"),
        ("admin_changeRules", {"fork": "cancun"}),
    ],
    ids=str,
)
def test_an_impossible_order_is_refused_and_stops_nothing(cluster, order) -> None:
    pid = cluster.pid("master-0")
    with pytest.raises(Refused):
        Operator(cluster).request(*order)
    send(cluster, to=STRANGERS[0])
    assert cluster.pid("master-0") == pid


def test_a_change_of_rules_mines_nothing_and_takes_no_time(cluster) -> None:
    fill(cluster, 40)
    snapshot, operator = cluster.rpc("evm_snapshot"), Operator(cluster)
    cluster.rpc("evm_setAutomine", False)
    waiting = cluster.rpc("eth_sendTransaction", {"to": STRANGERS[0]})
    cluster.rpc("evm_setAutomine", True)
    cluster.rpc("evm_setNextBlockTimestamp", hex(2**40))
    operator.request("admin_changeRules", {"gasLimit": 20_000_000})
    cluster.rpc("evm_mine")
    (block, _), balances = state(cluster)
    cluster.rpc("evm_revert", snapshot)
    shown = block["transactions"], block["timestamp"], block["gasLimit"], balances
    assert shown == ([waiting], hex(2**40), hex(20_000_000 * operator.shard_count()), [40, 41])


def test_a_copy_has_changed_accounts_gaps_and_snapshots(cluster, tmp_path: Path) -> None:
    fill(cluster, 50)
    first, snapshot = state(cluster), cluster.rpc("evm_snapshot")
    receipts, second = fill(cluster, 60), state(cluster)
    copy = RunningCluster(tmp_path / "data", "--dev")
    run(backup, tmp_path / "backup", "--data-dir", cluster.data_dir)
    run(restore, tmp_path / "backup", "--data-dir", copy.data_dir, "--rpc-port", copy.port)
    run(repair, "--data-dir", copy.data_dir, "--shard", 0)
    run(audit, "--data-dir", copy.data_dir, "--all")
    with copy:
        assert (state(copy), receipts_again(copy, receipts)) == (second, receipts)
        assert copy.rpc("evm_revert", snapshot) is True
        assert state(copy) == first
    run(export_genesis, "--data-dir", cluster.data_dir, "--output", tmp_path / "genesis.json")
    with start_chain(genesis=tmp_path / "genesis.json") as chain:
        balances = [chain.request("eth_getBalance", each, "latest") for each in STRANGERS]
    assert balances == [hex(60), hex(61)]


def test_a_backup_ends_where_the_chain_goes_back_to_meanwhile(
    cluster, tmp_path, monkeypatch
) -> None:
    kept, snapshot = send(cluster, to=STRANGERS[0]), cluster.rpc("evm_snapshot")
    send(cluster, to=STRANGERS[0], value="0x1")

    def go_another_way() -> None:
        assert cluster.rpc("evm_revert", snapshot)
        send(cluster, to=STRANGERS[0], value="0x2")

    once_the_root_is_copied(monkeypatch, go_another_way)
    run(backup, tmp_path / "backup", "--data-dir", cluster.data_dir)
    assert read(tmp_path / "backup")[0].block_hash == kept["blockHash"]


def test_a_further_gateway_sees_and_changes_the_same_chain(cluster) -> None:
    with running_gateway(cluster) as url:
        further = JsonRpc(url)
        for wei in (70, 80):  # the second answer must not come from a cache
            cluster.rpc("hardhat_setBalance", STRANGERS[1], hex(wei))
            assert further.request("eth_getBalance", STRANGERS[1], "latest") == hex(wei)
        snapshot = further.request("evm_snapshot")
        sent = further.request("eth_sendTransaction", {"to": STRANGERS[1], "value": "0x1"})
        receipt = further.request("eth_getTransactionReceipt", sent)
        assert (receipt["status"], receipts_again(cluster, [receipt])) == ("0x1", [receipt])
        assert further.request("evm_revert", snapshot) is True
        assert further.request("eth_blockNumber") == cluster.rpc("eth_blockNumber")
        assert further.request("eth_getBalance", STRANGERS[1], "latest") == hex(80)
        logging = {"data": "0x" + assemble("0 0 LOG0").hex()}
        sent = further.request("eth_sendTransaction", logging)
        (old,) = further.request("eth_getTransactionReceipt", sent)["logs"]
        filter_id = further.request("eth_newFilter", {})
        further.request("anvil_reorg", 1, [[logging, 0]])
        (new,) = further.request("eth_getLogs", {})
        assert further.request("eth_getFilterChanges", filter_id) == [old | {"removed": True}, new]


def test_a_chain_in_memory_prints_on_the_console_and_leaves_nothing_behind(tmp_path: Path) -> None:
    command = [sys.executable, ROOT / "scripts" / "run_cluster.py", "--in-memory", "--port", "0"]
    folder, log = tmp_path / "folder", tmp_path / "launcher.log"
    folder.mkdir()
    with log.open("wb") as console:
        launcher = subprocess.Popen(
            command,
            cwd=folder,
            env={**os.environ, "TMPDIR": str(folder)},
            stdout=console,
            stderr=console,
        )
    try:
        wait_for(lambda: "data       in memory" in log.read_text(), "there is no banner")
        (url,) = re.findall(r"JSON-RPC +(\S+)", log.read_text())
        JsonRpc(url).request("eth_sendTransaction", {"data": "0x" + PRINTS_42.hex()})
        wait_for(lambda: "console.log: 42\n" in log.read_text(), "nothing was printed")
        assert list(folder.rglob("CURRENT")) == [], "there is no database"
        assert "holds no chain" in run(audit, "--data-dir", next(folder.iterdir()), status=2)
    finally:
        launcher.terminate()
        status = launcher.wait(PATIENCE_S)
    assert (status, log.read_text().count("console.log"), list(folder.iterdir())) == (0, 1, [])


def test_blocks_get_no_line_while_logging_is_off(cluster: RunningCluster) -> None:
    before = int(send(cluster, to=STRANGERS[0], value="0x0")["blockNumber"], 16) - 1
    for is_on in (False, True):
        assert cluster.rpc("hardhat_setLoggingEnabled", is_on) is True
        blocks = Operator(cluster).request("admin_getBlocks", before)
        assert len(BlockLines(0).take([*map(BlockSize.read, blocks)], 0)) == is_on


def test_a_development_chain_stays_one_and_no_other_becomes_one(tmp_path: Path) -> None:
    for dev, flags in ((True, ()), (False, ("--dev",))):
        folder = tmp_path / str(dev)
        DataDirectory(folder).prepare(ORDINARY._replace(dev=dev))
        code, said = launch(folder, *flags)
        assert code == 2
        assert "development chain" in said
    held = set(folder.iterdir())
    code, said = launch(folder, "--dev", "--clean", "--replicas", "3")
    assert code == 2
    assert "has one replica" in said
    assert set(folder.iterdir()) == held, "a refused start deletes nothing"
