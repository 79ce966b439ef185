"""The report changes only the figures of the benchmarks that have succeeded. No other text has such figures."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from benchmarks.anvil.loads import WRITES
from benchmarks.report.command import RESULTS, headlines, write_manual, write_report
from benchmarks.report.contents import PART_NAMES, SOURCES
from benchmarks.report.manual import (
    PAGE,
    PART,
    PICTURES,
    README,
    markdown,
    parts_of,
    rows_of,
    tables_of,
)
from benchmarks.report.standings import PICTURE, standings
from benchmarks.results import Figures
from benchmarks.workloads.applications import APPLICATIONS

from cluster import ROOT
from quarkparsec.errors import InvalidInput, Rejected

pytestmark = pytest.mark.quick

TEXT = (ROOT / PAGE).read_text()
TRANSFER, TOKENS = WRITES
RATES = [
    (TRANSFER, "100", "2,222 (2,000 to 2,300)"),
    (TRANSFER, "1", "1,111"),
    (TOKENS, "100", "3,333"),
    (APPLICATIONS["token"].title, "100", "999"),
]
RUNS = {
    "against-anvil": [
        [
            Figures("rates", ("load", "in a request", "QuarkParsec/s"), RATES),
            Figures("CPU", ("load", "in a request", "QuarkParsec"), [(TRANSFER, "100", "7")]),
        ]
    ],
    "cluster": [
        [
            Figures(
                "waits",
                ("load", "committed/s", "receipt after p50 / p99, ms"),
                [("none", "9", ms)],
            )
        ]
        for ms in ("44 / 55", "40 / 55", "90 / 55")
    ],
    "scale": [
        [
            Figures("measured: an epoch", ("", "CPU µs"), [("the master", "666")]),
            Figures(
                "model: a token", ("hosts", "transfers/s"), [("128", "880,000 (1 to 900,000)")]
            ),
            Figures("model and measurement", ("token", "measured"), [("spread", "5")]),
        ]
    ],
}
MEASUREMENT = re.compile(r"\d ?(?:[nµm]?s|[kMG]i?B)\b")
RATE = re.compile(
    r"(?<![\w-])\d[\d,.]*\+? (?:[\w-]+ )?(?:transfers|transactions|payments|swaps|reads|tx)"
    r"(?: a second| per second|/s)"
    r"|\d ?(?:TPS|tps|committed/s)|(?:a|per) second[^|\n]*\| *\d[\d,]*(?: \([^|]*\))? *\|"
)
"""A rate in a sentence or in a table. Limits, such as those on requests, are no measurements."""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A copy of what the report writes."""
    shutil.copytree(ROOT / PICTURES, tmp_path / PICTURES)
    for page in (PAGE, README):
        shutil.copyfile(ROOT / page, tmp_path / page)
    return tmp_path


def words(picture: Path) -> list[str]:
    return re.findall(r">([^<]+)</text>", picture.read_text())


def test_the_figures_of_the_benchmarks_are_replaced_and_all_else_stays(root: Path) -> None:
    (root / RESULTS).mkdir()
    (root / RESULTS / "scale.svg").write_text("new")
    for name, runs in RUNS.items():
        write_manual(root, f"{name} --now", SOURCES[name], runs, root)
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    assert PART.sub("", page) == PART.sub("", TEXT)
    assert PART.sub("", readme) == PART.sub("", (ROOT / README).read_text())
    changed = {name for name, text in parts_of(page).items() if text != parts_of(TEXT)[name]}
    assert changed == {"throughput", "latency", "costs", "model"}
    assert re.search(r"(?s)scripts/bench cluster --now.*in 3 runs", parts_of(page)["latency"])
    assert rows_of(page, "latency") == [
        {"load": "none", "receipt after p50 / p99, ms": "44 (40 to 90) / 55"}
    ]
    assert list(tables_of(parts_of(page)["model"])) == ["model: a token", "model and measurement"]
    shown = re.findall(r"\| (\d.*) \|", parts_of(readme)[""])
    assert shown == ["2,222 (2,000 to 2,300)", "3,333", "999", "44 ms"]
    assert {"2,222", "3,333", "118,000", "880,000"} <= set(words(root / PICTURE))
    assert (root / PICTURES / "hosts.svg").read_text() == "new"


@pytest.mark.processes
def test_a_failed_benchmark_is_named_and_keeps_its_figures_and_the_next_one_runs(
    root: Path,
) -> None:
    sources = {
        "cluster": SOURCES["cluster"]._replace(options="--shards 3"),
        "gas": SOURCES["gas"]._replace(
            options="--interpreted --gas 100000 --only SSTORE --slowest 1"
        ),
    }
    with pytest.raises(Rejected, match=r"`scripts/bench cluster --shards 3` keeps .* status 2$"):
        write_report(root, sources)
    page = (root / PAGE).read_text()
    assert {name for name, text in parts_of(page).items() if text != parts_of(TEXT)[name]} == {
        "gas"
    }
    assert [list(row) for row in rows_of(page, "gas")] == [["loop", "s", "ns/gas"]]


def test_a_missing_mark_is_noticed_before_anything_runs(root: Path) -> None:
    (root / PAGE).write_text(TEXT.replace("<!-- figures: lua -->", ""))
    with pytest.raises(InvalidInput, match="<!-- figures: lua -->"):
        write_report(root, {"cluster": SOURCES["cluster"]._replace(options="--shards 3")})


def test_rows_and_columns_can_be_left_out() -> None:
    table = Figures("t", ("a", "b", "c"), [("x", "1", "2"), ("y", "3", "4")])
    assert markdown(table, ("b", "x")) == "*t*\n\n| a | c |\n|---|--:|\n| y | 4 |\n"


def test_every_part_of_the_page_has_figures() -> None:
    assert [name for name in PART_NAMES if not rows_of(TEXT, name)] == []


def test_the_page_has_no_times_sizes_or_tables_of_its_own_but_what_others_have_published() -> None:
    assert MEASUREMENT.findall("137 µs, 0.9 s and 60 MB") == ["7 µs", "9 s", "0 MB"]
    prose = PART.sub("", TEXT)
    assert MEASUREMENT.findall(prose) == []
    assert (list(tables_of(prose)), prose.count("\n|---")) == (["published by others"], 1)


def test_the_readme_and_the_picture_show_the_figures_of_the_page(tmp_path: Path) -> None:
    assert parts_of((ROOT / README).read_text()) == {"": headlines(TEXT)}
    standings(["--plot", str(tmp_path / "new.svg")], standalone_mode=False)
    assert words(ROOT / PICTURE) == words(tmp_path / "new.svg"), "run scripts/bench standings"


def test_rates_stand_only_in_generated_parts() -> None:
    for sample in ("5,570 ERC-20 transfers a second", "600 tx/s", "9000 TPS", headlines(TEXT)):
        assert RATE.search(sample)
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
    found = {page: RATE.findall(PART.sub("", page.read_text())) for page in pages}
    assert {name: rates for name, rates in found.items() if rates} == {}
