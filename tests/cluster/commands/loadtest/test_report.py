"""Percentiles use the nearest rank."""

from cluster.commands.loadtest.report import Latency, measure_latency


def test_percentiles_are_measured_values() -> None:
    assert measure_latency([float(value) for value in range(100, 0, -1)]) == Latency(
        100, 50.0, 99.0, 100.0
    )


def test_one_sample_is_every_percentile() -> None:
    assert measure_latency([7.0]) == Latency(1, 7.0, 7.0, 7.0)


def test_without_samples_there_are_no_percentiles() -> None:
    assert measure_latency([]) is None
