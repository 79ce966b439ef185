"""Keccak-256 as LLVM IR, for the EVM's machine and for `subset.hash_into`."""

from collections.abc import Iterator
from functools import reduce
from operator import xor
from typing import Any, Final

from quarkparsec.kernels.llvm import has_feature
from quarkparsec.kernels.writer import Function, Value, Variable

_RATE: Final = 136
"""The bytes that Keccak-256 absorbs at once."""
_ROUNDS: Final = 24


def write(module: Any) -> Function:
    """Write the function (address, size) → Keccak-256 as a word. FIPS 202 has the steps; Ethereum's padding begins
    with 1, not 6.
    """
    f = Function(module, "keccak", 256, 64, 64)
    start, size = f.arguments
    constants, last, rest = f.table([*_round_constants()]), f.scratch(_RATE), size % _RATE
    end = start + size - rest
    f.clear(last, f.constant(_RATE))
    f.move(last, end, rest)
    (last + rest).store(f.constant(1, 8))
    (last + (_RATE - 1)).store((last + (_RATE - 1)).load(8) | 0x80)
    # With AVX-512, all 25 lanes stay in registers, and one instruction combines three.
    is_wide = has_feature("avx512vl")
    lane_of = Value.as_vector if is_wide else lambda number: number
    lanes, at = [Variable(lane_of(f.constant(0))) for _ in range(25)], Variable(start)
    with f.loop(lambda: at() <= end):
        block, round_number = at().equals(end).choose(last, at()), Variable(f.constant(0))
        for n in range(_RATE // 8):
            lanes[n].set(lanes[n]() ^ lane_of((block + 8 * n).load()))
        with f.loop(lambda: round_number() < _ROUNDS):
            constant = lane_of((constants + round_number() * 8).load())
            mixed = _round([lane() for lane in lanes], constant)
            for lane, value in zip(lanes, mixed, strict=True):
                lane.set(value)
            round_number.set(round_number() + 1)
        at.set(at() + _RATE)
    digest = [lane().as_scalar() if is_wide else lane() for lane in lanes[:4]]
    f.give(reduce(xor, [digest[n].to(256) << 64 * n for n in range(4)]).swapped())
    return f


def _round_constants() -> Iterator[int]:
    state = 1
    for _ in range(_ROUNDS):
        constant = 0
        for bit in range(7):
            constant |= (state & 1) << 2**bit - 1
            state = (state << 1 ^ (state >> 7) * 0x71) & 255
        yield constant


def _round(lanes: list[Value], constant: Value) -> list[Value]:
    """Apply one round of Keccak-f to `lanes`: theta, rho with pi, chi, and iota."""
    columns = [reduce(xor, lanes[x::5]) for x in range(5)]
    parities = [columns[x - 1] ^ _rotated(columns[(x + 1) % 5], 1) for x in range(5)]
    lanes = [lane ^ parities[n % 5] for n, lane in enumerate(lanes)]
    moved, x, y = {0: lanes[0]}, 1, 0
    for round_number in range(24):
        lane, x, y = lanes[x + 5 * y], y, (2 * x + 3 * y) % 5
        moved[x + 5 * y] = _rotated(lane, (round_number + 1) * (round_number + 2) // 2 % 64)
    lanes = [
        moved[row + x] ^ ~moved[row + (x + 1) % 5] & moved[row + (x + 2) % 5]
        for row in range(0, 25, 5)
        for x in range(5)
    ]
    return [lanes[0] ^ constant, *lanes[1:]]


def _rotated(lane: Value, bits: int) -> Value:
    return lane << bits | lane >> 64 - bits
