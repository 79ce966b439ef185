"""Points of BLS12-381, encoded for its precompiled contracts."""

from typing import Any

from py_ecc import optimized_bls12_381 as reference


def element(value: Any) -> bytes:
    return int(value).to_bytes(64, "big")


def g1(scalar: int) -> bytes:
    return b"".join(map(element, reference.normalize(reference.multiply(reference.G1, scalar))))


def g2(scalar: int) -> bytes:
    x, y = reference.normalize(reference.multiply(reference.G2, scalar))
    return b"".join(map(element, (*x.coeffs, *y.coeffs)))


def g1_outside_the_subgroup() -> bytes:
    """(0, 2) is on the curve y² = x³ + 4, but has order 3."""
    return element(0) + element(2)


G1, G2 = bytes(128), bytes(256)
"""Points at infinity."""
