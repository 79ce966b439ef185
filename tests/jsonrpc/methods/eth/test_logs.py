"""eth_getLogs."""

import pytest

from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import TOKEN, TRANSFER

TOPIC = "0x" + TRANSFER.hex()
NOBODY = "0x" + "00" * 32


def amounts(door, **query: object) -> list[int]:
    """The amounts in the logs that are found."""
    return [int(log["data"], 16) for log in door.request("eth_getLogs", query)]


def test_without_a_range_the_latest_block_is_searched(door) -> None:
    assert amounts(door) == [3, 4, 5]


@pytest.mark.parametrize(
    ("first", "last", "found"),
    [
        ("earliest", "latest", [1, 2, 3, 4, 5]),
        ("0x0", "0x1", [1, 2]),
        ("0x1", "0x1", [1, 2]),
        ("0x2", "0x2", [3, 4, 5]),
        ("0x0", "0x0", []),
        ("0x1", "pending", [1, 2, 3, 4, 5]),
        ("latest", "latest", [3, 4, 5]),
    ],
)
def test_a_range_is_searched_in_the_clusters_order(
    any_door, first: str, last: str, found: list[int]
) -> None:
    assert amounts(any_door, fromBlock=first, toBlock=last) == found


def test_one_block_is_searched_by_its_hash(door) -> None:
    block_hash = door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    assert amounts(door, blockHash=block_hash) == [1, 2]
    error = {"code": -32000, "message": "unknown block"}
    assert door.refusal("eth_getLogs", {"blockHash": NOBODY}) == error


@pytest.mark.parametrize(
    ("topics", "matches"),
    [
        ([], True),
        ([TOPIC], True),
        ([None, NOBODY], True),
        ([[NOBODY, TOPIC]], True),
        ([NOBODY], False),
        ([TOPIC, TOPIC], False),
        ([None, None, None, None], False),
    ],
)
def test_topics_are_matched_position_by_position(
    door, topics: list[object], matches: bool
) -> None:
    assert bool(amounts(door, topics=topics)) is matches


def test_only_the_contracts_that_are_named_are_found(door) -> None:
    assert amounts(door, address="0x" + TOKEN.hex()) == [3, 4, 5]
    assert amounts(door, address=["0x" + "99" * 20]) == []


@pytest.mark.parametrize(("first", "last"), [("0x0", "0x3"), ("0x3", "0x3"), ("0x3", "latest")])
def test_a_range_beyond_the_head_is_refused(door, first: str, last: str) -> None:
    error = {"code": -32602, "message": "block range extends beyond current head block"}
    assert door.refusal("eth_getLogs", {"fromBlock": first, "toBlock": last}) == error


def test_a_range_may_have_any_width(door, chain) -> None:
    chain.mine(count=100_000)
    assert amounts(door, fromBlock="0x0") == [1, 2, 3, 4, 5]


@execution_apis.needed
@pytest.mark.parametrize(
    "name",
    [
        "filter-error-future-block-range",
        "filter-error-invalid-blockHash-and-range",
        "filter-error-reversed-block-range",
    ],
)
def test_ranges_are_refused_as_geth_has_recorded(door, name: str) -> None:
    request, answer = execution_apis.conversation("eth_getLogs", name)
    assert door.exchange(request) == answer
