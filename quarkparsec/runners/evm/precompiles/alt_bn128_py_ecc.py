"""Arithmetic on alt_bn128 in Python, by py_ecc: the fallback for machines on which mcl can't be loaded.

Points are encoded as in EIP-196 and 197. The caller has checked those of G1.
"""

from collections.abc import Sequence
from typing import Any

from py_ecc import optimized_bn128 as curve

from quarkparsec.errors import InvalidInput


def multiply(point: bytes, scalar: bytes) -> bytes:
    """Return a point of G1 times a big-endian number."""
    factor = int.from_bytes(scalar, "big") % curve.curve_order
    return _encode_g1(curve.multiply(_decode_g1(point), factor))


def is_product_one(firsts: Sequence[bytes], seconds: Sequence[bytes]) -> bool:
    """Return whether the product of the pairings is one. Raises InvalidInput unless all `seconds` are in G2."""
    points = [_decode_g2(second) for second in seconds]
    product = curve.FQ12.one()
    for first, second in zip(firsts, points, strict=True):
        product *= curve.pairing(second, _decode_g1(first), final_exponentiate=False)
    return bool(curve.final_exponentiate(product) == curve.FQ12.one())


def _numbers(data: bytes) -> list[int]:
    return [int.from_bytes(data[at : at + 32], "big") for at in range(0, len(data), 32)]


def _decode_g1(data: bytes) -> Any:
    x, y = _numbers(data)
    return (curve.FQ(x), curve.FQ(y), curve.FQ.one()) if x or y else curve.Z1


def _decode_g2(data: bytes) -> Any:
    if not any(data):
        return curve.Z2
    x_i, x_1, y_i, y_1 = numbers = _numbers(data)
    point = (curve.FQ2((x_1, x_i)), curve.FQ2((y_1, y_i)), curve.FQ2.one())
    if (
        max(numbers) >= curve.field_modulus
        or not curve.is_on_curve(point, curve.b2)
        or not curve.is_inf(curve.multiply(point, curve.curve_order))
    ):
        raise InvalidInput("malformed point")
    return point


def _encode_g1(point: Any) -> bytes:
    if curve.is_inf(point):
        return bytes(64)
    return b"".join(int(number).to_bytes(32, "big") for number in curve.normalize(point))
