"""The chain for Python's tests, used as docs/how-to/dev-chain.md shows."""

import os
import socket
import subprocess
import sys
import threading

import pytest
from eth_abi import encode
from web3 import HTTPProvider, Web3

from cluster.testing import RequestFailed, start_chain
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Rejected
from tests.cluster.testing.manual import example_under
from tests.patience import PATIENCE_S
from tests.system.processes.running_cluster import ROOT


@pytest.mark.processes
def test_the_manuals_test_file_passes_and_leaves_no_file(tmp_path):
    (tmp_path / "test_it.py").write_text(example_under("## In Python's tests"))
    assert "2 passed" in pytest_with_the_plugin(tmp_path)
    assert {each.name for each in tmp_path.iterdir()} <= {
        "test_it.py",
        ".pytest_cache",
        "__pycache__",
    }


def pytest_with_the_plugin(folder):
    settings = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "cluster.pytest_plugin", "--assert=plain"],
        cwd=folder,
        env=os.environ | settings,
        stdout=subprocess.PIPE,
        text=True,
        timeout=PATIENCE_S,
    ).stdout


def test_two_chains_share_nothing_and_end_with_their_contexts():
    threads = set(threading.enumerate())
    with start_chain(shards=1) as one, start_chain(shards=8) as other:
        one.request("evm_mine")
        assert [each.request("eth_blockNumber") for each in (one, other)] == ["0x1", "0x0"]
        assert other.request("qp_getCluster")["shardCount"] == "0x8"
    assert not [
        each for each in set(threading.enumerate()) - threads if each.name == "quarkparsec"
    ]
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.1", int(one.url.rpartition(":")[2]))) != 0


def test_isolation_takes_back_settings_and_the_pool_even_after_a_reset():
    stranger = "0x" + "5a" * 20
    with start_chain() as chain:
        for method in ("evm_mine", "hardhat_reset"):
            with chain.isolated():
                chain.request(method)
                chain.request("evm_setAutomine", False)
                chain.request("hardhat_setBalance", stranger, hex(10**18))
                chain.request("hardhat_impersonateAccount", stranger)
                chain.request("eth_sendTransaction", {"from": stranger, "to": stranger})
            assert chain.request("hardhat_getAutomine") is True
            assert chain.request("eth_getBalance", stranger, "pending") == "0x0"
            assert chain.request("txpool_status")["pending"] == "0x0"
            with pytest.raises(RequestFailed, match="unknown account"):
                chain.request("eth_sendTransaction", {"from": stranger, "to": stranger})


def test_isolation_says_when_it_cannot_go_back():
    with start_chain() as chain:
        chain.request("hardhat_setBalance", "0x" + "5a" * 20, "0x5")
        earlier = chain.request("evm_snapshot")
        with pytest.raises(Rejected, match="earlier snapshot"), chain.isolated():
            chain.request("evm_revert", earlier)
        assert chain.request("eth_getBalance", "0x" + "5a" * 20) == "0x5"


@pytest.mark.slow
def test_a_lua_token_pays_across_shards():
    source = (ROOT / "scripts/examples/token.lua").read_bytes()
    code = b"\xefLua\x00" + len(source).to_bytes(3, "big") + source
    with start_chain(shards=4) as chain:
        w3, (first, *others) = (
            Web3(HTTPProvider(chain.url)),
            [each.address for each in chain.accounts],
        )
        sent = w3.eth.send_transaction({"from": first, "data": code + encode(["uint256"], [5])})
        token = w3.eth.get_transaction_receipt(sent)["contractAddress"]
        for payer, payee in zip([first, *others], others, strict=False):
            data = keccak(b"transfer(address,uint256)")[:4] + encode(
                ["address", "uint256"], [payee, 5]
            )
            w3.eth.send_transaction({"from": payer, "to": token, "data": data})
        asked = [
            keccak(b"balanceOf(address)")[:4] + encode(["address"], [each]) for each in others
        ]
        found = [int.from_bytes(w3.eth.call({"to": token, "data": each}), "big") for each in asked]
    assert found == [0] * 8 + [5]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"shards": 3}, "power of two"),
        ({"shards": 0}, "power of two"),
        ({"genesis": "nowhere.json"}, "nowhere.json"),
    ],
)
def test_a_wrong_argument_is_named(options, words):
    with pytest.raises(InvalidInput, match=words), start_chain(**options):
        pass
