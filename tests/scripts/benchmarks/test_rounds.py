"""The tables of several runs become one, with medians and ranges."""

from __future__ import annotations

import pytest
from benchmarks.results import Figures
from benchmarks.rounds import merged, without_range

from quarkparsec.errors import Rejected


def runs(*cells: str) -> list[Figures]:
    return [Figures("t", ("load", "figure"), [("10 %", each)]) for each in cells]


@pytest.mark.parametrize(
    ("cells", "expected", "medians"),
    [
        (("1,200", "900", "5,000"), "1,200 (900 to 5,000)", "1,200"),
        (("0.50", "0.70", "0.60"), "0.60 (0.50 to 0.70)", "0.60"),
        (("9.5 / 30", "12 / 30", "11 / 30"), "11.0 (9.5 to 12.0) / 30", "11.0 / 30"),
        (("no strace",) * 3, "no strace", "no strace"),
    ],
)
def test_each_figure_of_a_cell_gets_its_median_and_range(
    cells: tuple[str, ...], expected: str, medians: str
) -> None:
    assert merged(runs(*cells)).rows == [["10 %", expected]]
    assert without_range(expected) == medians


def test_runs_that_differ_in_words_or_rows_are_refused() -> None:
    with pytest.raises(Rejected, match="differ in more than their figures: 3, no strace"):
        merged(runs("3", "no strace"))
    with pytest.raises(Rejected, match="different rows"):
        merged([*runs("3"), Figures("t", ("load", "figure"), [])])
