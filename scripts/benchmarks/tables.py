"""Lays a table out as plain text of a given width, without ever breaking a word or a figure.

Headings and long cells wrap between words. If the columns still don't fit, the table continues in further blocks,
each of which repeats the columns that name a row.
"""

import textwrap
from collections.abc import Sequence
from itertools import zip_longest
from typing import Final

UNBROKEN_CELL_MAX: Final = 26
"""A cell of up to so many characters stays on one line, such as a median with its range."""
LABEL_WIDTH_MIN: Final = 16
"""The first column isn't wrapped to fewer characters than this."""

_GAP: Final = "  "

_Column = Sequence[str]
"""A heading, followed by its cells."""


def format_table(headings: Sequence[str], rows: Sequence[Sequence[str]], width: int) -> str:
    """Return the table as text. A line exceeds `width` only if a single column doesn't fit beside the labels."""
    columns: list[_Column] = list(zip_longest(headings, *rows, fillvalue=""))
    has_unique_labels = len({row[0] for row in rows}) == len(rows)
    key_count = 1 if has_unique_labels else 2
    keys = columns[:key_count]
    blocks = [list(keys)]
    for column in columns[key_count:]:
        if len(blocks[-1]) > key_count and _total(_least_widths([*blocks[-1], column])) > width:
            blocks.append(list(keys))
        blocks[-1].append(column)
    return "\n\n".join(_format_block(block, width) for block in blocks)


def _format_block(columns: Sequence[_Column], width: int) -> str:
    widths = _least_widths(columns)
    wanted = [max(map(len, column)) for column in columns]
    # Free space goes to the labels first, and then to the narrowest columns that still wrap.
    for _ in range(width - _total(widths)):
        if wrapping := [index for index, size in enumerate(widths) if size < wanted[index]]:
            widths[min(wrapping, key=lambda index: index and widths[index])] += 1
    headings, *rows = zip(*columns, strict=True)
    lines = [*_format_row(headings, widths), _GAP.join("-" * size for size in widths)]
    return "\n".join([*lines, *(line for row in rows for line in _format_row(row, widths))])


def _format_row(cells: Sequence[str], widths: Sequence[int]) -> list[str]:
    wrapped = (
        textwrap.wrap(cell, max(1, size), break_long_words=False, break_on_hyphens=False)
        for cell, size in zip(cells, widths, strict=True)
    )
    return [
        _GAP.join(
            [label.ljust(widths[0]), *map(str.rjust, figures, widths[1:], strict=False)]
        ).rstrip()
        for label, *figures in zip_longest(*wrapped, fillvalue="")
    ]


def _least_widths(columns: Sequence[_Column]) -> list[int]:
    widths = []
    for index, (heading, *cells) in enumerate(columns):
        unbroken = UNBROKEN_CELL_MAX if index else LABEL_WIDTH_MIN
        words = " ".join([heading, *cells]).split()
        widths.append(max([0, *map(len, words), *(min(len(cell), unbroken) for cell in cells)]))
    return widths


def _total(widths: Sequence[int]) -> int:
    return sum(widths) + len(_GAP) * (len(widths) - 1)
