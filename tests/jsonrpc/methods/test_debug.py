"""debug_trace*: which transactions are traced, and what else clients get."""

from __future__ import annotations

from typing import Any

import pytest

from quarkparsec.wire.traces import TraceOptions
from tests.jsonrpc import execution_apis
from tests.jsonrpc.cluster import ALICE, TOKEN, Door, MemoryCluster

CALL = {"from": ALICE.address, "to": "0x" + TOKEN.hex()}
STEP = {"pc": 0, "op": "PUSH1", "gas": 9, "gasCost": 3, "depth": 1, "refund": 0, "stack": ["0x1"]}
STEPS = {"gas": 21000, "failed": False, "returnValue": "0x", "structLogs": [STEP]}


@pytest.fixture(autouse=True)
def _steps(cluster: MemoryCluster) -> None:
    cluster.trace = STEPS


def hashes(door: Door, block: str) -> list[str]:
    found: list[str] = door.request("eth_getBlockByNumber", block, False)["transactions"]
    return found


def test_a_transaction_is_traced_with_the_options(door: Door, cluster: MemoryCluster) -> None:
    (wanted, *_) = hashes(door, "0x1")
    assert door.request("debug_traceTransaction", wanted) == STEPS
    options = {"tracer": "callTracer", "tracerConfig": {"withLog": True}}
    door.request("debug_traceTransaction", wanted, options)
    assert cluster.traced == [TraceOptions(), TraceOptions("callTracer", with_log=True)]


def test_a_call_is_traced_in_the_state_after_a_block(door: Door, cluster: MemoryCluster) -> None:
    assert door.request("debug_traceCall", CALL, "0x1") == STEPS
    assert door.request("debug_traceCall", CALL) == STEPS
    assert [epoch for _, epoch in cluster.calls] == [1, 2]


def test_a_block_has_the_traces_of_all_its_transactions_in_order(door: Door) -> None:
    expected = [{"txHash": each, "result": STEPS} for each in hashes(door, "0x1")]
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    assert door.request("debug_traceBlockByNumber", "0x1") == expected
    assert door.request("debug_traceBlockByHash", block_hash) == expected


@execution_apis.needed
def test_the_answers_have_the_published_form(door: Door) -> None:
    (wanted, *_) = hashes(door, "0x1")
    asked: dict[str, Any] = {"debug_traceTransaction": wanted, "debug_traceBlockByNumber": "0x1"}
    for method, argument in asked.items():
        assert execution_apis.complaint(method, door.request(method, argument)) is None


@execution_apis.needed
@pytest.mark.parametrize(
    ("method", "name"),
    [
        ("debug_traceTransaction", "trace-unknown-tx"),
        ("debug_traceBlockByHash", "trace-block-not-found"),
        ("debug_traceBlockByNumber", "trace-genesis"),
        ("debug_traceBlockByNumber", "trace-block-invalid-number"),
    ],
)
def test_refusals_are_as_recorded(door: Door, method: str, name: str) -> None:
    request, answer = execution_apis.conversation(method, name)
    assert door.refusal(method, *request["params"]) == answer["error"]


def test_a_waiting_transaction_can_not_be_traced(door: Door, cluster: MemoryCluster) -> None:
    cluster.seal({})
    unknown = "0x" + "00" * 32
    assert door.refusal("debug_traceTransaction", unknown)["message"] == "transaction not found"
    assert door.refusal("debug_traceBlockByNumber", "0x99")["message"] == "block #153 not found"
