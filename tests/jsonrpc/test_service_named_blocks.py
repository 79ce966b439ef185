"""Requests wait for the blocks just beyond the head that they name."""

from unittest.mock import AsyncMock

import pytest

from quarkparsec.jsonrpc.limits import RPC_BATCH_PARALLEL_MAX
from quarkparsec.jsonrpc.methods import members, network
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.network.sources import NEAR_BLOCKS_MAX
from tests.jsonrpc.accounts import text
from tests.jsonrpc.every_method import NOBODY, arguments_of, values_about

HEAD = 2
NAMES = {"block", "block hash", "newest block", "epoch", "filter", "fingerprint"}
NAMING = [
    name
    for name, method in METHODS.items()
    if NAMES & {argument.name for argument in method.arguments}
    and name not in ("eth_newFilter", "qp_getTenure")
]
FOR_FOLLOWERS = [
    method.name for method in (*network.METHODS, *members.METHODS) if method.name in NAMING
]
"""A development chain can't be followed."""


def call(method: str, *params: object) -> dict[str, object]:
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}


def awaited(waits: AsyncMock) -> list[tuple[int, list[bytes]]]:
    """The number and the hashes of the blocks of each wait."""
    return [(wait.args[0], list(wait.args[1])) for wait in waits.call_args_list]


@pytest.fixture
def waits(chain) -> AsyncMock:
    return chain.spy("until_blocks")


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMING if name not in FOR_FOLLOWERS])
def test_a_method_answers_about_a_block_that_arrives_while_it_waits(chain, name: str) -> None:
    with chain.isolated():
        block = chain.mine()
        request = call(name, *arguments_of(METHODS[name], values_about(3, text(block.hash))))
        expected = chain.door().exchange(request)

    async def mine(*_):
        await chain.mine_in_request()

    chain.node.until_blocks = waits = AsyncMock(side_effect=mine)
    assert chain.door().exchange(request) == expected
    assert awaited(waits) in ([(3, [])], [(0, [block.hash])])


@pytest.mark.parametrize("name", FOR_FOLLOWERS)
def test_a_follower_is_told_of_a_block_that_arrives_while_it_waits(stub_door, stub, name) -> None:
    block = stub.seal({})
    request = call(name, *arguments_of(METHODS[name], values_about(3, text(block.hash))))
    expected = stub_door.exchange(request)
    stub.roots.pop()
    stub.until_blocks = AsyncMock(side_effect=lambda *_: stub.roots.append(block))
    assert stub_door.exchange(request) == expected
    assert awaited(stub.until_blocks) == [(3, [])]


def test_the_hash_of_a_tenure_names_no_block(stub_door, stub) -> None:
    stub.until_blocks = AsyncMock()
    stub_door.request("qp_getTenure", "0x" + "11" * 32)
    assert not stub.until_blocks.called


@pytest.mark.parametrize(
    "request_",
    [
        call("eth_getBalance", NOBODY, "latest"),
        call("eth_getBlockByNumber", "pending", False),
        call("eth_getBlockByNumber", hex(HEAD), False),
        call("eth_getBlockByNumber", hex(HEAD + NEAR_BLOCKS_MAX + 1), False),
        call("eth_getTransactionByHash", "0x" + "11" * 32),
        call("eth_newFilter", {"fromBlock": hex(HEAD + 1)}),
    ],
)
def test_requests_that_name_no_next_block_do_not_wait(
    door, waits: AsyncMock, request_: object
) -> None:
    assert "result" in door.exchange(request_)
    assert awaited(waits) == []


def test_the_forms_of_eip_1898_and_the_hash_in_a_filter_wait(door, waits: AsyncMock) -> None:
    unknown = b"\x11" * 32
    door.refusal("eth_getBalance", NOBODY, {"blockNumber": "0x5"})
    door.refusal("eth_getBalance", NOBODY, {"blockHash": "0x" + unknown.hex()})
    door.refusal("eth_getLogs", {"blockHash": "0x" + unknown.hex()})
    assert awaited(waits) == [(5, []), (0, [unknown]), (0, [unknown])]


def test_a_batch_waits_once_for_its_last_near_block_and_a_few_hashes(
    door, waits: AsyncMock
) -> None:
    hashes = [bytes([byte]) * 32 for byte in range(100)]
    door.exchange(
        [call("eth_getBlockByNumber", hex(number), False) for number in (3, 10**6, 40, 5)]
        + [call("no_method"), call("eth_getBlockByHash")]
        + [call("eth_getBlockByHash", "0x" + wanted.hex(), False) for wanted in hashes]
    )
    assert awaited(waits) == [(40, hashes[:RPC_BATCH_PARALLEL_MAX])]
