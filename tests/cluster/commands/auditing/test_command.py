"""The audit command on a real cluster: running, stopped, and with changed databases."""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster.commands.auditing import opening
from cluster.disk.checkpoint import copy_to_inspect
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.chain.legs import Credit, CreditsFrom
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.blocks import rows as block_rows
from quarkparsec.types import Epoch, Wei
from tests.cluster.commands.auditing.tampering import a_wei_more, audit, with_store
from tests.patience import PATIENCE_S
from tests.system.faults.damage import ruin
from tests.system.faults.rounds import wait_until_settled
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, FEES, counter_code, send, word

pytestmark = pytest.mark.processes


SHARD = Path("slave-0") / "shard-0002"
"""The shard with ALICE's account."""

CAROLS_SHARD = Path("slave-0") / "shard-0000"


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    """A cluster with a contract that stores a word, and with transfers within a shard and between two."""
    with RunningCluster(tmp_path_factory.mktemp("cluster") / "data") as cluster:
        w3: Any = cluster.web3()
        contract = send(w3, ALICE, data=counter_code(), **FEES)["contractAddress"]
        send(w3, ALICE, to=contract, data=word(42), **FEES)
        send(w3, ALICE, to=BOB.address, value=7, **FEES)
        send(w3, CAROL, to=contract, data=word(44), **FEES)
        send(w3, ALICE, to=CAROL.address, value=7, **FEES)
        yield cluster


@pytest.fixture
def stopped(running: RunningCluster, tmp_path: Path) -> Path:
    """The data directory of that cluster after it stopped. Each test gets its own copy."""
    running.stop()
    shutil.copytree(running.data_dir, tmp_path / "data")
    return tmp_path / "data"


def test_a_running_cluster_can_be_audited(running: RunningCluster) -> None:
    if not running.is_launched:  # another test has stopped it
        running.start()
    command = [sys.executable, "scripts/audit.py", "--data-dir", str(running.data_dir), "--all"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "no errors found" in done.stdout
    assert not list(running.data_dir.glob("audit-*"))


def test_a_stopped_cluster_can_be_audited_at_any_epoch(stopped: Path) -> None:
    for flags in ([], ["--epoch", "1"], ["--epoch", "0-3"], ["--all"]):
        result = audit(stopped, *flags)
        assert result.exit_code == 0, result.output


def test_the_json_output_has_exact_amounts(stopped: Path) -> None:
    found = json.loads(audit(stopped, "--json").stdout)
    money = {name: int(amount) for name, amount in found["money"].items()}
    assert money["balances"] + money["fees_pending"] == money["supply"] < money["genesis_supply"]
    assert (found["count"], found["findings"]) == (0, [])


def test_one_wei_too_many_is_reported(stopped: Path) -> None:
    with_store(stopped / SHARD, a_wei_more)
    result = audit(stopped)
    assert (result.exit_code, "+1 wei" in result.stdout) == (1, True)


def test_a_credit_that_differs_from_its_transfer_is_found(stopped: Path) -> None:
    epoch = with_store(stopped / CAROLS_SHARD, a_wei_more_in_a_credit)
    found = json.loads(audit(stopped, "--json", "--epoch", str(epoch)).stdout)
    checks = {finding["check"]: finding["words"] for finding in found["findings"]}
    assert checks == {
        "block": "the legs, the sweep or the rules in the body don't match the header",
        "legs": "shard 2 shipped other credits than shard 0 took",
    }


def test_a_missing_root_block_is_found(stopped: Path) -> None:
    with_store(stopped / "master-0", lambda store: delete(store, b"rb" + (2).to_bytes(8, "big")))
    found = json.loads(audit(stopped, "--json").stdout)
    assert {(each["shard_id"], each["check"]) for each in found["findings"]} == {
        (None, "root chain")
    }
    missing, *others = ((each["epoch"], each["words"]) for each in found["findings"])
    assert missing == (2, "the root block is missing")
    # Empty blocks may have followed it. They are stored as references to it.
    assert others == [
        (epoch, f"root block {epoch}: it refers to root block 2, which is missing")
        for epoch in range(3, 3 + len(others))
    ]


def test_a_root_chain_without_a_head_cannot_be_audited(stopped: Path) -> None:
    with_store(stopped / "master-0", lambda store: delete(store, b"rh"))
    result = audit(stopped)
    assert (result.exit_code, "has no head" in result.stderr) == (1, True)


def test_a_folder_with_the_wrong_shard_is_found(stopped: Path) -> None:
    shutil.rmtree(stopped / SHARD)
    shutil.copytree(stopped / "slave-0" / "shard-0000", stopped / SHARD)
    assert audit(stopped).exit_code == 1


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        (["--epoch", "999999"], "the root chain goes from 0 to"),
        (["--epoch", "2-1"], "the root chain goes from 0 to"),
        (["--epoch", "x"], "neither an epoch nor a range"),
    ],
)
def test_epochs_that_do_not_exist_are_refused(stopped: Path, flags: list[str], words: str) -> None:
    result = audit(stopped, *flags)
    assert (result.exit_code, words in result.stderr) == (2, True)


def test_a_folder_without_a_cluster_is_refused(tmp_path: Path) -> None:
    assert audit(tmp_path).exit_code == 2


def test_a_cluster_without_one_of_its_databases_is_refused(stopped: Path) -> None:
    shutil.rmtree(stopped / SHARD)
    result = audit(stopped)
    assert (result.exit_code, "is not a database" in result.stderr) == (2, True)
    assert not (stopped / SHARD).exists()


def test_a_damaged_replica_is_reported_while_its_slave_lacks_another_shard(tmp_path: Path) -> None:
    """Shard 2 might have just been split off from shard 0, but that replica can't say so."""
    with RunningCluster(tmp_path / "data", "--replicas", "3") as cluster:
        send(cluster.web3(), ALICE, to=CAROL.address, value=7, **FEES)
        wait_until_settled(cluster.url)
    slave = cluster.data_dir / "slave-1"
    shutil.rmtree(slave / "shard-0002")
    with_store(slave / "shard-0000", LevelDBStore.flush)
    for table in (slave / "shard-0000").glob("*.ldb"):
        ruin(table)
    found = json.loads(audit(cluster.data_dir, "--json").stdout)
    assert {(each["shard_id"], each["slave"]) for each in found["findings"]} == {(0, "slave-1")}
    assert "slave-1's replica of shard 2 is not here, so it was not checked" in found["unchecked"]


def test_a_shard_that_is_away_while_it_is_copied_is_copied_again(
    stopped: Path, monkeypatch
) -> None:
    """A slave renames the folder of a replica that has moved, or that it replaces."""
    away = []

    def copy_while_away(database: Path, copy: Path, **options: bool) -> None:
        if database == stopped / SHARD and not away:
            away.append(database.rename(database.with_suffix(".gone")))
            try:
                shutil.copytree(database, copy)
            finally:
                away[0].rename(database)
        copy_to_inspect(database, copy, **options)

    monkeypatch.setattr(opening, "copy_to_inspect", copy_while_away)
    result = audit(stopped)
    assert (len(away), result.exit_code) == (1, 0), result.output


def a_wei_more_in_a_credit(store: LevelDBStore) -> Epoch:
    """Change the last block with a credit. Later ones may be empty, because an idle chain makes heartbeat blocks."""
    rows = store.scan(block_rows.HEADER, prefix_stop(block_rows.HEADER))
    decoded = [(key, block_rows.decode_header_row(row)) for key, row in rows]
    *_, (key, stored) = [(key, stored) for key, stored in decoded if stored.legs.credits]
    ((source, (credit,)),) = stored.legs.credits
    assert isinstance(credit, Credit)
    more = CreditsFrom(source, (credit._replace(amount=Wei(credit.amount + 1)),))
    legs = stored.legs._replace(credits=(more,))
    store.write({key: block_rows.header_row(stored._replace(legs=legs))}, sync=True)
    return stored.header.number


def delete(store: LevelDBStore, key: bytes) -> None:
    assert store.get(key)
    store.write({key: None}, sync=True)
