"""Tables fit their width without breaking a word or a figure, and lose nothing."""

from collections import Counter

import pytest
from benchmarks import results
from benchmarks.report.contents import PART_NAMES
from benchmarks.report.manual import PAGE, parts_of, tables_of
from benchmarks.tables import format_table
from rich.console import Console

from cluster import ROOT

TABLES = {
    f"{name}: {title}": ([*rows[0]], [[*row.values()] for row in rows])
    for name, part in parts_of((ROOT / PAGE).read_text()).items()
    for title, rows in tables_of(part).items()
}


@pytest.mark.parametrize("is_terminal", [False, True])
def test_every_table_of_the_manual_is_printed_whole_in_80_columns(is_terminal, monkeypatch):
    console = Console(width=80, force_terminal=is_terminal, color_system=None)
    monkeypatch.setattr(results, "console", console)
    assert {name.partition(":")[0] for name in TABLES} == PART_NAMES
    for name, (headings, rows) in TABLES.items():
        with console.capture() as printed:
            results.Results().show("", headings, rows)
        text = printed.get()
        words = Counter(" ".join(cell for row in (headings, *rows) for cell in row).split())
        assert max(map(len, text.splitlines())) <= 80, name
        assert words <= Counter(text.split()), name
        assert all(cell in text for row in rows for cell in row[1:]), name


def test_a_wide_table_continues_in_a_block_that_repeats_what_names_a_row():
    rows = [("coin", "1", "1,000", "40%"), ("coin", "16", "14,000", "75%")]
    assert format_table(("load", "slaves", "committed/s", "slaves busy"), rows, 25) == (
        "load  slaves  committed/s\n"
        "----  ------  -----------\n"
        "coin       1        1,000\n"
        "coin      16       14,000\n"
        "\n"
        "load  slaves  slaves busy\n"
        "----  ------  -----------\n"
        "coin       1          40%\n"
        "coin      16          75%"
    )


def test_a_table_may_have_no_rows_and_no_room():
    assert format_table(("", "ms"), [], 80).split() == ["ms", "--"]
    assert "stablecoin  1,000" in format_table(("", "ms"), [("stablecoin", "1,000")], 5)
