"""RLP for many items at once. A *column* has the same field of all of them.

A block has thousands of transactions, receipts and logs. Each function here is one loop over a column, mostly without
a line of Python for each item. The results are those of `rlp`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from operator import add

from quarkparsec.codec import rlp


def strings(values: Sequence[bytes]) -> list[bytes]:
    """The encodings of byte strings."""
    sizes = list(map(len, values))
    if 1 in sizes:  # such a string may be its own encoding
        return list(map(rlp.encode_bytes, values))
    return list(map(add, _each(rlp.string_prefix, sizes), values))


def scalars(values: Sequence[int]) -> list[bytes]:
    """The encodings of non-negative numbers."""
    return _each(rlp.encode_scalar, values)


def lists(*columns: Iterable[bytes]) -> list[bytes]:
    """The encodings of lists. Each has one member of every column, and those are encoded already."""
    payloads = list(map(b"".join, zip(*columns, strict=False)))
    return list(map(add, _each(rlp.list_prefix, list(map(len, payloads))), payloads))


def _each(encode: Callable[[int], bytes], numbers: Sequence[int]) -> list[bytes]:
    """Most columns have few distinct numbers, so each is encoded only once."""
    distinct = dict.fromkeys(numbers)
    encoded = dict(zip(distinct, map(encode, distinct), strict=True))
    return list(map(encoded.__getitem__, numbers))
