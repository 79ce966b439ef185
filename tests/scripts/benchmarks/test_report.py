"""The report changes only the figures of the benchmarks that have succeeded. No other text has such figures."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from benchmarks.report.command import headlines, write_manual, write_report
from benchmarks.report.contents import SOURCES, command_of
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
from benchmarks.report.stamp import fault_of, stamped
from benchmarks.results import Figures

from cluster import ROOT
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.versions import RELEASE

TEXT = (ROOT / PAGE).read_text()
RATES = [("payments", "60", "2,222"), ("swaps", "58", "999")]
RUNS = {
    "sustained": [Figures("rates", ("load", "seconds", "committed/s"), RATES)],
    "against-anvil": [
        Figures("rates", ("load", "QuarkParsec/s"), [("payment", "1,111")]),
        Figures("CPU", ("load", "QuarkParsec"), [("payment", "7")]),
        Figures("bursts", ("load", "seconds"), [("payment", "1")]),
    ],
    "cluster": [
        Figures(
            "waits",
            ("load", "committed/s", "receipt after p50 / p99, ms"),
            [("none", "9", "44 / 55")],
        )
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
    (tmp_path / PAGE).parent.mkdir()
    for page in (PAGE, README):
        shutil.copyfile(ROOT / page, tmp_path / page)
    return tmp_path


def test_the_figures_of_the_benchmarks_are_replaced_and_all_else_stays(root: Path) -> None:
    for name, tables in RUNS.items():
        write_manual(root, f"{name} --now", SOURCES[name], tables)
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    assert PART.sub("", page) == PART.sub("", TEXT)
    assert PART.sub("", readme) == PART.sub("", (ROOT / README).read_text())
    changed = {name for name, text in parts_of(page).items() if text != parts_of(TEXT)[name]}
    assert changed == {"sustained", "throughput", "latency"}
    assert fault_of(parts_of(page)["latency"], "cluster --now", RELEASE) is None
    assert rows_of(page, "latency") == [{"load": "none", "receipt after p50 / p99, ms": "44 / 55"}]
    assert list(tables_of(parts_of(page)["throughput"])) == ["rates", "CPU"]
    assert parts_of(readme)[""].splitlines()[2:] == [
        "| payments, per second for 60 s | 2,222 |",
        "| swaps, per second for 58 s | 999 |",
        "| time to a receipt on an idle cluster | 44 ms |",
    ]


def test_a_benchmarks_picture_goes_into_the_manual(root: Path, monkeypatch) -> None:
    def run(command: str, folder: Path) -> list[Figures]:
        (folder / command.split()[-1]).write_text("<svg/>")
        return [Figures("a model", ("load", "slaves"), [("payments", "4")])]

    monkeypatch.setattr("benchmarks.report.command.run", run)
    (root / PICTURES).mkdir()
    write_report(root, {"scale": SOURCES["scale"]})
    assert (root / PICTURES / "scale.svg").read_text() == "<svg/>"
    assert "(pictures/scale.svg)" in TEXT


def test_a_benchmark_without_its_table_keeps_its_figures(root: Path) -> None:
    with pytest.raises(Rejected, match="no table for the part 'throughput'"):
        write_manual(root, "against-anvil", SOURCES["against-anvil"], RUNS["cluster"])
    assert (root / PAGE).read_text() == TEXT


def test_the_report_has_written_every_set_of_figures_since_the_last_release() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text()
    released = re.findall(r"^## ([\d.]+) \(commit ", changelog, re.MULTILINE)[0]
    parts = parts_of(TEXT)
    faults = {
        name: fault
        for name, source in SOURCES.items()
        for part in source.parts
        if (fault := fault_of(parts[part], command_of(name, source), released))
    }
    assert faults == {}, f"run `scripts/bench report {' '.join(faults)}` on an idle machine"


def test_figures_that_are_typed_in_corrected_or_old_are_found(monkeypatch) -> None:
    monkeypatch.setattr("benchmarks.report.stamp.RELEASE", "0.10.0")
    part = stamped("gas", "| loop | 0.77 |\n")
    assert [fault_of(part, "gas", each) for each in ("0.9.0", "0.10.0", "0.11.0")] == [
        None,
        None,
        "it is of release 0.10.0",
    ]
    assert fault_of(part, "gas --rounds 3", "0.9.0") == "it is of another command"
    assert fault_of(part.partition("\n")[2], "gas", "0.9.0") == "it lacks the report's stamp"
    for changed in (part.replace("0.77", "0.7"), part.replace("0.10.0", "0.11.0"), part + "| a |"):
        assert fault_of(changed, "gas", "0.9.0") == "it was changed after the report wrote it"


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
    assert [list(row) for row in rows_of(page, "gas")] == [["loop", "s"]]


def test_a_missing_mark_is_noticed_before_anything_runs(root: Path) -> None:
    (root / PAGE).write_text(TEXT.replace("<!-- figures: gas -->", ""))
    with pytest.raises(InvalidInput, match="<!-- figures: gas -->"):
        write_report(root, {"cluster": SOURCES["cluster"]._replace(options="--shards 3")})


def test_rows_and_columns_can_be_left_out() -> None:
    table = Figures("t", ("a", "b", "c"), [("x", "1", "2"), ("y", "3", "4")])
    assert markdown(table, ("b", "x")) == "*t*\n\n| a | c |\n|---|--:|\n| y | 4 |\n"


def test_the_page_has_no_times_sizes_or_tables_of_its_own() -> None:
    assert MEASUREMENT.findall("137 µs, 0.9 s and 60 MB") == ["7 µs", "9 s", "0 MB"]
    prose = PART.sub("", TEXT)
    assert MEASUREMENT.findall(prose) == []
    assert "\n|---" not in prose


def test_the_readme_shows_the_figures_of_the_page() -> None:
    assert parts_of((ROOT / README).read_text()) == {"": headlines(TEXT)}


def test_rates_stand_only_in_generated_parts() -> None:
    for sample in ("5,570 ERC-20 transfers a second", "600 tx/s", "9000 TPS", headlines(TEXT)):
        assert RATE.search(sample)
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
    found = {page: RATE.findall(PART.sub("", page.read_text())) for page in pages}
    assert {name: rates for name, rates in found.items() if rates} == {}
