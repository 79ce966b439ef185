"""A stopped cluster restarts with the same chain, and refuses to start with another one."""

from pathlib import Path
from typing import Any

import orjson
import pytest

from tests.system.processes.running_cluster import ROOT, RunningCluster, launch
from tests.system.processes.web3_wallets import ALICE, BOB, FEES, counter_code, send, word

pytestmark = pytest.mark.processes

DEVNET = ROOT / "genesis" / "devnet.json"


def test_a_stopped_cluster_resumes_at_the_same_block(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        w3: Any = cluster.web3()
        contract = send(w3, ALICE, data=counter_code(), **FEES)["contractAddress"]
        send(w3, ALICE, to=contract, data=word(42), **FEES)
        paid = send(w3, ALICE, to=BOB.address, value=7, **FEES)
        before = w3.eth.get_block("latest")
        cluster.stop()
        cluster.start()
        assert w3.eth.get_block(before["number"]) == before
        assert w3.eth.get_transaction_receipt(paid["transactionHash"]) == paid
        assert w3.eth.call({"to": contract}) == word(42)
        next_one = send(w3, ALICE, to=contract, data=word(44), **FEES)
        assert next_one["blockNumber"] > before["number"]
        assert w3.eth.get_block(before["number"] + 1)["parentHash"] == before["hash"]


def test_a_start_for_another_chain_is_refused_and_harmless(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        w3: Any = cluster.web3()
        send(w3, ALICE, to=BOB.address, value=7, **FEES)
        before = w3.eth.get_block("latest")
        cluster.stop()
        other = tmp_path / "other.json"
        other.write_bytes(orjson.dumps({**orjson.loads(DEVNET.read_bytes()), "timestamp": "0x1"}))
        code, said = launch(tmp_path / "data", "--genesis", str(other))
        assert code == 2
        assert "holds another chain" in said
        cluster.start()
        assert w3.eth.get_block(before["number"]) == before


def test_a_directory_that_is_not_a_clusters_is_never_cleaned(tmp_path: Path) -> None:
    (tmp_path / "letters").write_text("dear")
    code, said = launch(tmp_path, "--clean")
    assert code == 2
    assert "not the data directory of a cluster" in said
    assert (tmp_path / "letters").exists()
