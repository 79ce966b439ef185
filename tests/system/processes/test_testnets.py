"""Chains from other nodes' files, with permissions, keyless deployments and a faucet, and their exports."""

import json

import pytest
import requests
import rlp
from eth_account import Account
from web3.exceptions import Web3Exception

from quarkparsec.chain.creation import create2_address
from quarkparsec.crypto.keccak import keccak
from tests.chain.genesis_text import ANSWERS, BESU, USER
from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble, deploying
from tests.system.processes.history import new_genesis
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import rich, somebody, spelled, unspelled
from tests.system.processes.web3_wallets import FEES, send

pytestmark = pytest.mark.processes

OPERATOR, PUPIL, STRANGER = rich(), somebody("pupil", 1), somebody("stranger", 2)
PROXY = "0x4e59b44847b379578588920cA78FbF26c0B4956C"
CREATEX = "0xba5Ed099633D3B313e4D5F7bdc1305d3c28ba5Ed"
COUNTER = assemble("0 SLOAD 1 ADD 0 SSTORE")
FREE = {"maxFeePerGas": 0, "maxPriorityFeePerGas": 0}


def change_rules(cluster, *flags):
    code, said = Operator(cluster).run_script("change_rules", *flags)
    assert code == 0, said
    wait_for(lambda: not cluster.rpc("qp_getRules")["upcoming"], "the change never holds")
    return said


def deploy_as_permitted(w3):
    """The operator may deploy, the pupil only send, the stranger neither. Returns a counter and a large contract."""
    with pytest.raises(Web3Exception, match="sender not authorized"):
        send(w3, STRANGER, to=PUPIL.address, **FREE)
    with pytest.raises(Web3Exception, match="deployer not authorized"):
        send(w3, PUPIL, data=deploying(COUNTER), **FREE)
    salted = bytes(32) + deploying(COUNTER)
    counter = spelled(create2_address(unspelled(PROXY), 0, deploying(COUNTER)))
    with pytest.raises(Web3Exception, match="deployer not authorized"):
        send(w3, PUPIL, to=PROXY, data=salted, **FREE)
    assert send(w3, PUPIL, to=PROXY, data=salted, gas=500_000, **FREE)["status"] == 0
    assert send(w3, OPERATOR, to=PROXY, data=salted, **FREE)["status"] == 1
    large = send(w3, OPERATOR, data=assemble("90000 0 RETURN").ljust(99_000, b"\0"), **FREE)
    assert len(w3.eth.get_code(large["contractAddress"])) == 90_000
    assert send(w3, PUPIL, to=large["contractAddress"], **FREE)["status"] == 1

    assert count_by_delegation(w3, PUPIL, counter) == 0
    assert w3.eth.get_code(STRANGER.address) == b""
    return counter, large["contractAddress"]


def count_by_delegation(w3, sender, counter):
    """The stranger delegates to a counter, and is called. Returns its count."""
    nonce = w3.eth.get_transaction_count(STRANGER.address)
    delegation = STRANGER.sign_authorization({"chainId": 0, "address": counter, "nonce": nonce})
    send(w3, sender, to=STRANGER.address, authorizationList=[delegation], gas=200_000, **FREE)
    return int.from_bytes(w3.eth.get_storage_at(STRANGER.address, 0))


def test_a_besu_network_becomes_a_permissioned_chain_and_leaves_again(tmp_path):
    (tmp_path / "besu.json").write_text(
        json.dumps(BESU | {"config": BESU["config"] | {"pragueTime": 0}})
    )
    lists = (
        "--allow-sender",
        f"{OPERATOR.address},{PUPIL.address}",
        "--allow-deployer",
        OPERATOR.address,
    )
    genesis = new_genesis(tmp_path / "mine.json", "--base", tmp_path / "besu.json", *lists)
    with RunningCluster(tmp_path / "data", "--genesis", genesis) as cluster:
        w3, operator = cluster.web3(), Operator(cluster)
        assert int(cluster.rpc("eth_call", {"to": ANSWERS}, "latest"), 16) == 42
        counter, large = deploy_as_permitted(w3)

        said = change_rules(
            cluster,
            "--revoke-sender",
            PUPIL.address,
            "--allow-sender",
            STRANGER.address,
            "--allow-deployer",
            CREATEX,
        )
        assert f"- {PUPIL.address}" in said
        with pytest.raises(Web3Exception, match="sender not authorized"):
            send(w3, PUPIL, to=counter, **FREE)
        call = keccak(b"deployCreate2(bytes32,bytes)")[:4] + w3.codec.encode(
            ["bytes32", "bytes"], [bytes(32), deploying(COUNTER)]
        )
        created = send(w3, STRANGER, to=CREATEX, data=call, **FREE)["logs"][0]["topics"][1]
        assert w3.eth.get_code(spelled(created[12:])) == COUNTER
        assert count_by_delegation(w3, OPERATOR, counter) == 1
        assert "2 accounts may send" in " ".join(operator.run_script("status")[1].split())
        assert operator.run_script("audit", "--all")[0] == 0
        for name in ("quarkparsec", "geth"):
            code, said = operator.run_script(
                "export_genesis", "--format", name, "--output", str(tmp_path / f"{name}.json")
            )
            assert code == 0, said
        addresses = [
            OPERATOR.address,
            STRANGER.address,
            USER,
            ANSWERS,
            counter,
            large,
            PROXY,
        ]
        before = state(cluster, addresses)
    assert "no allow-lists" in said
    for name in ("quarkparsec", "geth"):
        with RunningCluster(
            tmp_path / name, "--genesis", str(tmp_path / f"{name}.json"), "--slaves", "1"
        ) as again:
            assert state(again, addresses) == before
            assert len(again.rpc("qp_getRules")["senders"]) == (2 if name == "quarkparsec" else 0)


def state(cluster, addresses):
    methods = "eth_getBalance", "eth_getTransactionCount", "eth_getCode"
    queries = [(method, (each, "latest")) for each in addresses for method in methods]
    queries += [("eth_getStorageAt", (each, "0x0", "latest")) for each in addresses]
    return JsonRpc(cluster.url).request_all([*queries, ("eth_chainId", ())])


def keyless(init_code):
    """A creation with a made-up signature, and the account that it comes from."""
    made_up = bytes.fromhex("22" * 32)
    raw = rlp.encode([0, 100 * 10**9, 200_000, b"", 0, init_code, 27, made_up, made_up])
    return f"0x{raw.hex()}", Account.recover_transaction(raw)


def test_a_keyless_deployment_runs_once_under_any_key_and_after_a_split(tmp_path):
    raw, sender = keyless(deploying(COUNTER))
    with RunningCluster(tmp_path / "data", "--shards", "2") as cluster:
        w3, operator = cluster.web3(), Operator(cluster)
        send(w3, OPERATOR, to=sender, value=10**18, **FEES)
        receipt = cluster.rpc("eth_sendRawTransactionSync", raw, 60_000)
        shown = cluster.rpc("eth_getTransactionByHash", receipt["transactionHash"])
        assert (receipt["status"], shown["v"], "chainId" in shown) == ("0x1", "0x1b", False)
        operator.reshard(4)
        operator.wait_until_swept()
        for path, words in (
            ("", "nonce too low"),
            (f"/key/{sender[-8:]}", "invalid chain id"),
            ("/key/00000007", "invalid chain id"),
        ):
            with pytest.raises(Refused, match=words):
                JsonRpc(cluster.url + path).request("eth_sendRawTransaction", raw)
        assert operator.run_script("audit", "--all")[0] == 0
    with (
        RunningCluster(tmp_path / "data", "--rpc.allow-unprotected-txs=false") as cluster,
        pytest.raises(RuntimeError, match="only replay-protected"),
    ):
        cluster.rpc("eth_sendRawTransaction", raw)


def test_a_faucet_pays_on_a_chain_whose_id_looks_like_that_of_a_key(tmp_path):
    chain_id = 11_297_108_109
    genesis = new_genesis(
        tmp_path / "mine.json",
        "--chain-id",
        str(chain_id),
        "--faucet",
        "--base",
        "devnet",
        "--shards=4",
    )
    with RunningCluster(tmp_path / "data", "--genesis", genesis) as cluster:
        w3 = cluster.web3()
        for account in (PUPIL, STRANGER):
            assert cluster.rpc("page_requestFunds", account.address)["status"] == "0x1"
        with pytest.raises(RuntimeError, match="this address has already been funded"):
            cluster.rpc("page_requestFunds", PUPIL.address)
        counter = send(w3, PUPIL, data=deploying(COUNTER), **FEES)["contractAddress"]
        assert send(w3, STRANGER, to=counter, **FEES)["status"] == 1
        for _ in range(2):  # a contract that takes no money hasn't had any
            assert cluster.rpc("page_requestFunds", CREATEX)["status"] == "0x0"
        assert cluster.rpc("ots_getTransactionBySenderAndNonce", STRANGER.address, 0)
        assert int(cluster.rpc("qp_getCluster")["chainId"], 16) == w3.eth.chain_id == chain_id
        with pytest.raises(RuntimeError, match="allow-unprotected-txs"):
            cluster.rpc("eth_sendRawTransaction", keyless(b"")[0])
        answer = requests.post(f"{cluster.url}/key/00000001", json={}, timeout=PATIENCE_S)
        assert (answer.status_code, "only if the chain id is" in answer.text) == (404, True)
        assert Operator(cluster).run_script("audit", "--all")[0] == 0
