"""The curve alt_bn128 at 0x06 to 0x08: addition, multiplication, pairing check (EIP-196, 197, 1108).

    G1: y² = x³ + 3 over Fp        a point is x ‖ y, 32 bytes each
    G2: y² = x³ + 3/(9 + i) over Fp² = Fp[i]   a point is x.i ‖ x.1 ‖ y.i ‖ y.1

The point at infinity is all zeros. Multiplications and pairings are mcl's, or py_ecc's where mcl can't be loaded.
Both check the coordinates, curve and order of G2 points. G1 points are checked here: that group is the whole curve,
but mcl would still check the point's order.
"""

from typing import Final

from gmpy2 import mpz

from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.libraries import OptionalLibrary
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.precompiles import affine

with OptionalLibrary("mclbn256") as _library:
    from quarkparsec.runners.evm.precompiles import alt_bn128_mcl as arithmetic

if _library.failure:
    from quarkparsec.runners.evm.precompiles import (  # type: ignore[no-redef]
        alt_bn128_py_ecc as arithmetic,
    )

FIELD_MODULUS: Final = (
    21888242871839275222246405745257275088696311157297823662689037894645226208583
)

_P: Final = mpz(FIELD_MODULUS)
_B: Final = mpz(3)
_number: Final = mpz.from_bytes

_G1_BYTES: Final = 64
_G2_BYTES: Final = 128
_PAIR_BYTES: Final = _G1_BYTES + _G2_BYTES

_PAIRING_GAS: Final = 45_000
_PAIR_GAS: Final = 34_000


def add(data: CallData) -> bytes:
    """Add two points. A short input is padded with zeros."""
    points = data[: 2 * _G1_BYTES].ljust(2 * _G1_BYTES, b"\x00")
    x, y = affine.add(_point(points[:_G1_BYTES]), _point(points[_G1_BYTES:]), _P)
    total: bytes = x.to_bytes(32) + y.to_bytes(32)
    return total


def multiply(data: CallData) -> bytes:
    """Multiply a point by a 32-byte scalar. A short input is padded with zeros."""
    factors = data[:96].ljust(96, b"\x00")
    return arithmetic.multiply(_in_g1(factors[:_G1_BYTES]), factors[_G1_BYTES:])


def pairing_gas(data: CallData) -> int:
    return _PAIRING_GAS + _PAIR_GAS * (len(data) // _PAIR_BYTES)


def pairing(data: CallData) -> bytes:
    """Check pairs of a G1 and a G2 point. Returns the word 1 if the product of their pairings is one, else 0."""
    if len(data) % _PAIR_BYTES:
        raise InvalidInput("bad elliptic curve pairing size")
    pairs = [data[at : at + _PAIR_BYTES] for at in range(0, len(data), _PAIR_BYTES)]
    firsts = [_in_g1(pair[:_G1_BYTES]) for pair in pairs]
    seconds = [pair[_G1_BYTES:] for pair in pairs]
    return bytes(31) + bytes((arithmetic.is_product_one(firsts, seconds),))


def _in_g1(point: bytes) -> bytes:
    """Check a point, and return it. Raises InvalidInput unless it is in G1."""
    _point(point)
    return point


def _point(data: bytes) -> affine.Point:
    """Read a point. Raises InvalidInput unless it is in G1."""
    x, y = _number(data[:32]), _number(data[32:])
    if (x >= _P or y >= _P or (y * y - x * x * x) % _P != _B) and (x or y):
        raise InvalidInput("malformed point")
    return x, y
