"""The loads between shards on a real cluster, and their tables and charts."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest
from benchmarks.cross_shard import PARTS, plot, show
from benchmarks.results import Results

from tests.scripts.benchmarks.small_run import one_cluster, report, results_of


@pytest.mark.processes
def test_every_load_commits_all_its_transactions(tmp_path: Path) -> None:
    options = f"--transactions 60 --senders 12 --probes 4 --plots '{tmp_path}/new/charts'"
    with one_cluster("benchmarks.cross_shard"):
        saved = results_of(f"cross-shard {options}", tmp_path)
    assert [len(saved[name]) for name in PARTS] == [4, 4, 3]
    for each in (each for name in PARTS for each in saved[name]):
        assert (each["committed"], each["failed"], each["flawless"]) == (60, 0, True)
    charts = sorted(path.name for path in tmp_path.glob("new/charts/*"))
    assert charts == ["conflicts.png", "shares.png"]


@pytest.mark.parametrize(("first", "ratios"), [(1_000, ["1.00", "0.25"]), (0, ["", ""])])
def test_each_load_is_compared_with_the_first_if_that_has_a_rate(
    first: int, ratios: list[str]
) -> None:
    results = Results()
    show(results, PARTS["shares"], {"0 %": [report(first, 1.0)], "10 %": [report(1_000, 4.0)]})
    assert results.tables[0].rows == [
        ["0 %", f"{first:,}", ratios[0], "50 / 70", "1,234"],
        ["10 %", "250", ratios[1], "50 / 70", "1,234"],
    ]


def test_loads_are_compared_within_whole_rounds() -> None:
    seconds = {"0 %": (1, 2, 50), "10 %": (2, 4)}
    measured = {label: [report(1_000, each) for each in own] for label, own in seconds.items()}
    show(results := Results(), PARTS["shares"], measured)
    assert [row[1:3] for row in results.tables[0].rows] == [
        ["750 (500 to 1,000)", "1.00"],
        ["375 (250 to 500)", "0.50"],
    ]


def test_a_chart_depends_only_on_the_results_and_needs_no_probes(tmp_path: Path) -> None:
    path, pictures = tmp_path / "chart.png", []
    for seconds in (2.0, 9.0, 2.0):
        unprobed = replace(report(1_000, seconds), loaded=None)
        plot(PARTS["conflicts"], {"0 %": report(1_000, 1.0), "10 %": unprobed}, path)
        pictures.append(path.read_bytes())
    assert pictures[0].startswith(b"\x89PNG")
    assert pictures[0] == pictures[2] != pictures[1]
