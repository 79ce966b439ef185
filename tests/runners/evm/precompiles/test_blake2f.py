"""Compares the compression function with hashlib's BLAKE2b."""

import hashlib

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.precompiles import blake2f
from tests.runners.evm.precompiles.blake2f_inputs import encode


@pytest.mark.parametrize("message", [b"", b"abc", bytes(range(128))])
def test_twelve_rounds_on_one_block_give_blake2b(message: bytes) -> None:
    assert blake2f.run(encode(12, message, 1)) == hashlib.blake2b(message).digest()


def test_each_round_costs_one_gas() -> None:
    assert blake2f.gas(encode(2**32 - 1, b"", 0)) == 2**32 - 1
    assert blake2f.gas(b"\xff" * 4) == 0


@pytest.mark.parametrize("data", [encode(12, b"", 2), encode(12, b"", 1)[1:], b""])
def test_a_bad_input_is_refused(data: bytes) -> None:
    with pytest.raises(InvalidInput):
        blake2f.run(data)
