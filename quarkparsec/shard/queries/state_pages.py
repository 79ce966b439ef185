"""Pages of a shard's state after a block, for snap sync: how a source reads them, and which rows they may have."""

from __future__ import annotations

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
"""A page of a state ends with the code that reaches this."""

StatePage = tuple[list[tuple[bytes, bytes]], bytes]
"""Rows in order, and the key with which the rest begins."""


def state_page(reader: Reader, epoch: Epoch, start: bytes, *, is_split: bool = False) -> StatePage:
    """Some rows of the state after an epoch that `reader` still shows, and the key with which the rest begins.

    That key is b"" after the last page. The work is limited, however much has changed since.
    If the shard `is_split` since, this has only the storage of the accounts that are still its own.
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
    """The page of a shard that has been split since, from the pages of all its parts."""
    if len(pages) == 1:
        return pages[0]
    rest = min((rest for _, rest in pages if rest), default=b"")
    rows = sorted(row for some, _ in pages for row in some if not rest or row[0] < rest)
    if len(rows) > STATE_PAGE_ROWS:
        return rows[:STATE_PAGE_ROWS], rows[STATE_PAGE_ROWS][0]
    return rows, rest


def is_state_row(key: bytes, value: bytes) -> bool:
    """Whether a row of somebody else's page has the form of an account, a word or a code."""
    if key.startswith(STORAGE):
        return len(key) == SLOT_START + SLOT_BYTES
    return len(key) == SLOT_START if key.startswith(ACCOUNT) else key == code_key(keccak(value))


def _keys_from(reader: Reader, start: bytes) -> Iterator[bytes]:
    """The keys of accounts, codes and words that exist, or have existed in a state that is still shown."""
    for table in (ACCOUNT, CODE, STORAGE):
        first, stop = max(start, table), prefix_stop(table)
        if first < stop:
            present = (key for key, _ in reader.scan(first, stop))
            yield from (
                key for key, _ in groupby(merge(present, changed_keys(reader, first, stop)))
            )
