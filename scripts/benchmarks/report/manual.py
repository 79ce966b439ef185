"""Reads and replaces the generated parts of a Markdown page.

Such a part stands between `<!-- figures: NAME -->` and `<!-- /figures -->`; those of the README and of
HARDWARE have no name. A table in it follows its title, which is in italics.
"""

import re
from collections.abc import Collection, Mapping, Set
from pathlib import Path
from typing import Final

from references.markdown import table_row

from benchmarks.results import Figures
from quarkparsec.errors import InvalidInput

README: Final = Path("README.md")
PAGE: Final = Path("docs/reference/figures.md")
"""The page with all measured parts. Those of the other files are derived from it."""
SUMMARY: Final = Path("docs/performance.md")
HARDWARE: Final = Path("docs/getting-started/hardware.md")
CHART: Final = Path("docs/pictures/growth.svg")
BREAK_EVEN: Final = Path("cluster/local/sizing/break_even.py")
"""A generated module for `new-genesis`, because an installed node has no manual."""

PART: Final = re.compile(r"(<!-- figures(?:: ([\w-]+))? -->\n)(.*?)(<!-- /figures -->)", re.DOTALL)
_TABLE: Final = re.compile(r"^\*(.+)\*\n\n((?:\|.*\n)+)", re.MULTILINE)
_CELL_BORDER: Final = re.compile(r"(?<!\\)\|")


def parts_of(page: str) -> dict[str, str]:
    """Return the generated parts of `page`, by name."""
    return {name: text for _, name, text, _ in PART.findall(page)}


def require_parts(page: str, names: Set[str]) -> None:
    """Raise InvalidInput unless `page` has the marks of each part in `names`, and no other."""
    if odd := parts_of(page).keys() ^ names:
        marks = ", ".join(f"<!-- figures{name and ': '}{name} -->" for name in sorted(odd))
        raise InvalidInput(f"the page and the benchmarks don't agree on {marks}")


def with_parts(page: str, parts: Mapping[str, str]) -> str:
    """Return `page` with `parts` replaced."""
    return PART.sub(lambda found: found[1] + parts.get(found[2] or "", found[3]) + found[4], page)


def markdown(table: Figures, without: Collection[str] = ()) -> str:
    """Return `table` as Markdown, leaving out the rows and columns that `without` names."""
    kept = [index for index, name in enumerate(table.headings) if name not in without]
    rows = [table.headings, *(row for row in table.rows if row[0] not in without)]
    head, *lines = (table_row(row[index] for index in kept) for row in rows)
    title = f"*{table.title}*\n\n" if table.title else ""
    return f"{title}{head}|---|{'--:|' * (len(kept) - 1)}\n{''.join(lines)}"


def tables_of(text: str) -> dict[str, list[dict[str, str]]]:
    """Return the titled tables in `text`, by title. Each row maps the headings to its cells."""
    tables = {}
    for title, lines in _TABLE.findall(text):
        headings, _, *rows = map(_cells, lines.splitlines())
        tables[title] = [dict(zip(headings, row, strict=True)) for row in rows]
    return tables


def rows_of(page: str, part: str) -> list[dict[str, str]]:
    """Return the rows of all tables in a generated part."""
    return [row for rows in tables_of(parts_of(page)[part]).values() for row in rows]


def _cells(line: str) -> list[str]:
    return [cell.strip().replace(r"\|", "|") for cell in _CELL_BORDER.split(line)[1:-1]]
