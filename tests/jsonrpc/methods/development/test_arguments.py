"""A malformed argument is refused, and changes nothing."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.methods.development.arguments import parse_wei
from tests.jsonrpc.methods.development.asking import FIRST, balance, block, refusal


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("hardhat_reset", [{"forking": {"jsonRpcUrl": "http://localhost"}}]),
        ("hardhat_mine", [2**42]),
        ("evm_setAutomine", ["true"]),
        ("hardhat_setBalance", [FIRST, -1]),
        ("hardhat_setBalance", [FIRST, hex(2**256)]),
        ("hardhat_setStorageAt", [FIRST, "0x7"]),
        ("anvil_loadState", ["0x1f8b00"]),
        ("anvil_loadState", ["0x" + b"{}".hex()]),
    ],
)
def test_malformed_arguments_change_nothing(chain, method, arguments):
    chain.request("evm_mine")
    before = block(chain), balance(chain, FIRST)
    assert refusal(chain, method, *arguments).code == -32602
    assert (block(chain), balance(chain, FIRST)) == before


def test_a_balance_in_a_json_number_must_fit_a_word():
    with pytest.raises(InvalidInput):
        parse_wei(2**256)
