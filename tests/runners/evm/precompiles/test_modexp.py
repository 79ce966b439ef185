"""Edge cases of MODEXP. The state tests cover ordinary ones."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.precompiles import modexp
from tests.runners.evm.precompiles.modexp_inputs import encode

numbers = st.binary(max_size=40)


@given(numbers, numbers, numbers)
def test_the_result_is_as_long_as_the_modulus(
    base: bytes, exponent: bytes, modulus: bytes
) -> None:
    b, e, m = (int.from_bytes(part, "big") for part in (base, exponent, modulus))
    expected = pow(b, e, m) if m else 0
    output = modexp.run(encode(base, exponent, modulus))
    assert output == expected.to_bytes(len(modulus), "big")


def test_an_empty_base_is_zero_and_zero_to_the_zeroth_is_one() -> None:
    assert modexp.run(encode(b"", b"", b"\x05")) == b"\x01"
    assert modexp.run(encode(b"", b"\x02", b"\x05")) == b"\x00"


def test_a_huge_exponent_is_paid_for_before_it_is_read() -> None:
    sizes = (1).to_bytes(32, "big") + (2**255).to_bytes(32, "big") + (1).to_bytes(32, "big")
    assert modexp.gas(sizes) > 2**250


@pytest.mark.parametrize("long", range(3))
def test_a_number_has_at_most_1024_bytes(long: int) -> None:
    parts = [b"\x03"] * 3
    parts[long] = b"\x03" * 1024
    base, exponent, modulus = (int.from_bytes(part, "big") for part in parts)
    expected = pow(base, exponent, modulus).to_bytes(len(parts[2]), "big")
    assert modexp.run(encode(*parts)) == expected
    parts[long] += b"\x03"
    with pytest.raises(InvalidInput, match="1024 bytes"):
        modexp.run(encode(*parts))


def test_the_longest_numbers_give_correct_results() -> None:
    """Other threads can run in the meantime."""
    base, exponent, modulus = (bytes((first,)) + b"\x77" * 299 for first in (1, 2, 3))
    b, e, m = (int.from_bytes(part, "big") for part in (base, exponent, modulus))
    assert modexp.run(encode(base, exponent, modulus)) == pow(b, e, m).to_bytes(300, "big")


@pytest.mark.parametrize(
    ("sizes", "gas"), [((1, 32, 32), 1360), ((256, 1, 256), 2389), ((0, 0, 0), 200)]
)
def test_prices_follow_eip_2565(sizes: tuple[int, int, int], gas: int) -> None:
    parts = [b"\xff" * size for size in sizes]
    assert modexp.gas(encode(*parts)) == gas


@pytest.mark.parametrize(
    ("sizes", "gas"),
    [((0, 0, 0), 500), ((1, 32, 32), 4080), ((33, 32, 1), 12_750), ((1, 33, 1), 4336)],
)
def test_prices_in_osaka_follow_eip_7883(sizes: tuple[int, int, int], gas: int) -> None:
    parts = [b"\xff" * size for size in sizes]
    assert modexp.osaka_gas(encode(*parts)) == gas
