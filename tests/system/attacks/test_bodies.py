"""Invalid bodies quickly get the correct error, and have no other effect."""

import random
import socket
from contextlib import suppress

import orjson
import pytest

from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX
from quarkparsec.jsonrpc.method import Cost
from quarkparsec.jsonrpc.rpc_error import (
    INTERNAL_ERROR,
    INVALID_PARAMS,
    INVALID_REQUEST,
    LIMIT_EXCEEDED,
    METHOD_NOT_FOUND,
    PARSE_ERROR,
)
from tests.patience import PATIENCE_S, wait_for
from tests.system.attacks.bodies import (
    BAD_ARGUMENTS,
    NOT_A_REQUEST,
    NOT_JSON,
    VALID,
    mutants,
    request,
)
from tests.system.attacks.http_client import END_OF_HEAD, read_all
from tests.system.attacks.target import Target
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

MEGABYTE = 2**20
RESIDENT_GROWTH_MAX = 8 * MEGABYTE

NEW_CLIENTS = ((f"127.0.7.{number}", 0) for number in range(1, 255))
"""Addresses whose budget no other test has spent."""


def code_of(answer: bytes) -> int:
    code: int = orjson.loads(answer)["error"]["code"]
    return code


def test_what_is_not_json_is_a_parse_error(target: Target) -> None:
    codes = {name: code_of(target.post(body).body) for name, body in NOT_JSON.items()}
    assert codes == dict.fromkeys(NOT_JSON, PARSE_ERROR)


def test_what_is_not_a_request_is_an_invalid_request(target: Target) -> None:
    codes = {name: code_of(target.post(body).body) for name, body in NOT_A_REQUEST.items()}
    assert codes == dict.fromkeys(NOT_A_REQUEST, INVALID_REQUEST)


def test_malformed_arguments_are_invalid_params(target: Target) -> None:
    for method, params in BAD_ARGUMENTS:
        code, words = target.refusal(method, *params)
        assert code == INVALID_PARAMS, (method, params, words)
        assert len(words) < 300


def test_each_request_of_a_nested_batch_gets_an_answer(target: Target) -> None:
    answers = target.post(b"[[" + VALID + b"]," + VALID + b"]").json()
    assert answers[0]["error"]["code"] == INVALID_REQUEST
    assert answers[1]["result"] == "0x5143"


def test_a_batch_of_expensive_calls_exhausts_the_clients_budget(tmp_path) -> None:
    """The budget pays for one call a second, and the requests of a small batch pay all at once."""
    flags = ("--client-budget", str(Cost.EXECUTION.value), "--shards", "1", "--slaves", "1")
    call = request("eth_call", [{"to": "0x" + "00" * 20}, "latest"])
    with RunningCluster(tmp_path / "data", *flags) as cluster:
        target = Target(cluster)
        answers = target.post(b"[" + b",".join([call] * 8) + b"]").json()
        outcomes = {each.get("result") or tuple(each["error"].values()) for each in answers}
        assert outcomes == {"0x", (LIMIT_EXCEEDED, "too many requests")}
        wait_for(lambda: "result" in target.post(call).json(), "the budget doesn't recover")


@pytest.mark.quick(promise="a client can't stop the node")
def test_mutated_requests_never_meet_an_internal_error(target: Target) -> None:
    for body in mutants(random.Random(11), 500):
        reply = target.post(body)
        assert reply.status == 200
        if reply.body:
            answers = orjson.loads(reply.body)
            for answer in answers if isinstance(answers, list) else [answers]:
                assert answer.get("error", {}).get("code") != INTERNAL_ERROR, (body, answer)


@pytest.mark.parametrize(
    "name", ["eth_sign", "eth_sendTransaction", "personal_sign", "admin_status", "debug_setHead"]
)
def test_methods_that_sign_or_administer_do_not_exist(target: Target, name: str) -> None:
    assert target.refusal(name)[0] == METHOD_NOT_FOUND


def test_a_very_long_method_name_is_not_repeated_in_the_error(target: Target) -> None:
    code, words = target.refusal("x" * 500_000)
    assert (code, len(words) < 200) == (METHOD_NOT_FOUND, True)


def test_a_body_announced_as_too_large_is_refused_unread(target: Target) -> None:
    reply = target.post(b"", **{"Content-Length": str(2**30)})
    assert reply.status == 413


def test_a_streamed_body_is_refused_at_the_limit_and_its_client_disconnected(
    target: Target,
) -> None:
    before = target.resident_bytes()["gateway-0"]
    head = b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
    head += b"Transfer-Encoding: chunked\r\n\r\n"
    chunk = b"10000\r\n" + b" " * 65_536 + b"\r\n"
    with socket.create_connection(
        ("127.0.0.1", target.port), PATIENCE_S, next(NEW_CLIENTS)
    ) as connection:
        connection.sendall(head)
        sent = 0
        with target.watch.waiting("the sender") as wait, suppress(ConnectionError):
            while True:
                assert not wait.freeze, "the server keeps reading"
                connection.sendall(chunk)
                sent += len(chunk)
        assert sent > RPC_BODY_BYTES_MAX
    assert target.resident_bytes()["gateway-0"] - before < RESIDENT_GROWTH_MAX


def test_the_sender_of_a_too_large_streamed_body_can_read_the_error(target: Target) -> None:
    head = b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
    head += b"Transfer-Encoding: chunked\r\n\r\n"
    size = RPC_BODY_BYTES_MAX + 1
    body = b"%x\r\n" % size + b" " * size + b"\r\n"
    with socket.create_connection(
        ("127.0.0.1", target.port), PATIENCE_S, next(NEW_CLIENTS)
    ) as connection:
        connection.sendall(head + body)
        assert read_all(connection, END_OF_HEAD).startswith(b"HTTP/1.1 413 ")
