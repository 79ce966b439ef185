"""eth_call and eth_estimateGas."""

from contextlib import closing

import pytest

from quarkparsec.runners.call_message import TOLERANCE
from tests.jsonrpc.accounts import (
    ALICE,
    BOB,
    PLACED,
    READ_GAS,
    REFUSER,
    TOKEN,
    computing,
    reason,
    text,
    words,
)
from tests.jsonrpc.chain import Chain
from tests.jsonrpc.history import LISTED
from tests.runners.assembler import assemble

CALL = {"from": ALICE.address, "to": text(TOKEN)}


def test_a_call_runs_at_the_block_that_is_named(door) -> None:
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    for block in ("0x1", block_hash, {"blockHash": block_hash}, {"blockNumber": "0x1"}):
        assert door.request("eth_call", computing("NUMBER"), block) == text(words(1))
    assert door.request("eth_call", computing("NUMBER")) == text(words(2))
    assert door.request("eth_call", CALL) == text(words(7))


@pytest.mark.parametrize("block", [(), ("pending",)])
def test_an_estimate_is_enough_and_not_much_more(door, block: tuple[str, ...]) -> None:
    assert door.request("eth_estimateGas", CALL | {"to": text(BOB)}, *block) == hex(21_000)
    assert READ_GAS <= int(door.request("eth_estimateGas", CALL, *block), 16) < 1.1 * READ_GAS


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_revert_is_code_3_with_reason_and_data(door, method: str) -> None:
    data = text(reason("user error"))
    expected = {"code": 3, "message": "execution reverted: user error", "data": data}
    assert door.refusal(method, {"to": text(REFUSER), "data": data}) == expected


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_revert_for_want_of_a_contract_elsewhere_says_where_it_lives(method: str) -> None:
    insisting = assemble(f"0 0 0 0 0 {text(PLACED)} GAS CALL 0 0 REVERT")
    with closing(Chain(contract_calls="same_key")) as chain:
        error = chain.door().refusal(
            method, CALL, "latest", {CALL["to"]: {"code": text(insisting)}}
        )
    lives = f"{text(PLACED)} lives"
    assert error["message"].startswith(f"execution reverted: {lives} under shard key 0x0a0b0c0d")
    assert error["code"] == 3
    assert lives.encode().hex() in error["data"]


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_call_for_another_chain_is_refused(door, method: str) -> None:
    assert door.refusal(method, CALL | {"chainId": "0x1"}) == {
        "code": -32000,
        "message": "chainId does not match node's (have=1, want=20803)",
    }
    assert door.request("eth_call", CALL | {"chainId": "0x5143"}) == text(words(7))


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_call_may_assume_other_accounts_and_another_block(door, method: str) -> None:
    telling = {
        "data": text(assemble(f"{text(BOB)} BALANCE 0 MSTORE NUMBER 32 MSTORE 64 0 REVERT"))
    }
    assumed = {text(BOB): {"balance": "0x9"}}, {"number": "0x7"}
    assert door.refusal(method, telling, "latest", *assumed)["data"] == text(words(9, 7))
    number = 2 if method == "eth_call" else 3
    assert door.refusal(method, telling, "latest", {}, None)["data"] == text(words(1, number))


def test_a_creation_without_code_is_estimated_like_any_other(door) -> None:
    estimate = int(door.request("eth_estimateGas", {"from": ALICE.address}), 16)
    assert 53_000 <= estimate <= 53_000 * (1 + TOLERANCE)


def test_an_access_list_comes_with_the_gas_and_the_error_of_the_call(door) -> None:
    gas = READ_GAS + 2_400 + 1_900 - 2_000  # the listed address and slot, which is warm then
    answer = {"accessList": LISTED, "gasUsed": hex(gas)}
    assert door.request("eth_createAccessList", CALL, "latest") == answer
    failure = {"accessList": [], "gasUsed": hex(21_016), "error": "execution reverted"}
    assert door.request("eth_createAccessList", CALL | {"to": text(REFUSER)}) == failure


def test_an_estimate_stays_within_the_block_that_it_assumes(door) -> None:
    small = "latest", None, {"gasLimit": hex(22_000)}
    assert "(22000)" in door.refusal("eth_estimateGas", CALL, *small)["message"]
    assert int(door.request("eth_estimateGas", CALL | {"gas": hex(50_000)}, *small), 16) > 22_000


@pytest.mark.parametrize(("cap", "fee"), [("0x0", 0), ("0x1", 1), (None, 1)])
def test_blob_gas_is_free_for_a_call_that_offers_nothing(door, cap, fee) -> None:
    call = computing("BLOBBASEFEE") | {"maxFeePerBlobGas": cap}
    assert door.request("eth_call", call) == text(words(fee))
