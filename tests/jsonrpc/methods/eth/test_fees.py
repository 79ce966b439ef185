"""eth_*: the price of gas."""

import pytest

from quarkparsec.jsonrpc.fees import TIP_MIN
from quarkparsec.jsonrpc.limits import FEE_HISTORY_BLOCKS_MAX, FEE_HISTORY_REWARD_BLOCKS_MAX
from quarkparsec.types import Epoch
from tests.jsonrpc.accounts import TOKENS, sign, sign_call
from tests.jsonrpc.headers import GWEI, SHARD_GAS_LIMIT
from tests.jsonrpc.history import NEXT_PAYMENT
from tests.jsonrpc.stub import Did

PERCENTILES = [0, 50, 100]


def test_an_idle_cluster_suggests_next_to_nothing(door) -> None:
    assert int(door.request("eth_maxPriorityFeePerGas"), 16) == TIP_MIN
    assert door.request("eth_blobBaseFee") == "0x1"


@pytest.mark.parametrize("is_rising", [False, True])
def test_the_quoted_price_covers_the_latest_block_and_the_next(
    stub_door, stub, is_rising: bool
) -> None:
    full = {shard: [Did(sign(nonce=6), SHARD_GAS_LIMIT)] for shard in range(4)}
    latest = stub.seal(full if is_rising else {}).header.base_fee
    following, tip, price = (
        int(stub_door.request(f"eth_{name}"), 16)
        for name in ("baseFee", "maxPriorityFeePerGas", "gasPrice")
    )
    assert (following > latest) == is_rising
    assert price == (following if is_rising else latest) + tip


def test_a_crowded_cluster_suggests_more_than_others_paid(stub_door, stub) -> None:
    for nonce in range(6, 10):
        raw = sign(nonce=nonce, maxPriorityFeePerGas=3 * GWEI, maxFeePerGas=100 * GWEI)
        stub.seal({shard: [Did(raw, SHARD_GAS_LIMIT)] for shard in range(4)})
    assert int(stub_door.request("eth_maxPriorityFeePerGas"), 16) == 3 * GWEI + 1


def test_the_base_fee_is_the_one_that_the_next_block_will_have(door, chain) -> None:
    announced = int(door.request("eth_baseFee"), 16)
    assert chain.mine().header.base_fee == announced


def test_the_history_tells_base_fees_and_fullness(door, chain) -> None:
    blocks = [chain.mine(NEXT_PAYMENT), chain.mine()]
    history = door.request("eth_feeHistory", "0x2", "latest", [])
    assert history["oldestBlock"] == "0x3"
    assert history["baseFeePerGas"] == [
        hex(block.header.base_fee) for block in (*blocks, chain.mine())
    ]
    assert history["gasUsedRatio"] == [21_000 / (4 * SHARD_GAS_LIMIT), 0]
    assert "reward" not in history


def test_rewards_are_weighted_by_gas_cheapest_first(door, chain) -> None:
    dear = sign(nonce=6, maxPriorityFeePerGas=9 * GWEI)
    cheap = sign_call(7, TOKENS[2], b"", maxPriorityFeePerGas=GWEI)  # READ_GAS is 52.4 % of both
    chain.mine(dear, cheap)
    (rewards,) = door.request("eth_feeHistory", "0x1", "latest", [0, 52, 53, 100])["reward"]
    assert rewards == [hex(tip * GWEI) for tip in (1, 1, 9, 9)]


def test_an_empty_block_has_rewards_of_zero(door) -> None:
    history = door.request("eth_feeHistory", "0x1", "earliest", PERCENTILES)
    assert history["reward"] == [["0x0"] * 3]


@pytest.mark.parametrize(("count", "oldest"), [("0x1", 2), ("0x3", 0), ("0x400", 0), (2, 1)])
def test_the_history_ends_at_genesis(door, count: object, oldest: int) -> None:
    history = door.request("eth_feeHistory", count, "latest", PERCENTILES)
    assert history["oldestBlock"] == hex(oldest)
    assert len(history["reward"]) == len(history["gasUsedRatio"]) == 3 - oldest


def test_a_history_of_no_blocks_is_empty(door) -> None:
    assert door.request("eth_feeHistory", "0x0", "latest")["gasUsedRatio"] == []


def test_a_long_history_is_cut(door, chain) -> None:
    chain.mine(count=FEE_HISTORY_BLOCKS_MAX)
    history = door.request("eth_feeHistory", "0xffff", "latest")
    assert len(history["gasUsedRatio"]) == FEE_HISTORY_BLOCKS_MAX
    history = door.request("eth_feeHistory", "0xffff", "latest", [50])
    assert len(history["reward"]) == FEE_HISTORY_REWARD_BLOCKS_MAX


def test_a_history_beyond_the_head_is_refused(door) -> None:
    error = door.refusal("eth_feeHistory", "0x1", "0x3", [])
    assert error == {"code": -32602, "message": "request beyond head block: requested 3, head 2"}


@pytest.mark.parametrize("first_kept", [2, 3])
def test_fees_are_suggested_without_earlier_blocks(stub_door, stub, first_kept: int) -> None:
    stub.seal({})
    stub.first_kept = first_kept
    assert int(stub_door.request("eth_maxPriorityFeePerGas"), 16) == TIP_MIN
    assert int(stub_door.request("eth_gasPrice"), 16) > TIP_MIN


def test_the_history_is_shorter_if_its_first_blocks_are_pruned_meanwhile(
    stub_door, stub, monkeypatch: pytest.MonkeyPatch
) -> None:
    for _ in range(6):
        stub.seal({})
    read = stub.root_blocks

    async def read_after_pruning(epochs: list[Epoch]) -> object:
        stub.first_kept += 1
        return await read(epochs)

    stub.first_kept = 1
    monkeypatch.setattr(stub, "root_blocks", read_after_pruning)
    history = stub_door.request("eth_feeHistory", "0x400", "latest", [50])
    assert (history["oldestBlock"], len(history["reward"])) == ("0x5", 4)
