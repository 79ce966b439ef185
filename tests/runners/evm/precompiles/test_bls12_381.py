"""Compares the native library under the rules of EIP-2537 with py-evm's pure Python."""

import random
from collections.abc import Callable
from typing import Any

import pytest
from eth.exceptions import VMError
from eth.precompiles import bls12_381 as theirs
from py_ecc import optimized_bls12_381 as reference

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.evm.precompiles import bls12_381 as ours
from quarkparsec.runners.evm.precompiles.bls12_381 import FIELD_MODULUS
from quarkparsec.runners.evm.precompiles.table import ALL
from tests.runners.evm.precompiles.bls12_381_points import (
    G1,
    G2,
    element,
    g1,
    g1_outside_the_subgroup,
    g2,
)

Run = Callable[[bytes], bytes]


class Computation:
    """The parts of a computation that py-evm's precompiled contracts use."""

    def __init__(self, data: bytes) -> None:
        self.msg = self
        self.data = data
        self.gas = 0
        self.output = b""

    def consume_gas(self, amount: int, reason: str) -> None:
        self.gas += amount


SCALAR = (2**256 - 5).to_bytes(32, "big")

INPUTS: dict[str, tuple[int, Any, list[bytes]]] = {
    "g1 add": (0x0B, theirs.bls12_g1_add, [g1(3) + g1(5), g1(3) + g1(3), G1 + g1(2), G1 + G1]),
    "g1 add outside": (0x0B, theirs.bls12_g1_add, [g1_outside_the_subgroup() + g1(1)]),
    "g1 msm": (0x0C, theirs.bls12_g1_msm, [g1(3) + SCALAR, g1(3) + SCALAR + G1 + SCALAR]),
    "g2 add": (0x0D, theirs.bls12_g2_add, [g2(3) + g2(5), g2(3) + g2(3), G2 + g2(2)]),
    "g2 msm": (0x0E, theirs.bls12_g2_msm, [g2(3) + SCALAR]),
    "map fp": (0x10, theirs.bls12_map_fp_to_g1, [element(5), element(FIELD_MODULUS - 1)]),
    "map fp2": (0x11, theirs.bls12_map_fp2_to_g2, [element(5) + element(6)]),
}
BAD: dict[str, tuple[int, bytes]] = {
    "short": (0x0B, g1(1)),
    "not on the curve": (0x0B, element(1) + element(1) + g1(1)),
    "too large": (0x0B, element(FIELD_MODULUS) + element(0) + g1(1)),
    "padding": (0x10, b"\x01" + element(5)[1:]),
    "no pairs": (0x0C, b""),
    "g1 msm outside": (0x0C, g1_outside_the_subgroup() + SCALAR),
    "half a pair": (0x0F, g1(1)),
    "pairing outside": (0x0F, g1_outside_the_subgroup() + g2(1)),
    "fp2 too large": (0x11, element(5) + element(FIELD_MODULUS)),
}


def at(number: int) -> Any:
    return ALL[number.to_bytes(20, "big")]  # type: ignore[index]


@pytest.mark.slow
@pytest.mark.parametrize(("number", "their_run", "inputs"), INPUTS.values(), ids=INPUTS)
def test_outputs_and_prices_equal_py_evms(
    number: int, their_run: Any, inputs: list[bytes]
) -> None:
    for data in inputs:
        computation = Computation(data)
        their_run(computation)
        assert at(number).gas(data) == computation.gas
        assert at(number).run(data) == computation.output


@pytest.mark.parametrize(("number", "data"), BAD.values(), ids=BAD)
def test_a_bad_input_is_refused(number: int, data: bytes) -> None:
    with pytest.raises(InvalidInput):
        at(number).run(data)


@pytest.mark.slow
@pytest.mark.parametrize(("add", "point"), [(ours.g1_add, g1), (ours.g2_add, g2)])
def test_sums_equal_the_references(add: Run, point: Callable[[int], bytes]) -> None:
    dice, infinity = random.Random(0), bytes(len(point(1)))
    for left, right in [(dice.getrandbits(64), dice.getrandbits(64)) for _ in range(4)]:
        first = point(left)
        assert add(first + point(right)) == point(left + right)
        assert add(first + first) == point(2 * left)
        assert add(first + point(reference.curve_order - left)) == infinity
        assert add(first + infinity) == add(infinity + first) == first
    assert add(infinity + infinity) == infinity


def test_a_point_of_order_three_is_not_taken_for_infinity() -> None:
    point = g1_outside_the_subgroup()
    assert ours.g1_add(point + point) == element(0) + element(FIELD_MODULUS - 2)
    assert ours.g1_add(ours.g1_add(point + point) + point) == G1


@pytest.mark.parametrize(("add", "point"), [(ours.g1_add, g1), (ours.g2_add, g2)])
@pytest.mark.parametrize(
    ("more", "reason"), [(1, "not on curve"), (FIELD_MODULUS, "modulus"), (2**384, "top bytes")]
)
def test_an_addition_checks_every_element(
    add: Run, point: Callable[[int], bytes], more: int, reason: str
) -> None:
    for data in (point(3) + point(5), bytes(2 * len(point(1)))):
        for start in range(0, len(data), 64):
            wrong = element(int.from_bytes(data[start : start + 64]) + more)
            with pytest.raises(InvalidInput, match=reason):
                add(data[:start] + wrong + data[start + 64 :])


def test_both_parts_of_the_equation_over_fp2_are_checked() -> None:
    """The conjugate of a point satisfies y² = x³ + 4 - 4i."""
    x, x_i, y, y_i = (int.from_bytes(g2(3)[at : at + 64]) for at in range(0, 256, 64))
    conjugate = b"".join(map(element, (x, FIELD_MODULUS - x_i, y, FIELD_MODULUS - y_i)))
    with pytest.raises(InvalidInput, match="not on curve"):
        ours.g2_add(conjugate + G2)


def test_py_evm_refuses_the_bad_inputs_that_we_refuse() -> None:
    with pytest.raises(VMError):
        theirs.bls12_g1_msm(Computation(BAD["g1 msm outside"][1]))


def test_a_pairing_is_bilinear() -> None:
    minus = reference.curve_order - 3
    assert ours.pairing(g1(3) + g2(5) + g1(minus) + g2(5)) == (1).to_bytes(32, "big")
    assert ours.pairing(g1(3) + g2(5) + g1(minus) + g2(6)) == bytes(32)
    assert ours.pairing(G1 + g2(5)) == (1).to_bytes(32, "big")
    assert ours.pairing_gas(bytes(768)) == 37_700 + 2 * 32_600


@pytest.mark.parametrize("pairs", [1, 2, 128, 129])
def test_many_pairs_have_a_discount(pairs: int) -> None:
    first, second = ours.g1_msm_gas(bytes(160 * pairs)), ours.g2_msm_gas(bytes(288 * pairs))
    g1_discount = theirs.bls12_381_g1.G1_MSM_DISCOUNTS[min(pairs, 128) - 1]
    g2_discount = theirs.bls12_381_g2.G2_MSM_DISCOUNTS[min(pairs, 128) - 1]
    assert first == pairs * 12_000 * g1_discount // 1000
    assert second == pairs * 22_500 * g2_discount // 1000
