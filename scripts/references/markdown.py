"""Markdown tables, and the generated parts of a page.

Such a part stands between `<!-- generated: NAME -->` and `<!-- /generated -->`.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from textwrap import dedent
from typing import Final

from quarkparsec.errors import InvalidInput

PART: Final = re.compile(r"(<!-- generated: ([\w-]+) -->\n).*?(<!-- /generated -->)", re.DOTALL)
CODE_BLOCK: Final = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)


def with_parts(page: str, writers: Mapping[str, Callable[[], str]]) -> str:
    """Return the page with each part written anew. Raises InvalidInput unless it has exactly these parts."""
    if odd := {name for _, name, _ in PART.findall(page)} ^ writers.keys():
        raise InvalidInput(f"the page and its writers don't agree on {', '.join(sorted(odd))}")
    return PART.sub(lambda found: f"{found[1]}{writers[found[2]]()}{found[3]}", page)


def table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a Markdown table. Cells may contain line breaks and vertical bars."""
    return f"{table_row(headings)}{'|---' * len(headings)}|\n{''.join(map(table_row, rows))}"


def table_row(cells: Iterable[str]) -> str:
    """Return one line of a Markdown table. A line break or a vertical bar in a cell doesn't end that cell."""
    return "| " + " | ".join(one_line(cell).replace("|", r"\|") for cell in cells) + " |\n"


def unwrapped(text: str) -> str:
    """Return an indented block of `text` without its margin. A line that is indented further joins the one before."""
    return re.sub(r"\n +", " ", dedent(text)).lstrip()


def headings(page: str, level: int) -> list[str]:
    """Return the headings of `page` that have this `level`. A comment in a block of code isn't one."""
    return re.findall(rf"^#{{{level}}} (.+)", CODE_BLOCK.sub("", page), re.MULTILINE)


def anchor(heading: str) -> str:
    """Return the anchor that GitHub gives to `heading`."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def one_line(text: str) -> str:
    """Return the text without line breaks and indentation."""
    return " ".join(text.split())


def escaped(text: str) -> str:
    """Escape `text` so that Markdown finds no emphasis and no tags in it. Code in backticks stays as it is."""
    return re.sub(r"(`[^`]*`)|([*<])", lambda found: found[1] or "\\" + found[2], text)


def quoted(names: Iterable[str]) -> str:
    """Return `names` as code, with commas between them."""
    return ", ".join(f"`{name}`" for name in names)


def summary(docstring: str | None) -> str:
    """Return the first paragraph of a docstring, in one line."""
    return one_line((docstring or "").partition("\n\n")[0])
