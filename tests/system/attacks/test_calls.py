"""Calls that never end, or take long, delay neither blocks nor the calls of other clients."""

import http.client
import statistics
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager

import orjson
import pytest

from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble
from tests.system.attacks.bodies import request
from tests.system.attacks.http_client import JSON
from tests.system.attacks.target import HONEST, Target
from tests.system.processes.payers import Payers

pytestmark = pytest.mark.processes

CONNECTIONS = 8
ATTACK_CALLS = 3
"""An attack lasts until so many of its calls have ended."""
PAUSE_S = 0.1
ATTACKER = "127.0.0.2"
"""Another network address than the honest client's."""

GROWTH_MAX = 32 * 2**20

SIZE = 65_536
MODEXP = (
    f"{SIZE} 0 MSTORE 1 32 MSTORE {SIZE} 64 MSTORE "  # of base, exponent and modulus
    f"0 NOT 96 MSTORE 7 {96 + SIZE} MSTORE8 0 NOT {97 + SIZE} MSTORE 0 NOT {65 + 2 * SIZE} MSTORE "
    f"0 0 {97 + 2 * SIZE} 0 5 GAS STATICCALL"
)
GREEDY_ADDRESSES = 32
"""Attackers. Each always has one long estimate running. Far more than end beside a quick call in other sandboxes."""
NEWCOMER = "127.0.0.3"
"""An honest client against which the calls of other tests don't count."""
HONEST_CALLS = 20

ATTACKS = {
    "an endless loop": "JUMPDEST 0 JUMP",
    "a slow precompiled contract": MODEXP,
    "endless reading": "0 JUMPDEST DUP1 BALANCE POP 1 ADD 2 JUMP",
}


def post_from(source: str, port: int, body: bytes) -> bytes:
    """Send a request from a network address, and return the answer."""
    connection = http.client.HTTPConnection(
        "127.0.0.1", port, PATIENCE_S, source_address=(source, 0)
    )
    with closing(connection):
        connection.request("POST", "/", body, {"Content-Type": JSON})
        return connection.getresponse().read()


@contextmanager
def calls_under_way(
    port: int, program: str, method: str = "eth_call", sources: list[str] | None = None
) -> Iterator[list[str]]:
    """Keep the code running in calls of one client or several. Yields the senders of those that have ended."""
    body = request(method, [{"data": "0x" + assemble(program).hex()}, "latest"])
    stop, ended = threading.Event(), []

    def work(source: str) -> None:
        while not stop.is_set():
            post_from(source, port, body)
            ended.append(source)

    threads = [
        threading.Thread(target=work, args=(source,))
        for source in sources or [ATTACKER] * CONNECTIONS
    ]
    for thread in threads:
        thread.start()
    try:
        yield ended
    finally:
        stop.set()
        for thread in threads:
            thread.join()


@pytest.mark.parametrize("program", ATTACKS.values(), ids=ATTACKS)
def test_blocks_and_other_estimates_continue(target: Target, program: str) -> None:
    before = target.resident_bytes()
    with calls_under_way(target.port, program) as ended, Payers(target.cluster, HONEST) as payers:
        enough = len(ended) + ATTACK_CALLS
        while len(ended) < enough:
            transaction = {"from": HONEST.address, "to": HONEST.address, "data": "0x01"}
            assert int(target.request("eth_estimateGas", transaction)["result"], 16) > 21_000
            time.sleep(PAUSE_S)
    payers.check()
    growth = {name: held - before[name] for name, held in target.resident_bytes().items()}
    assert max(growth.values()) < GROWTH_MAX


def test_long_estimates_of_many_clients_do_not_delay_quick_calls(target: Target) -> None:
    """If all clients took turns, a quick call would wait for an estimate of each of the others."""
    greedy = [f"127.0.8.{number}" for number in range(1, GREEDY_ADDRESSES + 1)]
    endless, quick = ATTACKS["an endless loop"], request("eth_call", [{"data": "0x00"}, "latest"])
    with calls_under_way(target.port, endless, "eth_estimateGas", greedy) as ended:
        wait_for(lambda: set(ended) == set(greedy), "a client's estimate never ends")
        overtaken_by = []
        for _ in range(HONEST_CALLS):
            before = len(ended)
            answer = orjson.loads(post_from(NEWCOMER, target.port, quick))
            assert answer.get("result") == "0x", answer
            overtaken_by.append(len(ended) - before)
    assert statistics.median(overtaken_by) < GREEDY_ADDRESSES // 4
