"""eth_call and eth_estimateGas."""

from __future__ import annotations

import pytest

from quarkparsec.jsonrpc.call_errors import ContractElsewhere, ExecutionReverted
from quarkparsec.jsonrpc.node import Accesses
from quarkparsec.types import Gas, ShardKey, Slot
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import (
    NO_OVERRIDES,
    AccountOverride,
    BlockOverrides,
    Overrides,
)
from tests.jsonrpc.cluster import ALICE, TOKEN, Door, MemoryCluster

CALL = {"from": ALICE.address, "to": "0x" + TOKEN.hex(), "data": "0x1234"}


def test_a_call_runs_at_the_block_that_is_named(door: Door, cluster: MemoryCluster) -> None:
    cluster.outcome = b"\x2a"
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    for block in ("0x1", block_hash, {"blockHash": block_hash}, {"blockNumber": "0x1"}):
        assert door.request("eth_call", CALL, block) == "0x2a"
    assert door.request("eth_call", CALL) == "0x2a"
    assert [epoch for _, epoch in cluster.calls] == [1, 1, 1, 1, 2]
    request, _ = cluster.calls[0]
    assert (request.to, request.data) == (TOKEN, b"\x12\x34")


def test_an_estimate_is_a_quantity(door: Door) -> None:
    assert door.request("eth_estimateGas", CALL) == "0x5208"
    assert door.request("eth_estimateGas", CALL, "pending") == "0x5208"


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_revert_is_code_3_with_reason_and_data(
    door: Door, cluster: MemoryCluster, method: str
) -> None:
    reason = b"user error"
    words = (32).to_bytes(32, "big") + len(reason).to_bytes(32, "big") + reason.ljust(32, b"\0")
    data = bytes.fromhex("08c379a0") + words
    cluster.outcome = ExecutionReverted(data)
    expected = {"code": 3, "message": "execution reverted: user error", "data": "0x" + data.hex()}
    assert door.refusal(method, CALL) == expected


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_revert_for_want_of_a_contract_elsewhere_says_where_it_lives(
    door: Door, cluster: MemoryCluster, method: str
) -> None:
    elsewhere = ContractElsewhere(TOKEN, ShardKey(7), ShardKey(9))
    cluster.outcome = ExecutionReverted(b"", elsewhere)
    words = f"execution reverted: 0x{TOKEN.hex()} lives under shard key 0x00000007"
    error = door.refusal(method, CALL)
    assert error["message"].startswith(words)
    assert error["code"] == 3
    assert f"0x{TOKEN.hex()} lives".encode().hex() in error["data"]


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_call_for_another_chain_is_refused(door: Door, method: str) -> None:
    assert door.refusal(method, CALL | {"chainId": "0x1"}) == {
        "code": -32000,
        "message": "chainId does not match node's (have=1, want=20803)",
    }
    assert door.request("eth_call", CALL | {"chainId": "0x5143"}) == "0x"


@pytest.mark.parametrize("method", ["eth_call", "eth_estimateGas"])
def test_a_call_may_assume_other_accounts_and_another_block(
    door: Door, cluster: MemoryCluster, method: str
) -> None:
    door.request(method, CALL, "latest", {CALL["to"]: {"balance": "0x1"}}, {"number": "0x7"})
    door.request(method, CALL, "latest", {}, None)
    account = AccountOverride(TOKEN, balance=to_amount(1))
    assert [request.overrides for request, _ in cluster.calls] == [
        Overrides((account,), BlockOverrides(number=7)),
        NO_OVERRIDES,
    ]


def test_a_creation_without_code_is_estimated_like_any_other(door: Door) -> None:
    assert door.request("eth_estimateGas", {"from": ALICE.address}) == hex(21_000)


def test_an_access_list_comes_with_the_gas_and_the_error_of_the_call(
    door: Door, cluster: MemoryCluster
) -> None:
    slot = Slot(b"\x02" * 32)
    cluster.accesses = Accesses(((TOKEN, (slot,)),), Gas(30_000), "")
    entry = {"address": CALL["to"], "storageKeys": ["0x" + slot.hex()]}
    answer = {"accessList": [entry], "gasUsed": "0x7530"}
    assert door.request("eth_createAccessList", CALL, "latest") == answer
    cluster.accesses = cluster.accesses._replace(error="execution reverted")
    assert door.request("eth_createAccessList", CALL) == answer | {"error": "execution reverted"}


def test_an_estimate_stays_within_the_block_that_it_assumes(
    door: Door, cluster: MemoryCluster
) -> None:
    for call in (CALL, CALL | {"gas": hex(50_000)}):
        door.request("eth_estimateGas", call, "latest", None, {"gasLimit": hex(30_000)})
    assert [request.gas_limit for request, _ in cluster.calls] == [30_000, 50_000]


def test_blob_gas_is_free_for_a_call_that_offers_nothing(
    door: Door, cluster: MemoryCluster
) -> None:
    for cap in ("0x0", "0x1", None):
        door.request("eth_call", CALL | {"maxFeePerBlobGas": cap})
    fees = [request.overrides.block.blob_base_fee for request, _ in cluster.calls]
    assert fees == [to_amount(0), None, None]
