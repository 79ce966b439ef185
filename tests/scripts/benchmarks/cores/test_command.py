"""The benchmark of throughput by cores."""

import os

import pytest
from benchmarks.cores import command, measuring
from benchmarks.cores.command import core_counts, show_shares
from benchmarks.cores.measuring import Round
from benchmarks.results import Results

from tests.scripts.benchmarks.small_run import results_of


@pytest.mark.parametrize(
    ("cores", "counts"), [(1, [1]), (2, [1, 2]), (8, [1, 2, 4, 8]), (12, [1, 2, 4, 8, 12])]
)
def test_the_cores_double_up_to_all_of_them(cores, counts):
    assert core_counts(cores) == counts


def test_a_process_with_more_than_a_fifth_of_the_work_is_a_miss():
    results = Results()
    show_shares(results, [Round(100, 1.0, {"a": 21.0, "b": 19.0, **dict.fromkeys("cde", 20.0)})])
    assert results.misses == ["a has done 21.0% of the work, which is more than 20%"]


@pytest.mark.processes
def test_bench_cores_measures_real_clusters_with_several_generators_and_draws_them(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(command, "DIVIDED_SLAVES", 2)
    monkeypatch.setattr(command, "DIVIDED_GATEWAYS", 2)
    monkeypatch.setattr(command, "SHARE_MAX", 1)  # tests don't judge time
    monkeypatch.setattr(measuring, "SHARDS_PER_GENERATOR", 1)
    picture, affinity = tmp_path / "cores.svg", os.sched_getaffinity(0)
    saved = results_of(
        f"cores --most 1 --rounds 1 --transactions 400 --plot '{picture}'", tmp_path
    )
    (row,) = saved["cores"]
    assert (len(row["layout"]["cores"]), row["rounds"][0]["committed"]) == (1, 400)
    assert list(saved["shares"]) == ["gateway-0", "gateway-0-1", "master-0", "slave-0", "slave-1"]
    assert sum(saved["shares"].values()) == pytest.approx(1)
    assert "Payments per second" in picture.read_text()
    assert os.sched_getaffinity(0) == affinity
