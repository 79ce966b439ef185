"""Clients that request huge answers: other clients are still served, and the memory is released."""

import socket
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Final

import orjson
import pytest

from cluster.limits import HTTP_PIECE_TIMEOUT_MS
from tests.patience import wait_for
from tests.runners.assembler import assemble, deploying
from tests.system.attacks.http_client import JSON, connections
from tests.system.attacks.target import Target

pytestmark = pytest.mark.processes

MEGABYTE: Final = 2**20
ATTACKER: Final = "127.0.0.2"
"""Another network address than the honest clients'."""

LARGEST_CODE: Final = assemble("0x6000 0 RETURN")
"""Creates a contract of 24,576 bytes."""

LOGS_A_MEGABYTE: Final = deploying(assemble("500000 0 LOG0 500000 0 LOG0 STOP"))
"""Each call costs eight million gas."""


MANY_LOGS: Final = deploying(
    assemble("JUMPDEST " + "0 0 LOG0 " * 40 + "GAS 20000 LT 0 JUMPI STOP")
)
"""Makes as many logs as its gas pays for: 78,000 with the gas of a whole block."""


def batch_of_codes(target: Target) -> bytes:
    """An HTTP request whose answer has five megabytes."""
    contract = target.send(data=LARGEST_CODE)["contractAddress"]
    call = {"jsonrpc": "2.0", "id": 1, "method": "eth_getCode", "params": [contract, "latest"]}
    body = orjson.dumps([call] * 100)
    head = f"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: {JSON}\r\n"
    return head.encode() + b"Content-Length: %d\r\n\r\n" % len(body) + body


@pytest.mark.parametrize("source", ["127.0.0.1", ATTACKER])
def test_clients_that_never_read_use_limited_memory_which_is_released(
    target: Target, source: str
) -> None:
    request = batch_of_codes(target)
    before = target.resident_bytes()["gateway-0"]
    largest = before
    with target.payers() as payers, connections(target.port, 200, source) as deaf:
        for connection in deaf:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4_096)
            connection.sendall(request)
        deadline = time.monotonic() + 2 * HTTP_PIECE_TIMEOUT_MS / 1000 + 2
        while time.monotonic() < deadline:
            largest = max(largest, target.resident_bytes()["gateway-0"])
            time.sleep(0.1)
    payers.check()
    assert largest - before < 256 * MEGABYTE
    wait_for(
        lambda: target.resident_bytes()["gateway-0"] - before < 64 * MEGABYTE,
        "the memory wasn't released",
    )


def test_searches_that_find_too_much_end_quickly_and_break_no_connection(target: Target) -> None:
    contract = target.send(data=LOGS_A_MEGABYTE)["contractAddress"]
    for _ in range(12):
        target.send(to=bytes.fromhex(contract[2:]))
    query = {"fromBlock": "0x0", "toBlock": "latest", "address": contract}
    body = orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": "eth_getLogs", "params": [query]})
    with target.payers() as payers, ThreadPoolExecutor(4) as clients:
        replies = list(clients.map(lambda _: target.post(body), range(16)))
    payers.check()
    refusals = [reply for reply in replies if reply.status == 200]
    assert refusals
    for reply in refusals:
        words = "response size should not greater than 10000000 bytes"
        error = reply.json()["error"]
        assert (error["code"], error["message"][: len(words)]) == (-32005, words)
    busy = {reply.body for reply in replies if reply.status != 200}
    assert busy <= {b"too many large answers at once, try again in a moment"}


def test_a_receipt_with_tens_of_thousands_of_logs_delays_no_other_client(target: Target) -> None:
    contract = target.send(data=MANY_LOGS)["contractAddress"]
    receipt = target.send(to=bytes.fromhex(contract[2:]))
    assert len(receipt["logs"]) > 40_000
    calls = [
        ("eth_getTransactionReceipt", receipt["transactionHash"]),
        ("eth_getBlockReceipts", receipt["blockNumber"]),
    ]
    bodies = [
        orjson.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": [which]})
        for method, which in calls * 3
    ]
    with target.payers() as payers, ThreadPoolExecutor(3) as clients:
        statuses = {reply.status for reply in clients.map(target.post, bodies)}
    payers.check()
    assert statuses - {503} == {200}
