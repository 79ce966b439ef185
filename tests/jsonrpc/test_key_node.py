"""A shard key as a network of its own, at its own chain id."""

from contextlib import closing
from typing import Any

import pytest
from eth_account import Account as Wallet
from web3 import Web3

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient, ShardKey, Slot
from tests.chain.signed import sign_native
from tests.jsonrpc.accounts import (
    ALICE,
    BOB,
    CAROL,
    CHAIN_ID,
    KEY,
    PLACED,
    TOKEN_CODE,
    hash_of,
    sign,
    text,
    words,
)
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.headers import GWEI
from tests.jsonrpc.history import NEXT_PAYMENT

OTHER = ShardKey(0x0A0B0C11)
"""Another key of the same shard."""
NETWORK = key_chain_id(CHAIN_ID, KEY)


@pytest.fixture
def door(chain):
    return chain.door(KEY)


@pytest.fixture
def other(chain):
    return chain.door(OTHER)


def test_the_network_has_the_chain_id_of_its_key(door) -> None:
    assert door.request("eth_chainId") == hex(NETWORK)
    assert door.request("net_version") == str(NETWORK)
    assert door.request("qp_getCluster")["chainId"] == hex(CHAIN_ID)


def test_a_user_under_the_key_is_shown_and_one_under_another_is_without_money(door, other) -> None:
    carol = CAROL.address
    for network, balance in ((door, 10**18), (other, 0)):
        assert network.request("eth_getBalance", carol) == hex(balance)
        assert network.request("eth_getTransactionCount", carol) == "0x3"
    assert door.request("eth_getProof", carol, [])["balance"] == hex(10**18)
    assert "nothing to prove under key" in other.refusal("eth_getProof", carol, [])["message"]


def test_a_contract_is_the_same_under_every_key(door, other) -> None:
    token = text(PLACED)
    for network in (door, other):
        assert network.request("eth_getBalance", token) == "0x1"
        assert network.request("eth_getStorageAt", token, "0x2") == text(words(7))
        assert network.request("eth_getProof", token, [])["balance"] == "0x1"
        assert network.request("eth_getCode", token) == text(TOKEN_CODE)


def test_the_contract_rule_hides_the_code_from_other_keys() -> None:
    with closing(Chain(contract_calls="same_key")) as chain:
        codes = [chain.door(key).request("eth_getCode", text(PLACED)) for key in (KEY, OTHER)]
    assert codes == [text(TOKEN_CODE), "0x600080fd"]


def test_an_address_may_still_be_of_any_key(other) -> None:
    assert other.request("qp_getBalance", f"{CAROL.address}{KEY:08x}") == hex(10**18)


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_calls_run_under_the_key(door, other, method: str) -> None:
    payment = {"from": CAROL.address, "to": text(BOB), "value": "0x1"}
    assert door.request(method, payment | {"chainId": hex(NETWORK)})
    assert "insufficient funds" in other.refusal(method, payment)["message"]
    message = f"chainId does not match node's (have={CHAIN_ID}, want={NETWORK})"
    assert door.refusal(method, payment | {"chainId": hex(CHAIN_ID)})["message"] == message


def test_a_transaction_of_the_network_is_taken(door, chain) -> None:
    raw = sign(CAROL, nonce=3, chainId=NETWORK, value=5)
    assert door.request("eth_sendRawTransaction", text(raw)) == hash_of(raw)
    chain.mine()
    assert door.request("eth_getBalance", text(BOB)) == "0x5"


@pytest.mark.parametrize(
    "raw",
    [
        NEXT_PAYMENT,
        sign(chainId=key_chain_id(CHAIN_ID, OTHER)),
        sign(chainId=key_chain_id(CHAIN_ID + 1, KEY), gasPrice=GWEI),
        sign_native(fromKey=KEY, toKey=KEY),
    ],
    ids=["cluster's", "another key's", "another cluster's", "native"],
)
def test_a_transaction_of_another_network_is_refused(door, raw: bytes) -> None:
    have = decode_transaction(raw).chain_id
    words = f"invalid chain id for signer: have {have} want {NETWORK}"
    for method in ("eth_sendRawTransaction", "qp_sendRawTransaction"):
        error = door.refusal(method, "0x" + raw.hex())
        assert error == {"code": -32000, "message": words}
    assert door.request("eth_getTransactionByHash", hash_of(raw)) is None


def test_of_many_only_the_networks_own_are_taken_each_with_its_answer(door) -> None:
    first, second = (sign(CAROL, chainId=NETWORK, nonce=nonce) for nonce in (3, 4))
    raws = [NEXT_PAYMENT, first, b"\x02\xc0", second]
    answers = door.exchange(
        [
            {
                "jsonrpc": "2.0",
                "id": index,
                "method": "eth_sendRawTransaction",
                "params": [text(raw)],
            }
            for index, raw in enumerate(raws)
        ]
    )
    assert ["result" in answer for answer in answers] == [False, True, False, True]
    assert answers[3]["result"] == "0x" + keccak(raws[3]).hex()
    assert door.request("txpool_status") == {"pending": "0x2", "queued": "0x0"}


def test_blocks_and_receipts_are_the_clusters(door, chain) -> None:
    block = door.request("eth_getBlockByNumber", "0x1", False)
    assert block == chain.door().request("eth_getBlockByNumber", "0x1", False)
    assert door.request("eth_getBlockByHash", block["hash"], False) == block
    first = block["transactions"][0]
    assert door.request("eth_getTransactionReceipt", first)["blockNumber"] == "0x1"
    assert door.request("eth_getTransactionByHash", first)["chainId"] == hex(CHAIN_ID)
    assert len(door.request("eth_getBlockReceipts", "0x1")) == len(block["transactions"])
    assert len(door.request("eth_getLogs", {"fromBlock": "0x0"})) == 5
    assert door.request("web3_clientVersion") == chain.node.client_version
    assert door.request("qp_getAddress", text(PLACED))["shardKey"] == hex(KEY)
    chain.node.entropy = lambda: bytes(32)
    assert door.request("qp_chooseKey", "random")["shardKey"] == "0x0"


@pytest.mark.parametrize(
    "fees",
    [{"gasPrice": GWEI}, {"maxFeePerGas": GWEI, "maxPriorityFeePerGas": 1}],
    ids=["legacy", "dynamic fee"],
)
def test_a_wallet_signs_for_the_network_and_its_signature_is_read(fees: dict[str, Any]) -> None:
    fields = {"chainId": NETWORK, "to": Web3.to_checksum_address("0x" + BOB.hex()), "nonce": 1}
    signed = ALICE.sign_transaction({**fields, "value": 5, "gas": 21_000, **fees})
    transaction = decode_transaction(bytes(signed.raw_transaction))
    assert transaction.sender == Recipient(bytes.fromhex(ALICE.address[2:]))
    assert (transaction.from_key, transaction.to_key) == (KEY, KEY)
    assert Wallet.recover_transaction(signed.raw_transaction) == ALICE.address


def test_no_storage_is_read_of_nobody(door) -> None:
    nobody = "0x" + "99" * 20
    assert door.request("eth_getBalance", nobody) == "0x0"
    assert door.request("eth_getStorageAt", nobody, "0x0") == "0x" + bytes(Slot(bytes(32))).hex()
