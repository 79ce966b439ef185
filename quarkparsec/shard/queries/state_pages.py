"""Paging of a shard's state after a block, for snap sync: reads and merges pages, and validates their rows."""

from collections.abc import Iterator, Sequence
from heapq import merge
from itertools import groupby
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.limits import STATE_PAGE_ROWS
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.state.first_state import SLOT_START, foreign_words, garbage_in
from quarkparsec.state.history import changed_keys, value_as_of
from quarkparsec.state.tables import ACCOUNT, CODE, STORAGE, code_key
from quarkparsec.types import SLOT_BYTES, Epoch

STATE_PAGE_BYTES: Final = 2**21
"""A page ends with the row that brings its values to this size."""

StatePage = tuple[list[tuple[bytes, bytes]], bytes]
"""Rows in key order, and the first key of the next page."""


def state_page(reader: Reader, epoch: Epoch, start: bytes, *, is_split: bool = False) -> StatePage:
    """Return the page from key `start` of the state after `epoch`, and the next page's first key (b"" at the end).

    `reader` must still keep that state. The work is bounded, however much has changed since. If the shard `is_split`
    since then, the page has only the storage of the accounts that the shard still owns.
    """
    is_garbage = foreign_words(reader, epoch) if is_split else garbage_in(reader)
    rows, size_bytes = list[tuple[bytes, bytes]](), 0
    for count, key in enumerate(_keys_from(reader, start)):
        if count >= STATE_PAGE_ROWS or size_bytes >= STATE_PAGE_BYTES:
            return rows, key
        value = None if is_garbage(key) else value_as_of(reader, key, epoch)
        if value is not None:
            rows.append((key, value))
            size_bytes += len(value)
    return rows, b""


def merged_page(pages: Sequence[StatePage]) -> StatePage:
    """Merge the `pages` of all successors of a shard that has been split into one page of that shard."""
    if len(pages) == 1:
        return pages[0]
    rest = min((rest for _, rest in pages if rest), default=b"")
    rows = sorted(row for page_rows, _ in pages for row in page_rows if not rest or row[0] < rest)
    if len(rows) > STATE_PAGE_ROWS:
        return rows[:STATE_PAGE_ROWS], rows[STATE_PAGE_ROWS][0]
    return rows, rest


def is_state_row(key: bytes, value: bytes) -> bool:
    """Return whether a row from an untrusted page has the form of an account, a storage word or a code."""
    if key.startswith(STORAGE):
        return len(key) == SLOT_START + SLOT_BYTES
    return len(key) == SLOT_START if key.startswith(ACCOUNT) else key == code_key(keccak(value))


def _keys_from(reader: Reader, start: bytes) -> Iterator[bytes]:
    """Yield from `start` on the keys of accounts, codes and words that exist now or in any kept state."""
    for table in (ACCOUNT, CODE, STORAGE):
        first, stop = max(start, table), prefix_stop(table)
        if first < stop:
            present = (key for key, _ in reader.scan(first, stop))
            yield from (
                key for key, _ in groupby(merge(present, changed_keys(reader, first, stop)))
            )
