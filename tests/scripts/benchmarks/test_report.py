"""The report changes only the figures of the manual, and only if all went well. No other page has such figures."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from benchmarks.anvil import COST_HEADINGS
from benchmarks.manual import PAGE, PART, PICTURES, README, markdown, parts_of, rows_of, tables_of
from benchmarks.report import (
    COMMANDS,
    MODEL_PICTURE,
    PARTS,
    Run,
    headlines,
    write_manual,
    write_report,
)
from benchmarks.results import Figures
from benchmarks.standings import PICTURE, standings
from benchmarks.workloads.applications import APPLICATIONS

from cluster import ROOT
from quarkparsec.errors import InvalidInput, Rejected

TEXT = (ROOT / PAGE).read_text()
WRITES = [
    ("transfer", "1", "1,111"),
    ("transfer", "100", "2,222"),
    ("ERC-20 transfer", "100", "3,333"),
]
TABLES = {
    "against-anvil": [
        Figures("alone", ("load", "in a request", "QuarkParsec/s"), WRITES),
        Figures(
            "applications",
            COST_HEADINGS,
            [(each.title, "7", "8", "9") for each in APPLICATIONS.values()],
        ),
    ],
    "cluster": [
        Figures(
            "waits",
            ("load", "committed/s", "receipt after p50 / p99, ms"),
            [("none", "9", "44 / 55")],
        )
    ],
    "scale": [
        Figures("measured: an epoch", ("", "CPU µs"), [("the master", "666")]),
        Figures("model: a token", ("hosts", "transfers/s"), [("1", "7,700"), ("128", "880,000")]),
    ],
}
RATE = re.compile(
    r"(?<![\w-])\d[\d,.]*\+? (?:[\w-]+ )?(?:transfers|transactions|payments|swaps|reads|tx)"
    r"(?: a second| per second|/s)"
    r"|\d ?(?:TPS|tps|committed/s)|(?:a|per) second[^|\n]*\| *\d[\d,]* *\|"
)
"""A rate in a sentence or in a table. Limits, such as those on requests, are no measurements."""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A copy of what the report writes."""
    shutil.copytree(ROOT / PICTURES, tmp_path / PICTURES)
    for page in (PAGE, README):
        shutil.copyfile(ROOT / page, tmp_path / page)
    return tmp_path


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*.*")}


def words(picture: Path) -> list[str]:
    return re.findall(r">([^<]+)</text>", picture.read_text())


def test_the_figures_are_replaced_and_the_prose_stays(root: Path) -> None:
    (root / MODEL_PICTURE).parent.mkdir()
    (root / MODEL_PICTURE).write_text("new")
    write_manual(
        root, {name: Run(f"{name} --now", TABLES.get(name, [])) for name in COMMANDS}, root
    )
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    assert PART.sub("", page) == PART.sub("", TEXT)
    assert PART.sub("", readme) == PART.sub("", (ROOT / README).read_text())
    assert "scripts/bench cluster --now" in parts_of(page)["latency"]
    assert rows_of(page, "latency") == [{"load": "none", "receipt after p50 / p99, ms": "44 / 55"}]
    assert len(tables_of(parts_of(page)["throughput"])["applications"]) == 6
    assert list(tables_of(parts_of(page)["model"])) == ["model: a token"]
    assert re.findall(r"\| (\d.*) \|", parts_of(readme)[""]) == ["2,222", "3,333", "44 ms"]
    assert {"2,222", "3,333", "118,000", "880,000"} <= set(words(root / PICTURE))
    assert (root / PICTURES / "hosts.svg").read_text() == "new"


@pytest.mark.processes
def test_a_failed_benchmark_is_named_and_nothing_is_written(root: Path) -> None:
    before = contents(root)
    commands = {
        "store": "store --accounts 9 --block-size 2 --blocks 1 --rounds 1",
        "cluster": "cluster --shards 3",
    }
    with pytest.raises(Rejected, match="`scripts/bench cluster --shards 3` failed with status 2"):
        write_report(root, commands)
    assert contents(root) == before


def test_a_missing_mark_is_noticed_before_anything_runs(root: Path) -> None:
    (root / PAGE).write_text(TEXT.replace("<!-- figures: lua -->", ""))
    with pytest.raises(InvalidInput, match="<!-- figures: lua -->"):
        write_report(root, {"cluster": "cluster --shards 3"})


def test_rows_and_columns_can_be_left_out() -> None:
    table = Figures("t", ("a", "b", "c"), [("x", "1", "2"), ("y", "3", "4")])
    assert markdown(table, ("b", "x")) == "*t*\n\n| a | c |\n|---|--:|\n| y | 4 |\n"


def test_every_part_of_the_page_has_figures() -> None:
    assert [name for name in PARTS if not rows_of(TEXT, name)] == []


def test_the_readme_and_the_picture_show_the_figures_of_the_page(tmp_path: Path) -> None:
    assert parts_of((ROOT / README).read_text()) == {"": headlines(TEXT)}
    standings(["--plot", str(tmp_path / "new.svg")], standalone_mode=False)
    assert words(ROOT / PICTURE) == words(tmp_path / "new.svg"), "run scripts/bench standings"


def test_rates_stand_only_in_generated_parts() -> None:
    for sample in ("5,570 ERC-20 transfers a second", "600 tx/s", "9000 TPS", headlines(TEXT)):
        assert RATE.search(sample)
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/*.md")]
    found = {page.name: RATE.findall(PART.sub("", page.read_text())) for page in pages}
    assert {name: rates for name, rates in found.items() if rates} == {}
