"""The node signs for the development accounts, and impersonates others. eth-account recovers the signers."""

from typing import Any, Final

import pytest
from eth_account import Account as Wallet
from eth_account.messages import encode_defunct, encode_typed_data

from quarkparsec.chain.transaction import decode_transaction
from tests.jsonrpc.methods.development.asking import (
    FIRST,
    SECOND,
    STRANGERS,
    balance,
    refusal,
    send,
)
from tests.system.processes.web3_wallets import counter_code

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
    "domain": {"name": "Mail", "chainId": 20803, "verifyingContract": SECOND},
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


def test_the_node_has_the_accounts_that_every_tool_knows(chain) -> None:
    accounts = chain.request("eth_accounts")
    assert accounts[:2] == [FIRST, SECOND]
    assert len(accounts) == 10


def test_messages_are_signed_as_wallets_do(chain) -> None:
    message = encode_defunct(b"hello")
    for signature in (
        chain.request("eth_sign", SECOND, "0x" + b"hello".hex()),
        chain.request("personal_sign", "0x" + b"hello".hex(), SECOND, ""),
    ):
        assert Wallet.recover_message(message, signature=signature).lower() == SECOND


def test_structured_data_is_signed_as_wallets_do(chain) -> None:
    signature = chain.request("eth_signTypedData_v4", SECOND, MAIL)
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
def test_malformed_structured_data_is_refused(chain, wrong: object) -> None:
    assert refusal(chain, "eth_signTypedData_v4", SECOND, wrong).code == -32602


def test_nothing_is_signed_for_others(chain) -> None:
    assert "no key" in refusal(chain, "eth_sign", STRANGER, "0x00").message


@pytest.mark.parametrize("kind", ["int0", "uint7", "uint264", "uint4000000000", "bytes33"])
def test_structured_data_has_only_the_types_of_solidity(chain, kind: str) -> None:
    wrong = {
        "types": {"EIP712Domain": [{"name": "a", "type": kind}]},
        "primaryType": "EIP712Domain",
        "domain": {"a": "0x" + "00" * 33},
    }
    assert "unknown type" in refusal(chain, "eth_signTypedData_v4", SECOND, wrong).message


def test_typed_data_is_signed_under_both_names(chain) -> None:
    assert chain.request("eth_signTypedData", FIRST, MAIL) == chain.request(
        "eth_signTypedData_v4", FIRST, MAIL
    )


@pytest.mark.parametrize(
    ("begin", "end"),
    [
        (("hardhat_impersonateAccount", STRANGER), ("hardhat_stopImpersonatingAccount", STRANGER)),
        (("anvil_impersonateAccount", STRANGER), ("anvil_stopImpersonatingAccount", STRANGER)),
        (("anvil_autoImpersonateAccount", True), ("anvil_autoImpersonateAccount", False)),
    ],
)
def test_only_an_impersonated_stranger_sends_without_a_key(chain, begin, end) -> None:
    transaction = {"from": STRANGER, "to": SECOND}
    chain.request("hardhat_setBalance", STRANGER, hex(10**18))
    assert "isn't impersonated" in refusal(chain, "eth_sendTransaction", transaction).message
    assert chain.request(*begin) is True
    receipt = send(chain, **transaction)
    assert receipt["from"] == STRANGER
    raw = chain.request("debug_getRawTransaction", receipt["transactionHash"])
    sender = decode_transaction(bytes.fromhex(raw[2:])).sender
    assert sender.hex() != STRANGER[2:], "other chains see another sender"
    assert chain.request(*end) is True
    assert "isn't impersonated" in refusal(chain, "eth_sendTransaction", transaction).message


def test_contracts_and_the_zero_address_can_be_impersonated(chain) -> None:
    creation = {"data": "0x" + counter_code().hex()}
    made = [send(chain, **{"from": each}, **creation) for each in (FIRST, SECOND)]
    for who in ("0x" + "00" * 20, *(each["contractAddress"] for each in made)):
        chain.request("hardhat_setBalance", who, hex(10**18))
        chain.request("hardhat_impersonateAccount", who)
        wanted = [{"to": to, "value": "0x1"} for to in (*STRANGERS, FIRST, SECOND)]
        receipts = [send(chain, **{"from": who}, **each) for each in (*wanted, creation)]
        fees = sum(int(one["gasUsed"], 16) * int(one["effectiveGasPrice"], 16) for one in receipts)
        assert {each["from"] for each in receipts} == {who}
        assert balance(chain, who) == 10**18 - fees - len(wanted)
