"""The owner chooses what the next block is like."""

import pytest

from tests.jsonrpc.methods.development.asking import (
    GWEI,
    STRANGERS,
    balance,
    block,
    refusal,
    send,
)

SEED = "0x" + "07" * 32


@pytest.mark.parametrize(
    ("method", "field", "value", "stays"),
    [
        ("hardhat_setNextBlockBaseFeePerGas", "baseFeePerGas", hex(77 * GWEI), False),
        ("anvil_setNextBlockBaseFeePerGas", "baseFeePerGas", hex(5 * GWEI), False),
        ("evm_setBlockGasLimit", "gasLimit", hex(1_000_001), True),
        ("anvil_setBlockGasLimit", "gasLimit", hex(500_000_000), True),
        ("hardhat_setCoinbase", "miner", STRANGERS[1], True),
        ("anvil_setCoinbase", "miner", STRANGERS[2], True),
        ("hardhat_setPrevRandao", "mixHash", SEED, False),
        ("anvil_setPrevRandao", "mixHash", SEED, False),
    ],
)
def test_a_choice_is_in_the_next_block(chain, method, field, value, stays):
    assert chain.request(method, value) is True
    assert block(chain, "pending")[field] == value
    send(chain, to=STRANGERS[0])
    assert block(chain)[field] == value
    chain.request("evm_mine")
    assert (block(chain)[field] == value) is stays


def test_the_chosen_coinbase_gets_the_priority_fees(chain):
    chain.request("hardhat_setCoinbase", STRANGERS[1])
    assert chain.request("eth_coinbase") == STRANGERS[1]
    send(chain, to=STRANGERS[0], maxPriorityFeePerGas="0x3")
    assert balance(chain, STRANGERS[1]) == 3 * 21_000


@pytest.mark.parametrize("method", ["hardhat_setMinGasPrice", "anvil_setMinGasPrice"])
def test_the_suggested_prices_reach_the_minimum_and_a_lower_one_is_refused(chain, method):
    chain.request("hardhat_setNextBlockBaseFeePerGas", hex(2 * GWEI))
    assert chain.request(method, hex(50 * GWEI)) is True
    assert chain.request("eth_gasPrice") == hex(50 * GWEI)
    assert chain.request("eth_maxPriorityFeePerGas") == hex(48 * GWEI)
    cheap = {"to": STRANGERS[0], "gasPrice": hex(50 * GWEI - 1)}
    assert "underpriced" in refusal(chain, "eth_sendTransaction", cheap).message
    assert send(chain, to=STRANGERS[0])["effectiveGasPrice"] == hex(50 * GWEI)
