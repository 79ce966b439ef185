"""Columns have the encodings that the `rlp` package gives their items."""

import rlp as oracle
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.codec import columns

STRINGS = st.binary(max_size=3) | st.integers(54, 2_000).map(bytes)
SCALARS = st.integers(0, 300) | st.integers(0, 2**256 - 1)


@given(st.lists(st.tuples(STRINGS, SCALARS), max_size=5))
def test_columns_are_encoded_like_their_rows(rows):
    strings, scalars = [each for each, _ in rows], [each for _, each in rows]
    encoded = columns.lists(columns.strings(strings), columns.scalars(scalars))
    assert encoded == [oracle.encode(row) for row in rows]
