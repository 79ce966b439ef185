"""Requests wait for the blocks just beyond the head that they name."""

from __future__ import annotations

import pytest

from quarkparsec.jsonrpc.limits import RPC_BATCH_PARALLEL_MAX
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.network.sources import NEAR_BLOCKS_MAX
from tests.jsonrpc.cluster import Door, MemoryCluster
from tests.jsonrpc.every_method import NOBODY, arguments_of, values_about

HEAD = 2
NAMES = {"block", "block hash", "newest block", "epoch", "filter", "fingerprint"}
NAMING = [
    name
    for name, method in METHODS.items()
    if NAMES & {each.name for each in method.arguments}
    and name not in ("eth_newFilter", "qp_getTenure")
]


def call(method: str, *params: object) -> dict[str, object]:
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMING)
def test_a_method_answers_about_a_block_that_arrives_while_it_waits(
    door: Door, cluster: MemoryCluster, name: str
) -> None:
    block = cluster.seal({})
    request = call(name, *arguments_of(METHODS[name], values_about(3, "0x" + block.hash.hex())))
    expected = door.exchange(request)
    cluster.roots.pop()
    cluster.awaited.clear()
    cluster.on_wait = lambda: cluster.roots.append(block)
    assert door.exchange(request) == expected
    assert cluster.awaited in ([(3, [])], [(0, [block.hash])])


@pytest.mark.parametrize(
    "request_",
    [
        call("eth_getBalance", NOBODY, "latest"),
        call("eth_getBlockByNumber", "pending", False),
        call("eth_getBlockByNumber", hex(HEAD), False),
        call("eth_getBlockByNumber", hex(HEAD + NEAR_BLOCKS_MAX + 1), False),
        call("eth_getTransactionByHash", "0x" + "11" * 32),
        call("eth_newFilter", {"fromBlock": hex(HEAD + 1)}),
        call("qp_getTenure", "0x" + "11" * 32),
    ],
)
def test_requests_that_name_no_next_block_do_not_wait(
    door: Door, cluster: MemoryCluster, request_: object
) -> None:
    assert "result" in door.exchange(request_)
    assert cluster.awaited == []


def test_the_forms_of_eip_1898_and_the_hash_in_a_filter_wait(
    door: Door, cluster: MemoryCluster
) -> None:
    unknown = b"\x11" * 32
    door.refusal("eth_getBalance", NOBODY, {"blockNumber": "0x5"})
    door.refusal("eth_getBalance", NOBODY, {"blockHash": "0x" + unknown.hex()})
    door.refusal("eth_getLogs", {"blockHash": "0x" + unknown.hex()})
    assert cluster.awaited == [(5, []), (0, [unknown]), (0, [unknown])]


def test_a_batch_waits_once_for_its_last_near_block_and_a_few_hashes(
    door: Door, cluster: MemoryCluster
) -> None:
    hashes = [bytes([each]) * 32 for each in range(100)]
    door.exchange(
        [call("eth_getBlockByNumber", hex(each), False) for each in (3, 10**6, 40, 5)]
        + [call("no_method"), call("eth_getBlockByHash")]
        + [call("eth_getBlockByHash", "0x" + each.hex(), False) for each in hashes]
    )
    assert cluster.awaited == [(40, hashes[:RPC_BATCH_PARALLEL_MAX])]
