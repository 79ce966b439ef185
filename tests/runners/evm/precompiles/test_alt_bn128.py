"""Compares our curve with py_ecc's."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from py_ecc import optimized_bn128 as reference

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.precompiles import alt_bn128
from quarkparsec.runners.evm.precompiles.alt_bn128 import FIELD_MODULUS
from tests.runners.evm.precompiles.alt_bn128_points import (
    INFINITY,
    g1,
    g2,
    twist_points,
    word,
)

scalars = st.integers(1, reference.curve_order - 1)


@pytest.mark.slow
@settings(max_examples=20)
@given(scalars, scalars)
def test_sums_equal_the_references(left: int, right: int) -> None:
    assert alt_bn128.add(g1(left) + g1(right)) == g1(left + right)
    assert alt_bn128.add(g1(left) + g1(left)) == g1(2 * left)
    assert alt_bn128.add(g1(left) + g1(-left)) == INFINITY
    assert alt_bn128.add(g1(left)) == alt_bn128.add(INFINITY + g1(left)) == g1(left)
    assert alt_bn128.add(b"") == INFINITY


@settings(max_examples=10)
@given(scalars, st.integers(0, 2**256 - 1))
def test_products_equal_the_references(base: int, scalar: int) -> None:
    assert alt_bn128.multiply(g1(base) + word(scalar)) == g1(base * scalar)
    assert alt_bn128.multiply(INFINITY + word(scalar)) == INFINITY


@settings(max_examples=4, deadline=None)
@given(scalars, scalars)
def test_pairings_are_bilinear(left: int, right: int) -> None:
    balanced = g1(left * right) + g2(1) + g1(-left) + g2(right)
    unbalanced = g1(left * right + 1) + g2(1) + g1(-left) + g2(right)
    assert alt_bn128.pairing(balanced) == word(1)
    assert alt_bn128.pairing(unbalanced) == word(0)


def test_pairs_with_infinity_are_neutral() -> None:
    assert alt_bn128.pairing(b"") == word(1)
    assert alt_bn128.pairing(INFINITY + g2(3) + g1(3) + bytes(128)) == word(1)
    assert alt_bn128.pairing(INFINITY + g2(3) + g1(1) + g2(1)) == word(0)


def test_only_points_of_the_right_order_are_in_g2() -> None:
    points = twist_points(3)
    for x, y, one in points:
        in_subgroup = reference.is_inf(reference.multiply((x, y, one), reference.curve_order))
        assert not in_subgroup
        encoded = b"".join(map(word, (x.coeffs[1], x.coeffs[0], y.coeffs[1], y.coeffs[0])))
        with pytest.raises(InvalidInput, match="malformed point"):
            alt_bn128.pairing(g1(1) + encoded)


@pytest.mark.parametrize(
    "point",
    [
        word(1) + word(1),
        word(1) + word(2 + FIELD_MODULUS),
        word(1 + FIELD_MODULUS) + word(2),
        word(FIELD_MODULUS) + word(0),
        word(0) + word(FIELD_MODULUS),
        b"\xff" * 64,
    ],
    ids=["not on the curve", "y too large", "x too large", "p and 0", "0 and p", "all bits"],
)
def test_a_bad_point_is_refused(point: bytes) -> None:
    for run in (alt_bn128.add, alt_bn128.multiply):
        with pytest.raises(InvalidInput):
            run(point)
    with pytest.raises(InvalidInput):
        alt_bn128.pairing(point + g2(1))


@pytest.mark.parametrize("part", range(4))
def test_coordinates_of_g2_have_one_encoding(part: int) -> None:
    words = [g2(1)[at : at + 32] for at in range(0, 128, 32)]
    words[part] = word(int.from_bytes(words[part], "big") + FIELD_MODULUS)
    with pytest.raises(InvalidInput, match="malformed point"):
        alt_bn128.pairing(g1(1) + b"".join(words))


def test_many_pairs_are_handled_like_few() -> None:
    """Many pairs take another path through the library."""
    pairs = (g1(3) + g2(5) + g1(-15) + g2(1)) * 10
    assert alt_bn128.pairing(pairs) == word(1)
    assert alt_bn128.pairing(pairs + g1(1) + g2(1)) == word(0)


def test_a_pairings_input_must_have_whole_pairs() -> None:
    with pytest.raises(InvalidInput, match="bad elliptic curve pairing size"):
        alt_bn128.pairing(bytes(191))


def test_a_pairings_price_depends_on_the_number_of_pairs() -> None:
    assert [alt_bn128.pairing_gas(bytes(192 * pairs)) for pairs in range(3)] == [
        45_000,
        79_000,
        113_000,
    ]
