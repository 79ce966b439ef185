"""The report changes only the figures of the benchmarks that have succeeded. No other text has such figures."""

import re
import runpy
import shutil
import subprocess
from pathlib import Path

import pytest
from benchmarks.aging.disk import BLOCKS, PROOF_NODES
from benchmarks.report.command import write_manual, write_report
from benchmarks.report.contents import SOURCES, command_of
from benchmarks.report.derived import (
    break_even_module,
    disk_table,
    headlines,
    noted_parts,
    summary_parts,
)
from benchmarks.report.manual import (
    BREAK_EVEN,
    CHART,
    HARDWARE,
    PAGE,
    PART,
    README,
    SUMMARY,
    markdown,
    parts_of,
    rows_of,
    tables_of,
)
from benchmarks.report.stamp import (
    code_of,
    commit_of,
    find_stamp_error,
    machine_of,
    require_committed,
    short_hash,
    stamped,
)
from benchmarks.results import Figures, describe_machine

from cluster import ROOT
from quarkparsec.errors import InvalidInput, Rejected
from tests.needs import HISTORY

TEXT = (ROOT / PAGE).read_text()
SUMMARY_TEXT = (ROOT / SUMMARY).read_text()
RELEASE = "0.10.0"
GROWTH = "load", "style", "slaves", "committed/s", "× one shard", "cores used", "slowdown"
RUNS = {
    "growth": [
        Figures(
            "real processes in slowed time",
            GROWTH,
            [
                ("coin", "wallets", "1", "1,000", "1.00", "1.5", "2"),
                ("coin-spread", "wallets", "4", "~2,222", "2.22", "5.5", "5"),
                ("coin-spread", "wallets", "16", "3,333", "3.33", "9.9", "16"),
            ],
        ),
        Figures(
            "beside anvil",
            ("load", "style", "one shard/s", "anvil/s"),
            [("coin", "wallets", "999", "888")],
        ),
        Figures("the check", ("time", "error"), [("true", ""), ("slowed", "-7%")]),
    ],
    "against-anvil": [
        Figures("rates", ("load", "QuarkParsec/s"), [("a read", "1,111")]),
        Figures("CPU", ("load", "QuarkParsec"), [("a read", "7")]),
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
    facts = {"date": describe_machine()["date"], "cpu": machine_of(parts_of(TEXT)["growth"])}
    monkeypatch.setattr("benchmarks.report.stamp.describe_machine", facts.copy)
    return facts


def git(root: Path, *words: str) -> str:
    who = "-c", "user.name=test", "-c", "user.email=test@example.org"
    return subprocess.check_output(
        [shutil.which("git"), *who, *words], cwd=root, text=True
    ).strip()


@pytest.fixture
def root(tmp_path: Path, monkeypatch) -> Path:
    """A repository with a copy of what the report writes. Its one commit is a release."""
    if shutil.which("git") is None:
        pytest.skip("needs git")
    for path in (PAGE, SUMMARY, README, HARDWARE, BREAK_EVEN, CHART):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / path, tmp_path / path)
    (tmp_path / "CHANGELOG.md").write_text(f"## {RELEASE} - 2000-01-01\n")
    git(tmp_path, "init", "--quiet")
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "--quiet", "--message", "Release")
    monkeypatch.setattr("benchmarks.report.stamp.ROOT", tmp_path)
    return tmp_path


def test_the_figures_of_the_benchmarks_are_replaced_and_all_else_stays(root: Path) -> None:
    for name, tables in RUNS.items():
        write_manual(root, f"{name} --now", SOURCES[name], tables)
    page, readme = (root / PAGE).read_text(), (root / README).read_text()
    assert PART.sub("", page) == PART.sub("", TEXT)
    assert PART.sub("", readme) == PART.sub("", (ROOT / README).read_text())
    changed = {name for name, text in parts_of(page).items() if text != parts_of(TEXT)[name]}
    assert changed == {"growth", "anvil", "check", "requests", "latency"}
    assert find_stamp_error(parts_of(page)["latency"], "cluster --now", RELEASE) is None
    assert rows_of(page, "latency") == [{"load": "none", "receipt after p50 / p99, ms": "44 / 55"}]
    assert list(tables_of(parts_of(page)["requests"])) == ["CPU"]
    label = "| transfers of a stablecoin, from wallets |"
    assert PART.sub("", (root / SUMMARY).read_text()) == PART.sub("", SUMMARY_TEXT)
    summary = parts_of((root / SUMMARY).read_text())["summary"]
    assert f"{label} 999 | 888 |\n" in summary
    assert (
        f"{label} 1,000 (1.5 cores) | ~2,222 (**2.2 ×**, 5.5 cores) | 3,333 (**3.3 ×**" in summary
    )
    assert "in slowed time | one shard | 4 slaves | 16 slaves |" in summary
    assert "commits 1.1 times as much from wallets as anvil" in readme
    assert f"{label} **2.2 ×** (5.5 cores) | **3.3 ×**" in readme
    assert "in slowed time | 4 slaves | 16 slaves |" in readme
    assert "2,222" not in readme, "its rates are those of an aged chain"
    for derived in parts_of(readme)[""], summary:
        assert "a receipt takes 44 ms." in derived
        assert machine_of(parts_of(page)["growth"]).partition(" cores")[0] in derived
    assert "differs by -7%" in summary
    assert parts_of(readme)[""].startswith(f"Release {RELEASE}, on ")


def test_the_page_names_its_machine_once_and_a_part_from_another_one_says_so(
    root: Path, machine: dict[str, str]
) -> None:
    def measure(name: str) -> dict[str, str]:
        write_manual(root, name, SOURCES[name], RUNS[name])
        return parts_of("".join((root / path).read_text() for path in (PAGE, SUMMARY, README)))

    assert re.sub("<!--.*-->", "", TEXT + SUMMARY_TEXT).count(machine["cpu"]) == 1
    old, machine["cpu"] = machine_of(parts_of(TEXT)["dapps"]), "Z80, 8 cores"
    parts = measure("cluster")
    assert parts["latency"].endswith("**Measured on another machine:** Z80, 8 cores.\n\n")
    summary_and_readme = "summary", ""
    for name in summary_and_readme:
        assert "44 ms (on another machine)." in parts[name]
    assert find_stamp_error(parts["latency"], "cluster", RELEASE) is None
    parts = measure("growth")
    assert "**The machine:** Z80, 8 cores." in parts["summary"]
    assert "another machine" not in parts["latency"] + parts["growth"]
    assert parts["dapps"].endswith(f"|\n\n**Measured on another machine:** {old}.\n\n")
    for name in summary_and_readme:
        assert "44 ms." in parts[name]
        assert "| one shard (on another machine) |" in parts[name]
        assert "| transfers of a stablecoin, from wallets | " in parts[name]
        assert "on one pair, from batches (on another machine) |" in parts[name]


@pytest.mark.parametrize(
    ("coin", "cores"),
    [
        ((1.2, 1.5, 3.0), 2),
        ((1.19, 1.5, 3.0), 4),
        ((1.3, 1.1, 3.0), 12),
        ((1.3, 1.5, 0.9), None),
    ],
)
def test_shards_pay_from_the_size_from_which_on_the_median_load_gains_a_fifth(
    root: Path, coin: tuple[float, ...], cores: int | None
) -> None:
    rows = [("1", "2 cores", "1.00")] * 9
    for own in (0.5, 0.5, 0.5), coin, (2, 4, 9):
        rows += [
            ("2", f"{size} cores", f"{gain:.2f}")
            for size, gain in zip((2, 4, 12), own, strict=True)
        ]
    table = Figures("real processes", ("slaves", "with", "× one shard"), rows)
    write_manual(root, "growth", SOURCES["cores"], [table])
    assert runpy.run_path(str(root / BREAK_EVEN))["BREAK_EVEN_CORES"] == cores
    words = f"Shards pay from {cores} cores on" if cores else "Shards don't pay"
    assert words in parts_of((root / SUMMARY).read_text())["break-even"]


def test_the_readme_shows_the_rate_after_a_million_transfers(root: Path) -> None:
    rows = [
        ("20,000 to 120,000", "900", "1.00", "30"),
        ("800,000 to 1,000,000", "777", "0.86", "1,720"),
        ("9,500,000 to 10,000,000", "450", "0.50", "1,010"),
    ]
    tables = [
        Figures(
            "stretches",
            ("transfers", "committed/s", "of the first rate", "disk, MB per million"),
            rows,
        ),
        Figures("requests", ("request", "old ÷ young"), [("a read", "1.10")]),
        Figures(
            "wallets", ("earlier transfers", "wallets", "committed/s"), [("9,000", "4", "55")]
        ),
        Figures("database", ("data", "MB per million"), [(BLOCKS, "1,011"), (PROOF_NODES, "1")]),
    ]
    write_manual(root, "aging", SOURCES["aging"], tables)
    readme, hardware = (root / README).read_text(), (root / HARDWARE).read_text()
    assert "from batches, after 1,000,000 of them | 777 |\n" in readme
    assert "from batches, after 10,000,000 of them | 450 |\n" in readme
    assert "from wallets, after 9,000 of them | 55 |\n" in readme
    summary = parts_of((root / SUMMARY).read_text())["summary"]
    assert "After 10,000,000 transfers at full speed, one shard [has 0.50 of" in summary
    assert f"| {BLOCKS} | 1,010 |" in hardware
    assert f"| {PROOF_NODES} | 710 |" in hardware


def test_a_stamp_names_the_code_that_has_run(root: Path) -> None:
    release = git(root, "rev-parse", "HEAD")[:8]
    (root / "CHANGELOG.md").write_text(f"## Unreleased\n## {RELEASE} - 2000-01-01\n")
    git(root, "commit", "--quiet", "--all", "--message", "Go on")
    for path in (PAGE, README, BREAK_EVEN):
        (root / path).write_text("new figures")
    require_committed(root)
    present, earlier = stamped("growth", "|\n"), stamped(f"growth --commit {release}", "|\n")
    assert (code_of(present), commit_of(present)) == (
        f"Unreleased code after {RELEASE}",
        git(root, "rev-parse", "HEAD")[:8],
    )
    assert (code_of(earlier), commit_of(earlier)) == (f"Release {RELEASE}", release)
    assert [find_stamp_error(part, "growth", RELEASE) for part in (present, earlier)] == [
        None,
        None,
    ]


def test_code_that_no_commit_of_the_history_has_gets_no_figures(root: Path) -> None:
    elsewhere = git(root, "commit-tree", "-m", "Elsewhere", "HEAD^{tree}")
    with pytest.raises(InvalidInput, match="isn't in the history"):
        short_hash(root, elsewhere)
    (root / "cluster" / "faster.py").touch()
    with pytest.raises(InvalidInput, match="commit the code first"):
        require_committed(root)
    assert (
        find_stamp_error(stamped("gas", "|\n"), "gas", RELEASE)
        == "it was measured with code that no commit has"
    )


@HISTORY.unless(shutil.which("git") and (ROOT / ".git").exists())
def test_every_table_names_a_commit_of_the_history() -> None:
    if git(ROOT, "rev-parse", "--is-shallow-repository") == "true":
        pytest.skip("needs the whole history")
    commits = {commit_of(part) for part in parts_of(TEXT).values()} - {None}
    assert commits
    assert {short_hash(ROOT, commit)[:8] for commit in commits} == commits


def test_the_chart_is_drawn_from_the_page_and_only_growth_takes_an_earlier_commit(
    root: Path, monkeypatch
) -> None:
    def run(command: str, _folder: Path) -> list[Figures]:
        commands.append(command)
        return RUNS[command.split()[0]]

    commands, commit = [], git(root, "rev-parse", "HEAD")[:8]
    monkeypatch.setattr("benchmarks.report.command.run", run)
    (root / CHART).unlink()
    write_report(root, {name: SOURCES[name] for name in ("growth", "cluster")}, commit)
    assert "transfers of a stablecoin, from wallets" in (root / CHART).read_text()
    assert [command.endswith(f"--commit {commit}") for command in commands] == [True, False]
    assert f"(pictures/{CHART.name})" in SUMMARY_TEXT


def test_a_benchmark_without_its_table_keeps_its_figures(root: Path) -> None:
    with pytest.raises(Rejected, match="no table for the part 'requests'"):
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


def test_figures_that_are_typed_in_corrected_or_old_are_found(root: Path) -> None:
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


def test_the_pages_on_speed_have_no_times_sizes_or_tables_of_their_own() -> None:
    assert MEASUREMENT.findall("137 µs, 0.9 s and 60 MB") == ["7 µs", "9 s", "0 MB"]
    prose = PART.sub("", TEXT + SUMMARY_TEXT + (ROOT / "docs/internals/benchmarks.md").read_text())
    assert MEASUREMENT.findall(prose) == []
    assert "\n|---" not in prose


def test_the_readme_and_the_page_on_hardware_show_the_figures_of_the_page() -> None:
    assert parts_of((ROOT / HARDWARE).read_text()) == {"": disk_table(TEXT)}
    assert parts_of((ROOT / README).read_text()) == {"": headlines(TEXT)}


def test_the_page_and_the_node_have_the_cores_that_follow_from_the_measurements() -> None:
    assert parts_of(TEXT) == noted_parts(TEXT)
    assert parts_of(SUMMARY_TEXT) == summary_parts(TEXT)
    assert (ROOT / BREAK_EVEN).read_text() == break_even_module(TEXT)


def test_rates_stand_only_in_generated_parts() -> None:
    for sample in ("5,570 ERC-20 transfers a second", "600 tx/s", "9000 TPS", headlines(TEXT)):
        assert RATE.search(sample)
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
    found = {page: RATE.findall(PART.sub("", page.read_text())) for page in pages}
    assert {name: rates for name, rates in found.items() if rates} == {}


def test_a_bar_in_a_cell_makes_no_further_column() -> None:
    text = markdown(Figures("t", ("loop", "s"), [("Lua: big |", "1.87")]))
    assert text.endswith("| Lua: big \\| | 1.87 |\n")
    assert tables_of(text) == {"t": [{"loop": "Lua: big |", "s": "1.87"}]}
