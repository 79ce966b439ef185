"""The report changes only the figures of the benchmarks that have succeeded. No other text has such figures."""

from __future__ import annotations

import re
import runpy
import shutil
import subprocess
from pathlib import Path

import pytest
from benchmarks.report.command import write_manual, write_report
from benchmarks.report.contents import SOURCES, command_of
from benchmarks.report.derived import break_even_module, cores_part, derived_parts, headlines
from benchmarks.report.manual import (
    BREAK_EVEN,
    PAGE,
    PART,
    PICTURES,
    README,
    markdown,
    parts_of,
    rows_of,
    tables_of,
)
from benchmarks.report.stamp import commit_in, find_stamp_error, machine_of, stamped
from benchmarks.results import Figures, describe_machine

from cluster import ROOT
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.versions import RELEASE

TEXT = (ROOT / PAGE).read_text()
RATES = [("payments", "60", "2,222", "3,333", "4,444"), ("swaps", "58", "999", "888", "777")]
RUNS = {
    "sustained": [
        Figures("rates", ("load", "seconds", "committed/s", "one shard/s", "anvil/s"), RATES)
    ],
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
    r"|per second.*\n\|---.*\n\|[^|\n]*\| *\d"
)
"""A rate in a sentence or in a table. Limits, such as those on requests, are no measurements."""


@pytest.fixture(autouse=True)
def machine(monkeypatch) -> dict[str, str]:
    """Measurements are stamped with the page's main machine, until a test changes this."""
    facts = {"date": describe_machine()["date"], "cpu": machine_of(parts_of(TEXT)["sustained"])}
    monkeypatch.setattr("benchmarks.report.stamp.describe_machine", facts.copy)
    return facts


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A copy of what the report writes."""
    for path in (PAGE, README, BREAK_EVEN):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / path, tmp_path / path)
    return tmp_path


def model(title: str, **loads: tuple[int, ...]) -> Figures:
    """A table of the model, from each load's rates on 1, 2, 4 and 16 slaves."""
    rows = [
        (load, str(slaves), f"{rate:,}")
        for load, rates in loads.items()
        for slaves, rate in zip((1, 2, 4, 16), rates, strict=True)
    ]
    return Figures(title, ("load", "slaves", "committed/s"), rows)


def test_the_figures_of_the_benchmarks_are_replaced_and_all_else_stays(root: Path) -> None:
    for name, tables in RUNS.items():
        write_manual(root, f"{name} --now", SOURCES[name], tables)
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    assert PART.sub("", page) == PART.sub("", TEXT)
    assert PART.sub("", readme) == PART.sub("", (ROOT / README).read_text())
    changed = {name for name, text in parts_of(page).items() if text != parts_of(TEXT)[name]}
    assert changed == {"summary", "sustained", "throughput", "latency"}
    assert find_stamp_error(parts_of(page)["latency"], "cluster --now", RELEASE) is None
    assert rows_of(page, "latency") == [{"load": "none", "receipt after p50 / p99, ms": "44 / 55"}]
    assert list(tables_of(parts_of(page)["throughput"])) == ["rates", "CPU"]
    rates = "| 4 shards | 1 shard | anvil |\n|---|--:|--:|--:|\n"
    rates += "| payments | 2,222 | 3,333 | 4,444 |\n| swaps | 999 | 888 | 777 |\n\n"
    for derived in parts_of(readme)[""], parts_of(page)["summary"]:
        assert rates in derived
        assert "a receipt takes 44 ms." in derived
        assert machine_of(parts_of(page)["sustained"]).partition(" cores")[0] in derived


def test_the_page_names_its_machine_once_and_a_part_from_another_one_says_so(
    root: Path, machine: dict[str, str]
) -> None:
    def measure(name: str) -> dict[str, str]:
        write_manual(root, name, SOURCES[name], RUNS[name])
        return parts_of((root / PAGE).read_text())

    assert re.sub("<!--.*-->", "", TEXT).count(machine["cpu"]) == 1
    old, machine["cpu"] = machine["cpu"], "Z80, 8 cores"
    parts = measure("cluster")
    assert parts["latency"].endswith("**Measured on another machine:** Z80, 8 cores.\n\n")
    assert "44 ms (on another machine)." in parts["summary"]
    assert find_stamp_error(parts["latency"], "cluster", RELEASE) is None
    parts = measure("sustained")
    assert "**The machine:** Z80, 8 cores." in parts["summary"]
    assert "another machine" not in parts["latency"] + parts["sustained"]
    assert parts["gas"].endswith(f"|\n\n**Measured on another machine:** {old}.\n\n")


def test_the_summary_and_the_readme_call_the_model_unconfirmed_and_show_its_check(
    root: Path,
) -> None:
    headings = "load", "slaves", "multiple of", "model", "real"
    rows = [("coin", "2", "the rate", "1.90", "1.10"), ("coin", "2", "the time", "7.77", "8.88")]
    tables = [model("a model", coin=(10, 19, 30, 90)), Figures("errors", headings, rows)]
    write_manual(root, "scale", SOURCES["scale"], tables)
    page, readme = (parts_of((root / path).read_text()) for path in (PAGE, README))
    for derived in page["summary"], readme[""]:
        assert "| coin | 1.9 × | 3.0 × | 9.0 × |" in derived
        assert re.search(
            r"unconfirmed: 2 real slaves.* 1.10 × where it predicts 1.90 ×, for \w", derived
        )


@pytest.mark.parametrize(
    ("coin", "cores"),
    [
        ((1_000, 1_200, 1_500, 3_000), 3),
        ((1_000, 1_190, 1_500, 3_000), 6),
        ((1_000, 1_300, 1_100, 3_000), 24),
        ((1_000, 1_300, 1_500, 900), None),
    ],
)
def test_shards_pay_from_the_size_from_which_on_the_median_dapp_gains_a_fifth(
    root: Path, coin: tuple[int, ...], cores: int | None
) -> None:
    linear = (10, 20, 40, 160)
    dapps = model("a model", mint=(500, 400, 400, 400), coin=coin, ether=linear)
    best = model("best cases", token=linear, pairs=linear)
    write_manual(root, "scale", SOURCES["scale"], [dapps, best])
    assert runpy.run_path(str(root / BREAK_EVEN))["BREAK_EVEN_CORES"] == cores
    page, readme = (parts_of((root / each).read_text()) for each in (PAGE, README))
    words = f"shards pay from {cores} cores on" if cores else "shards don't pay"
    assert words in page["cores"]
    assert "| coin | " + " | ".join(f"{rate / 1_000:.1f} ×" for rate in coin[1:]) in readme[""]
    assert "| token |" not in readme[""]
    assert f"| 4 | 6 | {coin[2] / 1_000:.2f} |" in page["cores"]


@pytest.mark.skipif(shutil.which("git") is None, reason="needs git")
def test_a_stamp_names_the_commit_and_says_if_the_code_differs_from_it(
    root: Path, monkeypatch
) -> None:
    def git(*words: str) -> str:
        who = "-c", "user.name=test", "-c", "user.email=test@example.org"
        return subprocess.check_output([shutil.which("git"), *who, *words], cwd=root, text=True)

    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(root.parent))
    monkeypatch.setattr("benchmarks.report.stamp.ROOT", root)
    assert commit_in(root) == ""
    git("init", "--quiet")
    git("add", ".")
    git("commit", "--quiet", "--message", "Begin")
    commit = git("rev-parse", "HEAD")[:8]
    for path in (PAGE, README, BREAK_EVEN):
        (root / path).write_text("new figures")
    assert f", commit {commit}.\n" in stamped("gas", "")
    (root / "cluster" / "faster.py").touch()
    assert commit_in(root) == f", commit {commit} with changes"


def test_a_benchmarks_picture_goes_into_the_manual(root: Path, monkeypatch) -> None:
    def run(command: str, folder: Path) -> list[Figures]:
        (folder / command.split()[-1]).write_text("<svg/>")
        return [model("a model", payments=(1, 2, 3, 4))]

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
    released = re.findall(r"^## ([\d.]+) ", changelog, re.MULTILINE)[0]
    parts = parts_of(TEXT)
    faults = {
        name: fault
        for name, source in SOURCES.items()
        for part in source.parts
        if (fault := find_stamp_error(parts[part], command_of(name, source), released))
    }
    assert faults == {}, f"run `scripts/bench report {' '.join(faults)}` on an idle machine"


def test_figures_that_are_typed_in_corrected_or_old_are_found(monkeypatch) -> None:
    monkeypatch.setattr("benchmarks.report.stamp.RELEASE", "0.10.0")
    part = stamped("gas", "| loop | 0.77 |\n")
    assert [find_stamp_error(part, "gas", each) for each in ("0.9.0", "0.10.0", "0.11.0")] == [
        None,
        None,
        "it was measured on release 0.10.0",
    ]
    assert (
        find_stamp_error(part, "gas --rounds 3", "0.9.0") == "it was measured with another command"
    )
    assert (
        find_stamp_error(part.partition("\n")[2], "gas", "0.9.0") == "it lacks the report's stamp"
    )
    for changed in (
        part.replace("0.77", "0.7"),
        part.replace("0.10.0", "0.11.0"),
        part + "| a |",
        part.replace(" cores", "0 cores"),
    ):
        assert (
            find_stamp_error(changed, "gas", "0.9.0") == "it was changed after the report wrote it"
        )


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


def test_the_page_and_the_node_have_the_cores_that_follow_from_the_model() -> None:
    assert parts_of(TEXT)["cores"] == cores_part(TEXT)
    assert parts_of(TEXT) == derived_parts(TEXT)
    assert (ROOT / BREAK_EVEN).read_text() == break_even_module(TEXT)


def test_rates_stand_only_in_generated_parts() -> None:
    for sample in ("5,570 ERC-20 transfers a second", "600 tx/s", "9000 TPS", headlines(TEXT)):
        assert RATE.search(sample)
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
    found = {page: RATE.findall(PART.sub("", page.read_text())) for page in pages}
    assert {name: rates for name, rates in found.items() if rates} == {}
