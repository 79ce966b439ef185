"""debug_trace*: which transactions are traced, and what else clients get."""

import pytest

from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import REFUSER, RELAY, TOKEN, computing, hash_of, reason, text, words
from tests.jsonrpc.history import DIRECT, HASHES, NEXT_PAYMENT, RELAYED, REVERTED

CALLS = {"tracer": "callTracer", "tracerConfig": {"withLog": True}}


def test_a_transaction_is_traced_step_by_step(door) -> None:
    trace = door.request("debug_traceTransaction", hash_of(REVERTED))
    steps = "CALLDATASIZE PUSH1 PUSH1 CALLDATACOPY CALLDATASIZE PUSH1 REVERT"
    assert " ".join(step["op"] for step in trace["structLogs"]) == steps
    assert (trace["failed"], trace["returnValue"]) == (True, text(reason("user error")))


def test_a_transaction_is_traced_with_the_options(door) -> None:
    trace = door.request("debug_traceTransaction", hash_of(RELAYED), CALLS)
    (call,) = trace["calls"]
    assert (trace["to"], call["from"], call["to"]) == (text(RELAY), text(RELAY), text(TOKEN))
    assert [log["data"] for log in call["logs"]] == [text(words(3))]


def test_a_call_is_traced_in_the_state_after_a_block(door) -> None:
    call = computing("NUMBER")
    assert door.request("debug_traceCall", call, "0x1")["returnValue"] == text(words(1))
    assert door.request("debug_traceCall", call)["returnValue"] == text(words(2))


def test_a_block_has_the_traces_of_all_its_transactions_in_order(door) -> None:
    traces = door.request("debug_traceBlockByNumber", "0x2", CALLS)
    assert [trace["txHash"] for trace in traces] == HASHES["0x2"]
    assert [trace["result"]["to"] for trace in traces] == list(map(text, (RELAY, REFUSER, TOKEN)))
    block_hash = door.request("eth_getBlockByNumber", "0x2", False)["hash"]
    assert door.request("debug_traceBlockByHash", block_hash, CALLS) == traces


@execution_apis.needed
def test_the_answers_have_the_published_form(door) -> None:
    asked = {"debug_traceTransaction": hash_of(DIRECT), "debug_traceBlockByNumber": "0x1"}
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
def test_refusals_are_as_recorded(stub_door, method: str, name: str) -> None:
    """A development chain traces its genesis block, as anvil does."""
    request, answer = execution_apis.conversation(method, name)
    assert stub_door.refusal(method, *request["params"]) == answer["error"]


def test_what_is_in_no_block_can_not_be_traced(door, chain) -> None:
    chain.send(NEXT_PAYMENT)
    for wanted in (hash_of(NEXT_PAYMENT), "0x" + "00" * 32):
        assert door.refusal("debug_traceTransaction", wanted)["message"] == "transaction not found"
    assert door.refusal("debug_traceBlockByNumber", "0x99")["message"] == "block #153 not found"
