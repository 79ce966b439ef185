"""The node signs for the development accounts, and sends for impersonated ones. eth-account recovers the signers."""

from __future__ import annotations

from typing import Any, Final

import pytest
from eth_account import Account as Wallet
from eth_account.messages import encode_defunct, encode_typed_data

from quarkparsec.chain.impersonation import impersonated_in
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.jsonrpc.node import ExecutionReverted
from quarkparsec.types import Recipient
from quarkparsec.wire.development import Settings
from tests.jsonrpc.cluster import CHAIN_ID, Did, Door, sign
from tests.jsonrpc.owned_cluster import OwnedCluster

FIRST: Final = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266"
SECOND: Final = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8"
STRANGER: Final = "0x" + "aa" * 20

MAIL: Final[dict[str, Any]] = {
    "types": {
        "EIP712Domain": [
            {"name": "name", "type": "string"},
            {"name": "chainId", "type": "uint256"},
            {"name": "verifyingContract", "type": "address"},
        ],
        "Person": [
            {"name": "name", "type": "string"},
            {"name": "wallets", "type": "address[]"},
            {"name": "debt", "type": "int8"},
            {"name": "is_known", "type": "bool"},
            {"name": "tag", "type": "bytes4"},
        ],
        "Mail": [
            {"name": "from", "type": "Person"},
            {"name": "to", "type": "Person[]"},
            {"name": "contents", "type": "bytes"},
            {"name": "range", "type": "uint256[2]"},
        ],
    },
    "primaryType": "Mail",
    "domain": {"name": "Mail", "chainId": CHAIN_ID, "verifyingContract": SECOND},
    "message": {
        "from": {
            "name": "Ann",
            "wallets": [FIRST],
            "debt": -5,
            "is_known": True,
            "tag": "0x01020304",
        },
        "to": [{"name": "Bob", "wallets": [], "debt": 5, "is_known": False, "tag": "0x01020304"}],
        "contents": "0x1234",
        "range": [1, 2],
    },
}


@pytest.fixture
def cluster() -> OwnedCluster:
    return OwnedCluster()


@pytest.fixture
def door(cluster: OwnedCluster) -> Door:
    return Door(cluster, methods=DEVELOPMENT_METHODS)


def test_the_node_has_the_accounts_that_every_tool_knows(door: Door) -> None:
    accounts = door.request("eth_accounts")
    assert accounts[:2] == [FIRST, SECOND]
    assert len(accounts) == 10


def test_a_transaction_gets_what_its_sender_left_out_and_the_answer_waits_for_its_block(
    door: Door, cluster: OwnedCluster
) -> None:
    transaction_hash = door.request("eth_sendTransaction", {"to": SECOND, "value": "0x5"})
    (sent,) = cluster.sent
    assert "0x" + sent.hash.hex() == transaction_hash
    assert decode_transaction(sent.raw).sender.hex() == FIRST[2:]
    assert (sent.chain_id, sent.nonce, sent.gas_limit, sent.value) == (CHAIN_ID, 0, 21_000, 5)
    assert sent.max_fee_per_gas > cluster.head().header.base_fee
    assert cluster.awaited == [sent.hash]


def test_the_answer_to_a_failed_transaction_is_the_reason(
    door: Door, cluster: OwnedCluster
) -> None:
    fields = {"to": SECOND, "gas": "0x9999", "gasPrice": "0x77359400"}
    door.request("eth_sendTransaction", fields)
    cluster.seal({0: [Did(cluster.sent[0].raw, status=0)]})
    cluster.outcome = ExecutionReverted(b"why")
    error = door.refusal("eth_sendTransaction", fields)
    assert (error["code"], error["data"]) == (3, "0x" + b"why".hex())
    cluster.outcome = b""  # it fails only in its own block
    error = door.refusal("eth_sendTransaction", fields)
    assert "failed" in error["message"]


def test_a_sender_can_choose_everything(door: Door, cluster: OwnedCluster) -> None:
    chosen = {"from": SECOND, "nonce": "0x7", "gas": "0x9999", "gasPrice": "0x77359400"}
    door.request("eth_sendTransaction", chosen | {"data": "0x60"})
    (sent,) = cluster.sent
    assert (sent.nonce, sent.gas_limit, sent.max_fee_per_gas) == (7, 0x9999, 2 * 10**9)
    assert sent.to is None


def test_only_an_impersonated_stranger_sends_without_a_key(
    door: Door, cluster: OwnedCluster
) -> None:
    transaction = {"from": STRANGER, "to": SECOND}
    assert "isn't impersonated" in door.refusal("eth_sendTransaction", transaction)["message"]
    stranger = Recipient(bytes.fromhex(STRANGER[2:]))
    for settings in (
        Settings(impersonated=frozenset((stranger,))),
        Settings(impersonates_all=True),
    ):
        cluster.present = settings
        door.request("eth_sendTransaction", transaction)
        raw = cluster.sent[-1].raw
        assert impersonated_in(raw) == stranger
        assert decode_transaction(raw).sender != stranger, "other chains see another sender"


def test_a_signed_transaction_is_awaited_too(door: Door, cluster: OwnedCluster) -> None:
    raw = sign()
    assert impersonated_in(raw) is None
    door.request("eth_sendRawTransaction", "0x" + raw.hex())
    assert cluster.awaited == [cluster.sent[0].hash]


def test_messages_are_signed_as_wallets_do(door: Door) -> None:
    message = encode_defunct(b"hello")
    for signature in (
        door.request("eth_sign", SECOND, "0x" + b"hello".hex()),
        door.request("personal_sign", "0x" + b"hello".hex(), SECOND, ""),
    ):
        assert Wallet.recover_message(message, signature=signature).lower() == SECOND


def test_structured_data_is_signed_as_wallets_do(door: Door) -> None:
    signature = door.request("eth_signTypedData_v4", SECOND, MAIL)
    message = encode_typed_data(full_message=MAIL)
    assert Wallet.recover_message(message, signature=signature).lower() == SECOND


@pytest.mark.parametrize(
    "wrong",
    [
        "no json",
        {},
        MAIL | {"primaryType": "Letter"},
        MAIL | {"message": MAIL["message"] | {"range": [1]}},
        MAIL | {"message": MAIL["message"] | {"range": [1, -1]}},
        MAIL | {"message": MAIL["message"] | {"contents": None}},
    ],
)
def test_malformed_structured_data_is_refused(door: Door, wrong: object) -> None:
    assert door.refusal("eth_signTypedData_v4", SECOND, wrong)["code"] == -32602


def test_nothing_is_signed_for_others(door: Door) -> None:
    assert "no key" in door.refusal("eth_sign", STRANGER, "0x00")["message"]


@pytest.mark.parametrize("kind", ["int0", "uint7", "uint264", "uint4000000000", "bytes33"])
def test_structured_data_has_only_the_types_of_solidity(door: Door, kind: str) -> None:
    wrong = {
        "types": {"EIP712Domain": [{"name": "a", "type": kind}]},
        "primaryType": "EIP712Domain",
        "domain": {"a": "0x" + "00" * 33},
    }
    assert "unknown type" in door.refusal("eth_signTypedData_v4", SECOND, wrong)["message"]


LISTED = [{"address": Wallet.from_key(b"\1" * 32).address, "storageKeys": ["0x" + "07" * 32]}]
AUTHORIZED = [
    {
        "chainId": "0x0",
        "address": LISTED[0]["address"],
        "nonce": "0x1",
        "yParity": "0x1",
        "r": "0x2",
        "s": "0x3",
    }
]
FEES = {"maxFeePerGas": "0x9", "maxPriorityFeePerGas": "0x2"}


@pytest.mark.parametrize(
    ("kind", "members"),
    [
        (0, {"gasPrice": "0x9"}),
        (1, {"gasPrice": "0x9", "accessList": LISTED}),
        (2, FEES),
        (4, FEES | {"authorizationList": AUTHORIZED}),
    ],
)
def test_a_transaction_is_signed_with_the_type_that_its_members_ask_for(kind, members) -> None:
    cluster = OwnedCluster()
    door = Door(cluster, methods=DEVELOPMENT_METHODS)
    wanted = {
        "to": LISTED[0]["address"],
        "gas": "0x30000",
        "nonce": "0x5",
        "value": "0x1",
        **members,
    }
    signed = door.request("eth_signTransaction", {"from": SECOND, **wanted})
    expected = Wallet.sign_transaction(
        wanted | {"chainId": CHAIN_ID}, derive_keys(TEST_MNEMONIC, 2)[1]
    )
    assert (signed["raw"], signed["tx"]["type"]) == (
        expected.raw_transaction.to_0x_hex(),
        hex(kind),
    )
    assert cluster.sent == []
    assert door.request("eth_sendTransaction", {"from": SECOND, **wanted}) == signed["tx"]["hash"]


def test_authorizations_of_an_impersonated_account_are_refused_and_not_dropped() -> None:
    cluster = OwnedCluster()
    cluster.present = Settings(impersonates_all=True)
    wanted = {"from": STRANGER, "to": FIRST, "authorizationList": AUTHORIZED}
    refusal = Door(cluster, methods=DEVELOPMENT_METHODS).refusal("eth_sendTransaction", wanted)
    assert refusal["message"] == "an impersonated account can't send an authorizationList"


def test_typed_data_is_signed_under_both_names() -> None:
    door = Door(OwnedCluster(), methods=DEVELOPMENT_METHODS)
    assert door.request("eth_signTypedData", FIRST, MAIL) == door.request(
        "eth_signTypedData_v4", FIRST, MAIL
    )


def test_a_tip_without_a_fee_cap_is_kept() -> None:
    door = Door(OwnedCluster(), methods=DEVELOPMENT_METHODS)
    signed = door.request("eth_signTransaction", {"to": FIRST, "maxPriorityFeePerGas": "0x7"})
    assert signed["tx"]["maxPriorityFeePerGas"] == "0x7"
