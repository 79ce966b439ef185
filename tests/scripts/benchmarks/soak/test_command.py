"""A soak run commits all that it sends, across a split, and tells what grows from what is flat."""

import asyncio
import os
import shutil
import subprocess
import sys
from unittest.mock import Mock

import orjson
import pytest
from benchmarks.command import main
from benchmarks.results import Results
from benchmarks.soak.cost import CpuMeter
from benchmarks.soak.ledger import Ledger
from benchmarks.soak.samples import Sample, sample_for, show_cost, show_levels
from click.testing import CliRunner


def misses_of(memory_mib=lambda _: 300, files=lambda _: 40, committed=lambda at: 100 * at, **run):
    results = Results()
    samples = [
        Sample(
            at,
            committed(at),
            at / 10,
            at / 50,
            {},
            {"slave": memory_mib(at)},
            {"slave": files(at)},
        )
        for at in range(121)
    ]
    show_levels(results, "a run", samples, 100, **run)
    return results.misses


def test_a_process_that_has_just_ended_is_left_out_of_a_sample():
    with subprocess.Popen([sys.executable, "-c", ""]) as ended:
        pids, samples = {"master": os.getpid(), "slave": ended.pid}, []
    asyncio.run(sample_for(1, lambda: pids, CpuMeter(), Ledger(), samples))
    assert [list(sample.memory_mib) for sample in samples] == [["master"]] * 2


def test_caches_that_fill_twice_and_a_peak_are_flat():
    assert misses_of(lambda at: 10 * min(at, 20) + 10 * min(max(at - 60, 0), 20)) == []
    assert misses_of(files=lambda at: 400 if at == 118 else 40) == []


def test_what_keeps_growing_or_falling_is_named():
    assert misses_of(lambda at: 300 + at / 2) == ["not flat: slave: memory, MiB"]
    assert misses_of(files=lambda at: 40 + at // 4) == ["not flat: slave: open files"]
    assert misses_of(committed=lambda at: 100 * at - 10 * max(at - 90, 0)) == [
        "not flat: committed/s"
    ]


def test_the_rate_must_be_that_of_the_load_whatever_earlier_quarters_had():
    assert misses_of(committed=lambda at: 100 * at - 1_000 * (20 < at < 40)) == []
    assert misses_of(committed=lambda at: 90 * at) == ["not flat: committed/s"]


def test_an_early_peak_excuses_a_later_rise_only_after_faults():
    def memory_mib(at):
        return 400 if at <= 30 else 200 + at

    assert misses_of(memory_mib) == ["not flat: slave: memory, MiB"]
    assert misses_of(memory_mib, had_faults=True) == []


@pytest.mark.parametrize(("clients_growth", "misses"), [(0, 1), (1, 0)])
def test_a_rising_cost_is_a_miss_unless_the_clients_slow_down_alike(clients_growth, misses):
    results = Results()
    samples = [
        Sample(at, 100 * at, at + at**2 / 100, (at + clients_growth * at**2 / 100) / 5, {}, {}, {})
        for at in range(121)
    ]
    show_cost(results, samples)
    assert ["keeps rising" in miss for miss in results.misses] == [True] * misses
    assert [row[1] for row in results.tables[0].rows[::7]] == ["11,500", "32,500"]


def test_a_run_that_ends_early_keeps_its_samples_with_one_level_for_each_kind():
    pids, samples = dict.fromkeys(("master (a)", "master (b)"), os.getpid()), []
    processes = Mock(side_effect=[pids, InterruptedError])
    with pytest.raises(InterruptedError):
        asyncio.run(sample_for(8, processes, CpuMeter(), Ledger(), samples))
    assert [(each.pids, [*each.memory_mib]) for each in samples] == [(pids, ["master"])]


@pytest.mark.processes
@pytest.mark.skipif(shutil.which("npm") is None, reason="Uniswap's contracts come from npm")
def test_all_is_committed_and_read_across_a_split(tmp_path):
    options = "--seconds 8 --rate 20 --users 100 --shards 2"
    # In so short a run, nothing needs to be flat.
    done = CliRunner().invoke(
        main, f"soak {options} --json '{tmp_path}/saved.json'", catch_exceptions=False
    )
    saved = orjson.loads((tmp_path / "saved.json").read_bytes())
    assert saved["sound"], done.output
    run = saved["soak"]
    assert 0 < run["sent"] == run["committed"] <= 160
    assert (run["shards"], run["reads"] > 5 * run["sent"]) == (4, True)
    last = run["samples"][-1]
    assert {"master-0", "slave-0", "slave-1's largest sandbox"} <= last["memory_mib"].keys()
    assert min(last["cpu_s"], last["clients_cpu_s"]) > 0
    assert min(last["open_files"].values()) > 0
