"""What is too long to stand in the machine's loop: Keccak, division, powers, and the search for jump destinations."""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from operator import xor
from typing import Any, Final

from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.native.writer import Function, Value, Variable

_RATE: Final = 136
"""The bytes that Keccak-256 absorbs at once."""
_ROUNDS: Final = 24
_DIGIT: Final = 32
"""The bits of a digit in long division. Processors divide two such digits by one."""


def keccak(module: Any) -> Function:
    """(address, size) → Keccak-256 as a word. FIPS 202 has the steps; Ethereum's padding begins with 1, not 6."""
    f = Function(module, "keccak", 256, 64, 64)
    start, size = f.arguments
    constants, last, rest = f.table([*_round_constants()]), f.scratch(_RATE), size % _RATE
    end = start + size - rest
    f.clear(last, f.constant(_RATE))
    f.move(last, end, rest)
    (last + rest).store(f.constant(1, 8))
    (last + (_RATE - 1)).store((last + (_RATE - 1)).load(8) | 0x80)
    lanes, at = [Variable(f.constant(0)) for _ in range(25)], Variable(start)
    with f.loop(lambda: at() <= end):
        block, round_number = at().equals(end).choose(last, at()), Variable(f.constant(0))
        for n in range(_RATE // 8):
            lanes[n].set(lanes[n]() ^ (block + 8 * n).load())
        with f.loop(lambda: round_number() < _ROUNDS):
            mixed = _round([lane() for lane in lanes], (constants + round_number() * 8).load())
            for lane, value in zip(lanes, mixed, strict=True):
                lane.set(value)
            round_number.set(round_number() + 1)
        at.set(at() + _RATE)
    f.give(reduce(xor, [lanes[n]().to(256) << 64 * n for n in range(4)]).swapped())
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
    """Theta, rho with pi, chi, and iota."""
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


def quotient(module: Any) -> Function:
    """(a, b) → a // b, or 0 if b is 0."""
    f = Function(module, "quotient", 256, 256, 256)
    a, b = f.arguments
    with f.when(b.equals(0) | (a < b)):
        f.give(f.constant(0, 256))
    with f.when((b & b - 1).equals(0)):
        f.give(a >> b.trailing_zeros())
    f.give(_long_division(f, a, b)[0])
    return f


def remainder(module: Any) -> Function:
    """(a of 512 bits, b) → a % b, or 0 if b is 0."""
    f = Function(module, "remainder", 256, 512, 256)
    a, b = f.arguments
    with f.when(b.equals(0)):
        f.give(b)
    with f.when(a < b.to(512)):
        f.give(a.to(256))
    f.give(_long_division(f, a, b)[1])
    return f


def _long_division(f: Function, a: Value, b: Value) -> tuple[Value, Value]:
    """The low word of the quotient, and the remainder, for a ≥ b > 0. LLVM itself would go bit by bit.

    This is Knuth's algorithm D. Both numbers are shifted until the divisor's top bit is set. Then a digit that is
    estimated from the top digits is never too small, and at most 2 too large.
    """
    wide, shift = 256 + 2 * _DIGIT, b.leading_zeros()
    divisor, digits = (b << shift).to(wide), f.scratch(a.bits // 8 + 64)
    head = (divisor >> 256 - _DIGIT).to(64)
    digits.store(a.to(a.bits + 512) << shift.to(a.bits + 512))
    extra_bits = shift.to(64) + (a.bits - 256) - a.leading_zeros().to(64)
    at = Variable(digits + (extra_bits // _DIGIT + 1) * (_DIGIT // 8))
    rest, result = Variable(at().load(256).to(wide)), Variable(f.constant(0, 256))
    with f.loop(lambda: at() > digits):
        at.set(at() - _DIGIT // 8)
        rest.set(rest() << _DIGIT | at().load(_DIGIT).to(wide))
        digit = Variable(((rest() >> 256 - _DIGIT).to(64) // head).at_most(2**_DIGIT - 1))
        rest.set(rest() - divisor * digit().to(wide))
        with f.loop(lambda: rest() >= 2 ** (wide - 1)):  # negative
            rest.set(rest() + divisor)
            digit.set(digit() - 1)
        result.set(result() << _DIGIT | digit().to(256))
    return result(), rest().to(256) >> shift


def power(module: Any) -> Function:
    """(a, b) → a ** b."""
    f = Function(module, "power", 256, 256, 256)
    base, exponent, result = map(Variable, (*f.arguments, f.constant(1, 256)))
    with f.loop(lambda: exponent().differs(0)):
        with f.when(exponent().to(1)):
            result.set(result() * base())
        base.set(base() * base())
        exponent.set(exponent() >> 1)
    f.give(result())
    return f


def analyse(module: Any) -> Function:
    """(address of a code, size, address of size // 8 + 1 bytes): writes a bit there for each byte of the code, which
    says whether it is the data of a PUSH.

    It looks at every byte, also at data, and has no branch that depends on them. Skipping would make each load wait
    for the one before it, and a code could be made to mislead the processor at every branch.
    """
    f = Function(module, "analyse", 64, 64, 64, 64)
    code, size, marks = f.arguments
    sizes = [n - op.PUSH0 if op.PUSH1 <= n <= op.PUSH32 else 0 for n in range(256)]
    masks = f.table([2**size - 1 << n + 1 for n in range(8) for size in sizes])
    last, end = f.scratch(8), size >> 3
    last.store(0)
    f.move(last, code + (end << 3), size & 7)
    at, data = Variable(f.constant(0)), Variable(f.constant(0))
    with f.loop(lambda: at() <= end):
        eight = at().equals(end).choose(last, code + (at() << 3))
        for n in range(8):
            mask = (masks + 256 * 8 * n + (eight + n).load(8).to(64) * 8).load()
            data.set((data() & 1 << n).equals(0).choose(data() | mask, data(), is_erratic=True))
        (marks + at()).store(data().to(8))
        data.set(data() >> 8)
        at.set(at() + 1)
    f.give(size)
    return f
