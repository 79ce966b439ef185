"""Operators on numbers are Python's on whole numbers, and overflow where 256 bits end."""

import operator
from collections.abc import Callable

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quarkparsec.runners.lua.arithmetic import read_number
from quarkparsec.runners.lua.failures import DIVISION_BY_ZERO, OVERFLOW
from quarkparsec.runners.lua.values import NUMBER_MAX, NUMBER_MIN, number_of
from tests.runners.lua.small_world import evaluate, outcome

EDGES = [0, 2**31, 2**32, 2**63, 2**64, 2**255, 2**256]
NUMBERS = st.one_of(
    st.integers(-20, 20),
    st.builds(
        lambda edge, sign, step: sign * edge + step,
        st.sampled_from(EDGES),
        st.sampled_from([1, -1]),
        st.integers(-2, 2),
    ),
    st.integers(NUMBER_MIN, NUMBER_MAX),
).filter(lambda number: NUMBER_MIN <= number <= NUMBER_MAX)
BITS = NUMBERS.filter(lambda number: number >= 0)

OPERATORS: dict[str, Callable[[int, int], int]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "//": operator.floordiv,
    "%": operator.mod,
}
BIT_OPERATORS: dict[str, Callable[[int, int], int]] = {
    "&": operator.and_,
    "|": operator.or_,
    "~": operator.xor,
    "<<": lambda a, b: (a << min(b, 256)) & NUMBER_MAX,
    ">>": lambda a, b: a >> min(b, 256),
}
COMPARISONS: dict[str, Callable[[int, int], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "==": operator.eq,
    "~=": operator.ne,
}


@pytest.mark.slow
@settings(max_examples=300, deadline=None)
@given(NUMBERS, st.sampled_from(list(OPERATORS)), NUMBERS)
def test_an_operator_is_pythons_or_overflows(a: int, sign: str, b: int) -> None:
    result = outcome(f"return tostring(({a}) {sign} ({b}))", returns="string")
    if b == 0 and sign in ("//", "%"):
        assert result.panic == DIVISION_BY_ZERO
        return
    expected = OPERATORS[sign](a, b)
    if NUMBER_MIN <= expected <= NUMBER_MAX:
        assert result.output[64:].rstrip(b"\x00") == str(expected).encode()
    else:
        assert result.panic == OVERFLOW


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(BITS, st.sampled_from(list(BIT_OPERATORS)), BITS | st.integers(0, 300))
def test_bits_are_those_of_256_bit_words(a: int, sign: str, b: int) -> None:
    assert evaluate(f"{a} {sign} {b}") == BIT_OPERATORS[sign](a, b)


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(NUMBERS, st.sampled_from(list(COMPARISONS)), NUMBERS)
def test_numbers_of_all_sizes_can_be_compared(a: int, sign: str, b: int) -> None:
    assert evaluate(f"({a}) {sign} ({b})", returns="bool") is COMPARISONS[sign](a, b)


@settings(max_examples=100, deadline=None)
@given(NUMBERS, st.integers(-5, 5) | NUMBERS, st.integers(-1, 4), st.integers(0, 2))
def test_a_loop_counts_with_all_numbers(first: int, step: int, turns: int, rest: int) -> None:
    last = first + step * turns + (rest if step > rest else -rest if step < -rest else 0)
    if step == 0 or not NUMBER_MIN <= last <= NUMBER_MAX:
        return
    loop = f"for i = {first}, {last}, {step} do s = s .. i .. ' ' end"
    text = evaluate("s", f"local s = '' {loop}", returns="string")
    assert text.decode().split() == [str(first + step * turn) for turn in range(turns + 1)]


@settings(max_examples=100, deadline=None)
@given(NUMBERS)
def test_unary_operators_compute_on_256_bits(number: int) -> None:
    negated = outcome(f"return tostring(-({number}))", returns="string")
    if -number >= NUMBER_MIN:
        assert negated.output[64:].rstrip(b"\x00") == str(-number).encode()
    else:
        assert negated.panic == OVERFLOW
    if number >= 0:
        assert evaluate(f"~{number}") == NUMBER_MAX - number


@pytest.mark.slow
@settings(max_examples=100, deadline=None)
@given(BITS, BITS, BITS)
def test_muldiv_needs_no_room_for_the_product(a: int, b: int, c: int) -> None:
    result = outcome(f"return muldiv({a}, {b}, {c})", returns="uint256")
    if c == 0:
        assert result.panic == DIVISION_BY_ZERO
    elif a * b // c > NUMBER_MAX:
        assert result.panic == OVERFLOW
    else:
        assert int.from_bytes(result.output, "big") == a * b // c


@pytest.mark.parametrize(
    ("literal", "number"),
    [
        ("0", 0),
        ("007", 7),
        ("0xff", 255),
        ("0X" + "f" * 64, NUMBER_MAX),
        ("1e18", 10**18),
        ("1.5e18", 15 * 10**17),
        ("2.50e2", 250),
        (str(NUMBER_MAX), NUMBER_MAX),
        ("1.5", None),
        ("1.55e1", None),
        ("1.", None),
        ("1e", None),
        ("1e99", None),
        ("0x1" + "0" * 64, None),
        (str(NUMBER_MAX + 1), None),
    ],
)
def test_a_literal_is_a_whole_number(literal: str, number: int | None) -> None:
    value = read_number(literal.encode())
    assert (None if value is None else number_of(value)) == number


@pytest.mark.parametrize(
    ("expression", "reason"),
    [
        ("1 + 'a'", "a number expected, not string"),
        ("1 + nil", "a number expected, not nil"),
        ("{} * 2", "a number expected, not table"),
        ("-true", "a number expected, not boolean"),
        ("1 < 'a'", "number and string can't be compared"),
        ("nil < nil", "nil and nil can't be compared"),
        ("-1 & 1", "a negative number has no bits"),
        ("1 << -1", "a negative number has no bits"),
        ("~-1", "a negative number has no bits"),
    ],
)
def test_arithmetic_on_what_is_no_number_is_a_mistake(expression: str, reason: str) -> None:
    assert outcome(f"\n return {expression}").reason.startswith(f"line 3: {reason}")
