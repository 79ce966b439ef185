"""What is too long to stand in the machine's loop: division, powers, and the search for jump destinations."""

from typing import Any, Final

from quarkparsec.kernels.writer import Function, Value, Variable
from quarkparsec.runners.evm.instructions import opcodes as op

_DIGIT: Final = 32
"""The bits of a digit in long division. Processors divide two such digits by one."""


def quotient(module: Any) -> Function:
    """Write the function (a, b) → a // b, or 0 if b is 0."""
    f = Function(module, "quotient", 256, 256, 256)
    a, b = f.arguments
    with f.when(b.equals(0) | (a < b)):
        f.give(f.constant(0, 256))
    with f.when((b & b - 1).equals(0)):
        f.give(a >> b.trailing_zeros())
    f.give(_long_division(f, a, b)[0])
    return f


def remainder(module: Any) -> Function:
    """Write the function (a of 512 bits, b) → a % b, or 0 if b is 0."""
    f = Function(module, "remainder", 256, 512, 256)
    a, b = f.arguments
    with f.when(b.equals(0)):
        f.give(b)
    with f.when(a < b.to(512)):
        f.give(a.to(256))
    f.give(_long_division(f, a, b)[1])
    return f


def _long_division(f: Function, a: Value, b: Value) -> tuple[Value, Value]:
    """Return the low word of the quotient, and the remainder, for a ≥ b > 0. LLVM itself would go bit by bit.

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
    """Write the function (a, b) → a ** b modulo 2^256."""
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
    """Write the JUMPDEST analysis. It takes a code's address, its size, and the address of size // 8 + 1 bytes.
    There it sets a bit for each byte of the code that is the data of a PUSH.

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
            data.set(
                (data() & 1 << n).equals(0).choose(data() | mask, data(), is_unpredictable=True)
            )
        (marks + at()).store(data().to(8))
        data.set(data() >> 8)
        at.set(at() + 1)
    f.give(size)
    return f
