"""Every contract, holder and slot has a row of its own, at the holder's home."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.rows import row_of
from quarkparsec.types import Recipient, home_key

recipients = st.binary(min_size=20, max_size=20).map(Recipient)
places = st.tuples(recipients, recipients, st.binary(min_size=32, max_size=32))


@given(place=places)
def test_a_row_has_its_home_where_its_holder_has_it(
    place: tuple[Recipient, Recipient, bytes],
) -> None:
    _, holder, _ = place
    assert home_key(row_of(*place).account) == home_key(holder)


@given(one=places, other=places)
def test_different_rows_are_in_different_slots(
    one: tuple[Recipient, Recipient, bytes], other: tuple[Recipient, Recipient, bytes]
) -> None:
    """Even if two of their accounts had the same address."""
    assert (row_of(*one).slot == row_of(*other).slot) == (one == other)
