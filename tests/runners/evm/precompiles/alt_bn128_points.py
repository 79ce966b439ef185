"""Points of alt_bn128, encoded for its precompiled contracts."""

from typing import Any

from py_ecc import optimized_bn128 as reference

from quarkparsec.runners.evm.precompiles.alt_bn128 import FIELD_MODULUS

INFINITY = bytes(64)


def g1(scalar: int) -> bytes:
    if scalar % reference.curve_order == 0:
        return INFINITY
    x, y = reference.normalize(reference.multiply(reference.G1, scalar % reference.curve_order))
    return word(x) + word(y)


def g2(scalar: int) -> bytes:
    x, y = reference.normalize(reference.multiply(reference.G2, scalar))
    return b"".join(map(word, (x.coeffs[1], x.coeffs[0], y.coeffs[1], y.coeffs[0])))


def word(value: Any) -> bytes:
    return int(value).to_bytes(32, "big")


def twist_points(count: int) -> list[Any]:
    """Points on the twist. Hardly any of them are in the subgroup."""
    found: list[Any] = []
    candidate = 0
    while len(found) < count:
        candidate += 1
        x = reference.FQ2([candidate, 1])
        right = x * x * x + reference.b2
        root = right ** ((FIELD_MODULUS**2 + 15) // 32)
        for power in range(16):
            y = root * eighth_root() ** power
            if y * y == right:
                found.append((x, y, reference.FQ2.one()))
                break
    return found


def eighth_root() -> Any:
    return reference.FQ2([9, 1]) ** ((FIELD_MODULUS**2 - 1) // 16)
