"""Random inputs for every precompiled contract: valid, slightly wrong, and noise.

MODEXP's numbers have at most 1,024 bytes, the limit of EIP-7823.
"""

import random
from collections.abc import Callable
from typing import Final

from py_ecc import optimized_bls12_381, optimized_bn128

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm.precompiles.bls12_381 import FIELD_MODULUS
from tests.conformance.random_blocks import Wallet
from tests.runners.evm.precompiles import alt_bn128_points as bn128
from tests.runners.evm.precompiles import bls12_381_points as bls
from tests.runners.evm.precompiles import kzg_inputs as kzg
from tests.runners.evm.precompiles import p256_inputs as p256
from tests.runners.evm.precompiles.modexp_inputs import encode

Draw = Callable[[random.Random], bytes]

SCALARS_MAX: Final = 2**16
"""Kept small, because the slow reference implementation creates the points."""


def draw_input(number: int, dice: random.Random) -> bytes:
    """An input for the precompiled contract at `number`."""
    if dice.random() < 0.05:
        return dice.randbytes(dice.choice((0, 1, 64, 96, 128, 192, 213, 256, 288)))
    data = INPUTS[number](dice)
    choice = dice.random()
    if choice < 0.1 and data:
        flawed = bytearray(data)
        flawed[dice.randrange(len(data))] ^= 1 << dice.randrange(8)
        return bytes(flawed)
    if choice < 0.15:
        return data[: dice.randint(0, len(data))]
    return data + dice.randbytes(1) if choice < 0.2 else data


def _scalar(dice: random.Random) -> int:
    return dice.randint(1, SCALARS_MAX)


def _word(dice: random.Random) -> bytes:
    """A factor for a point: small, of any size, or at a boundary."""
    number = dice.choice((0, 1, 2**256 - 1, optimized_bn128.curve_order, dice.getrandbits(256)))
    return number.to_bytes(32, "big")


def _bytes(dice: random.Random) -> bytes:
    return dice.randbytes(dice.choice((0, 1, 31, 32, 33, 64, 500)))


def _signed(dice: random.Random) -> bytes:
    message = dice.randbytes(8)
    parity, r, s = Wallet("precompiles").signature(message)
    v = parity + dice.choice((27, 27, 27, 0))
    words = (v, r, s)
    return b"".join([keccak(message), *(word.to_bytes(32, "big") for word in words)])


def _power(dice: random.Random) -> bytes:
    longest = dice.choice((2, 33, 70, 1024))
    base, exponent, modulus = (dice.randbytes(dice.randint(0, longest)) for _ in range(3))
    return encode(base, exponent[:40], modulus)


def _bn128_sum(dice: random.Random) -> bytes:
    left = _scalar(dice)
    return bn128.g1(left) + bn128.g1(dice.choice((left, -left, 0, _scalar(dice))))


def _bn128_product(dice: random.Random) -> bytes:
    return bn128.g1(_scalar(dice)) + _word(dice)


def _bn128_pairs(dice: random.Random) -> bytes:
    """Two pairs that may or may not cancel each other."""
    left, right = dice.randint(1, 99), dice.randint(1, 99)
    slip = dice.choice((0, 0, 1))
    return bn128.g1(left * right + slip) + bn128.g2(1) + bn128.g1(-left) + bn128.g2(right)


def _compression(dice: random.Random) -> bytes:
    rounds = dice.choice((0, 1, 12, 300)).to_bytes(4, "big")
    return rounds + dice.randbytes(208) + dice.choice((b"\0", b"\1", b"\1", b"\2"))


def _opening(dice: random.Random) -> bytes:
    return kzg.opened(dice.choice((0, 7)))


def _bls_g1(dice: random.Random) -> bytes:
    return dice.choice((bls.G1, bls.g1_outside_the_subgroup(), *[bls.g1(_scalar(dice))] * 6))


def _bls_g2(dice: random.Random) -> bytes:
    return dice.choice((bls.G2, *[bls.g2(_scalar(dice))] * 5))


def _bls_pairs(dice: random.Random) -> bytes:
    left, minus = dice.randint(1, 99), optimized_bls12_381.curve_order
    slip = dice.choice((0, 0, 1))
    return bls.g1(left + slip) + bls.g2(5) + bls.g1(minus - left) + bls.g2(5)


def _field_element(dice: random.Random) -> bytes:
    return bls.element(dice.randrange(FIELD_MODULUS + dice.choice((0, 2**380))))


INPUTS: Final[dict[int, Draw]] = {
    0x01: _signed,
    0x02: _bytes,
    0x03: _bytes,
    0x04: _bytes,
    0x05: _power,
    0x06: _bn128_sum,
    0x07: _bn128_product,
    0x08: _bn128_pairs,
    0x09: _compression,
    0x0A: _opening,
    0x0B: lambda dice: _bls_g1(dice) + _bls_g1(dice),
    0x0C: lambda dice: b"".join(_bls_g1(dice) + _word(dice) for _ in range(dice.randint(0, 2))),
    0x0D: lambda dice: _bls_g2(dice) + _bls_g2(dice),
    0x0E: lambda dice: b"".join(_bls_g2(dice) + _word(dice) for _ in range(dice.randint(0, 2))),
    0x0F: _bls_pairs,
    0x10: _field_element,
    0x11: lambda dice: _field_element(dice) + _field_element(dice),
    0x100: lambda dice: p256.words(*p256.signed(dice.getrandbits(256), _scalar(dice))),
}
