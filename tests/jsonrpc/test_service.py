"""Bodies and their answers, byte for byte."""

import tracemalloc

import orjson
import pytest

from quarkparsec.errors import (
    Corrupt,
    InvalidInput,
    InvariantBroken,
    PrunedHistory,
    Rejected,
    Unavailable,
)
from quarkparsec.jsonrpc import service
from quarkparsec.jsonrpc.call_errors import CallFailed, ExecutionReverted
from quarkparsec.jsonrpc.limits import RPC_BATCH_MAX, RPC_BATCH_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.methods.table import METHODS
from tests.jsonrpc.accounts import REFUSER, sign, text
from tests.jsonrpc.door import Door

CALL = {"to": "0x" + "70" * 20}


def message(method: str, *params: object, **more: object) -> dict[str, object]:
    """A request; its id is 1 by default."""
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params} | more


# --- single requests


def test_a_request_is_answered_byte_for_byte_as_geth_does(door) -> None:
    body = b'{"jsonrpc":"2.0","id":1,"method":"eth_chainId","params":[]}'
    assert door.handle(body) == b'{"jsonrpc":"2.0","id":1,"result":"0x5143"}'


@pytest.mark.parametrize("params", [b"", b',"params":null', b',"params":[]'])
def test_params_may_be_left_out_or_null(door, params: bytes) -> None:
    answer = door.handle(b'{"jsonrpc":"2.0","id":1,"method":"eth_chainId"' + params + b"}")
    assert orjson.loads(answer)["result"] == "0x5143"


@pytest.mark.parametrize("params", [{}, {"address": "0x"}, "0x", 1, True])
def test_params_of_another_type_are_refused(door, params: object) -> None:
    error = door.exchange(message("eth_chainId", params=params))["error"]
    assert error == {"code": -32602, "message": "non-array args"}


@pytest.mark.parametrize(
    "name",
    [
        "eth_noSuchMethod",
        "eth_sendTransaction",
        "eth_sign",
        "personal_unlockAccount",
        "admin_peers",
    ],
)
def test_an_unknown_method_is_refused_in_the_words_that_ethers_looks_for(door, name: str) -> None:
    words = f"the method {name} does not exist/is not available"
    assert door.refusal(name) == {"code": -32601, "message": words}


def test_a_notification_runs_and_is_answered_with_silence(door) -> None:
    raw = "0x" + sign(nonce=6).hex()
    body = {"jsonrpc": "2.0", "method": "eth_sendRawTransaction", "params": [raw]}
    assert door.handle(orjson.dumps(body)) == b""
    assert door.request("txpool_status")["pending"] == "0x1"
    assert door.handle(b'{"jsonrpc":"2.0","method":"eth_noSuchMethod"}') == b""


def test_an_invalid_request_is_answered_with_the_id_it_has(door) -> None:
    error = {"code": -32600, "message": "invalid request"}
    assert door.exchange({"id": 9}) == {"jsonrpc": "2.0", "id": 9, "error": error}
    assert door.exchange("hello") == {"jsonrpc": "2.0", "id": None, "error": error}


def test_a_body_that_is_not_json_is_a_parse_error_without_id(door) -> None:
    answer = orjson.loads(door.handle(b"{not json"))
    assert (answer["id"], answer["error"]["code"]) == (None, -32700)


# --- batches


def test_a_batch_is_answered_in_its_order_with_every_id(door) -> None:
    ids = [1, "x", None, 2.5, 1]
    answers = door.exchange([message("eth_chainId", id=request_id) for request_id in ids])
    assert [answer["id"] for answer in answers] == ids


def test_a_bad_request_of_a_batch_does_not_disturb_the_others(door) -> None:
    batch = [message("eth_chainId"), message("nope"), 7, message("eth_getBalance"), {"id": 5}]
    answers = door.exchange(batch)
    codes = [answer.get("error", {}).get("code") for answer in answers]
    assert codes == [None, -32601, -32600, -32602, -32600]


def test_an_empty_batch_is_an_invalid_request(door) -> None:
    answer = door.exchange([])
    assert answer["error"] == {"code": -32600, "message": "empty batch"}


def test_a_batch_within_a_batch_is_an_invalid_request(door) -> None:
    (answer,) = door.exchange([[message("eth_chainId")]])
    assert answer["error"]["code"] == -32600


def test_a_batch_above_the_limit_is_refused_as_one(door) -> None:
    whole = [message("eth_chainId")] * RPC_BATCH_MAX
    assert len(door.exchange(whole)) == RPC_BATCH_MAX
    answer = door.exchange([*whole, message("eth_chainId")])
    assert answer["error"] == {"code": -32600, "message": "batch too large"}


def test_a_batch_of_notifications_is_answered_with_silence(door) -> None:
    notification = {"jsonrpc": "2.0", "method": "eth_chainId"}
    assert door.exchange([notification, notification]) is None
    assert len(door.exchange([notification, message("eth_chainId")])) == 1


def test_neighbouring_transactions_of_a_batch_reach_the_pool_together_and_in_order(
    door, chain
) -> None:
    raws, submissions = [sign(nonce=nonce) for nonce in range(6, 10)], chain.spy("submit")
    sends = [
        message("eth_sendRawTransaction", "0x" + raw.hex(), id=number)
        for number, raw in enumerate(raws)
    ]
    answers = door.exchange([*sends[:3], message("eth_chainId", id=9), sends[3]])
    assert [call.args[0] for call in submissions.call_args_list] == [raws[:3], raws[3:]]
    assert [answer["id"] for answer in answers] == [0, 1, 2, 9, 3]
    assert [answer["result"][:2] for answer in answers] == ["0x"] * 5


def test_a_refused_transaction_does_not_disturb_its_neighbours(door) -> None:
    good, bad = "0x" + sign(nonce=6).hex(), "0x1234"
    sends = [message("eth_sendRawTransaction", raw) for raw in (good, bad, good)]
    first, second, third = door.exchange(sends)
    assert "result" in first
    assert second["error"]["code"] == -32000
    assert third["error"] == {"code": -32000, "message": "already known"}


@pytest.mark.slow
def test_answers_beyond_the_limit_are_refused_unasked(stub_door, stub) -> None:
    stub.outcome = bytes(RPC_BATCH_RESPONSE_BYTES_MAX // 16)
    answers = stub_door.exchange([message("eth_call", CALL, id=number) for number in range(40)])
    refused = [answer["id"] for answer in answers if "error" in answer]
    assert refused == list(range(16, 40))
    assert len(stub.calls) == 16
    assert answers[-1]["error"] == {"code": -32003, "message": "response too large"}


@pytest.mark.slow
def test_answers_that_came_together_count_towards_that_limit(stub) -> None:
    async def all_but_the_last(node, requests) -> list[str | None]:
        return [*["0" * (RPC_BATCH_RESPONSE_BYTES_MAX // 8)] * (len(requests) - 1), None]

    stub_door = Door(
        stub, methods={"eth_call": METHODS["eth_call"]._replace(run_many=all_but_the_last)}
    )
    answers = stub_door.exchange([message("eth_call", CALL, id=number) for number in range(9)])
    assert [answer["id"] for answer in answers if "error" in answer] == [8]
    assert not stub.calls


def test_a_postponed_read_runs_alone_and_keeps_its_place(stub) -> None:
    sizes = []

    async def every_other(node, requests):
        sizes.append(len(requests))
        return [None if number % 2 else "0xfa" for number in range(len(requests))]

    stub.outcome = b"\x51"
    stub_door = Door(
        stub, methods={"eth_call": METHODS["eth_call"]._replace(run_many=every_other)}
    )
    answers = stub_door.exchange([message("eth_call", CALL, id=number) for number in range(300)])
    assert [(answer["id"], answer["result"]) for answer in answers] == list(
        enumerate(["0xfa", "0x51"] * 150)
    )
    assert (sizes, len(stub.calls)) == ([128, 128, 44], 150)


@pytest.mark.parametrize("reads", [1, 2])
def test_a_read_that_could_be_postponed_begins_before_later_requests(stub, reads) -> None:
    begun = []

    def recording(name):
        async def run(*_):
            begun.append(name)
            return "0x"

        return METHODS[name]._replace(run=run)

    stub_door = Door(stub, methods={name: recording(name) for name in ("eth_call", "eth_chainId")})
    calls = [message("eth_call", CALL, id=number) for number in range(reads)]
    stub_door.exchange([*calls, message("eth_chainId", id=9)])
    assert begun == ["eth_call"] * reads + ["eth_chainId"]


def test_a_batch_without_budget_is_given_up_whole(stub_door, stub) -> None:
    stub.outcome = bytes(1_000)
    stub_door.room_bytes = 20 * 2_000
    with pytest.raises(Unavailable, match="too many large answers at once"):
        stub_door.exchange([message("eth_call", CALL, id=number) for number in range(40)])
    assert len(stub.calls) == 32
    with pytest.raises(Unavailable):
        stub_door.exchange(message("eth_call", CALL))


def test_an_answer_that_is_too_large_is_refused_alone(
    monkeypatch: pytest.MonkeyPatch, stub_door, stub
) -> None:
    monkeypatch.setattr(service, "RPC_RESPONSE_BYTES_MAX", 1_000)
    stub.outcome = bytes(1_000)
    large, small = stub_door.exchange([message("eth_call", CALL), message("eth_chainId")])
    assert large["error"] == {"code": -32003, "message": "response too large"}
    assert small["result"] == "0x5143"


def test_a_spent_budget_refuses_what_is_left(door) -> None:
    door.budget = 3
    answers = door.exchange([message("eth_chainId", id=number) for number in range(5)])
    refused = {"code": -32005, "message": "too many requests"}
    assert [answer.get("error") for answer in answers] == [None] * 3 + [refused] * 2


def test_a_body_without_a_valid_request_is_paid_for_and_takes_little_memory(door) -> None:
    door.budget = 1_500
    tracemalloc.start()
    door.handle(b"[" + b"1," * 999 + b"1]")
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak_bytes < 2_000_000
    assert door.exchange([1] * 1_000)["error"]["message"] == "too many requests"


def test_a_proof_is_paid_for_slot_by_slot(door) -> None:
    door.budget = 1_000
    assert door.request("eth_getProof", "0x" + "11" * 20, ["0x0"], "latest")
    assert door.refusal("eth_getProof", "0x" + "11" * 20, ["0x0"] * 20, "latest")["code"] == -32005


# --- errors


@pytest.mark.parametrize(
    ("raised", "code", "words"),
    [
        (Rejected("nonce too low: next nonce 5, tx nonce 4"), -32000, "nonce too low: next"),
        (InvalidInput("rlp: no bytes"), -32000, "rlp: no bytes"),
        (CallFailed("out of gas"), -32000, "out of gas"),
        (ExecutionReverted(b""), 3, "execution reverted"),
        (PrunedHistory("gone"), 4444, "pruned history unavailable"),
        (Unavailable("shard 3 is away"), -32002, "shard 3 is away"),
    ],
)
def test_expected_errors_are_told(
    stub_door, stub, raised: Exception, code: int, words: str
) -> None:
    stub.outcome = raised
    error = stub_door.refusal("eth_call", CALL)
    assert error["code"] == code
    assert error["message"].startswith(words)
    assert not stub_door.faults


def test_pruned_history_names_the_oldest_block(stub_door, stub) -> None:
    stub.outcome = PrunedHistory("gone")
    assert "data" not in stub_door.refusal("eth_call", CALL)
    stub.first_kept = 2
    expected = {"code": 4444, "message": "pruned history unavailable", "data": "0x2"}
    assert stub_door.refusal("eth_getBlockByNumber", "0x1", False) == expected


def test_a_revert_carries_its_data(door) -> None:
    expected = {"code": 3, "message": "execution reverted", "data": "0x1234"}
    for method in ("eth_call", "eth_estimateGas"):
        assert door.refusal(method, {"to": text(REFUSER), "data": "0x1234"}) == expected


@pytest.mark.parametrize(
    "fault", [ValueError("/etc/secret"), Corrupt("bad block"), InvariantBroken("x"), KeyError(1)]
)
def test_our_own_faults_are_reported_to_the_operator_and_not_to_the_client(
    stub_door, stub, fault: Exception
) -> None:
    stub.outcome = fault
    assert stub_door.refusal("eth_call", CALL) == {"code": -32603, "message": "internal error"}
    assert stub_door.faults == [("eth_call", fault)]


def test_a_result_that_cannot_be_written_is_our_fault(stub_door, stub) -> None:
    stub.client_version = object()  # type: ignore[assignment]
    assert stub_door.refusal("web3_clientVersion")["code"] == -32603
    assert [name for name, _ in stub_door.faults] == ["web3_clientVersion"]
