"""RLP for many items at once. A *column* has the same field of all of them.

A block has thousands of transactions, receipts and logs. Each function here is one loop over a column, mostly without
a line of Python for each item. The results are those of `rlp`.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from operator import add
from typing import Final

from quarkparsec.codec import rlp

CACHED_NUMBERS_MAX: Final = 4_096
"""Sizes and numbers whose encodings are kept, under 1 MB of each kind. The same ones occur in block after block."""

_string_prefix, _list_prefix, _scalar = (
    lru_cache(CACHED_NUMBERS_MAX)(encode)
    for encode in (rlp.string_prefix, rlp.list_prefix, rlp.encode_scalar)
)


def strings(values: Sequence[bytes]) -> list[bytes]:
    """Return the RLP of each byte string in `values`."""
    sizes = list(map(len, values))
    if 1 in sizes:  # such a string may be its own encoding
        return list(map(rlp.encode_bytes, values))
    return list(map(add, map(_string_prefix, sizes), values, strict=True))


def scalars(values: Sequence[int]) -> list[bytes]:
    """Return the RLP of each non-negative number in `values`."""
    return list(map(_scalar, values))


def lists(*columns: Iterable[bytes]) -> list[bytes]:
    """Return the RLP of one list per row: the nth list has the nth item of every column, which is already encoded."""
    payloads = list(map(b"".join, zip(*columns, strict=False)))
    return list(map(add, map(_list_prefix, map(len, payloads)), payloads, strict=True))
