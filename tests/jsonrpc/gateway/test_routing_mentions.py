"""Which bytes of init code could be addresses, and how many of them are taken."""

import pytest

from quarkparsec.chain.contract_keys import mentions
from quarkparsec.limits import MENTIONS_MAX, TRANSACTION_BYTES_MAX

ONE, TWO = b"\x11" * 20, b"\x0a" * 20
PUSH20, PUSH32, PADDING = b"\x73", b"\x7f", bytes(12)


@pytest.mark.parametrize(
    ("code", "found"),
    [
        (b"", []),
        (PUSH20 + ONE + b"\x60\x01" + PUSH20 + TWO + PUSH20 + ONE, [ONE, TWO]),
        (PUSH32 + PADDING + ONE + b"\x50", [ONE]),
        (PUSH20 + ONE + PADDING + TWO, [TWO, ONE]),
        (b"\x60" + PUSH20 + ONE, []),
        (PUSH32 + PUSH20 + ONE + b"\x01" * 11 + PUSH20 + TWO, [TWO]),
        (PADDING + ONE + b"\x01", []),
        (PUSH20 + ONE[1:], []),
        (PUSH20 + b"\xff" * 20 + bytes(32), []),
    ],
)
def test_arguments_come_first_then_the_operands_of_instructions(
    code: bytes, found: list[bytes]
) -> None:
    assert mentions(code) == found


def test_of_too_many_the_last_words_and_the_first_pushes_count() -> None:
    pushed, words = ([bytes((kind, n)) * 10 for n in range(1, 90)] for kind in (1, 2))
    code = b"".join([*(PUSH20 + each for each in pushed), *(PADDING + each for each in words)])
    assert mentions(code) == words[-MENTIONS_MAX:] + pushed[:MENTIONS_MAX]


def test_amounts_do_not_displace_an_address() -> None:
    amounts = [(10**24 + n).to_bytes(20) for n in range(40)]
    found = mentions(b"".join(PADDING + each for each in (ONE, *amounts)))
    assert found == [ONE, *amounts[1 - MENTIONS_MAX :]]


def test_data_that_is_too_long_for_a_creation_is_not_searched() -> None:
    longest = (PUSH20 + ONE).rjust(TRANSACTION_BYTES_MAX, b"\x01")
    assert mentions(longest) == [ONE]
    assert mentions(b"\x01" + longest) == []
