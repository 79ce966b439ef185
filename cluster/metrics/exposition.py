"""Measurements in Prometheus's text format.

Prometheus refuses a whole scrape for one malformed line. So whatever doesn't fit the catalogue is left out.
"""

from collections.abc import Iterable, Iterator
from itertools import accumulate
from typing import Final

from prometheus_client import core, generate_latest
from prometheus_client.registry import Collector

from cluster.metrics.catalogue import BUCKETS_S, Metric
from quarkparsec.wire.health import Measurement

_BOUNDS: Final = (*map(str, BUCKETS_S), "+Inf")


def expose(measurements: Iterable[Measurement]) -> bytes:
    """Encode `measurements` as the response to a scrape. If a series was measured twice, the later value counts."""
    return generate_latest(_Families(measurements))


class _Families(Collector):
    def __init__(self, measurements: Iterable[Measurement]) -> None:
        self._series: Final[dict[str, dict[tuple[str, ...], Measurement]]] = {}
        for measurement in measurements:
            self._series.setdefault(measurement.metric, {})[measurement.labels] = measurement

    def collect(self) -> Iterator[core.Metric]:
        for metric in Metric:
            series = self._series.get(metric.name, {}).values()
            yield _family(metric, [sample for sample in series if _fits(metric, sample)])


def _fits(metric: Metric, measurement: Measurement) -> bool:
    buckets = len(_BOUNDS) if metric.kind == "histogram" else 0
    return len(measurement.labels) == len(metric.labels) and len(measurement.buckets) == buckets


def _family(metric: Metric, series: list[Measurement]) -> core.Metric:
    name, meaning, labels = metric.full_name, metric.meaning, metric.labels
    if metric.kind == "histogram":
        histogram = core.HistogramMetricFamily(name, meaning, labels=labels)
        for sample in series:
            buckets = list(zip(_BOUNDS, accumulate(sample.buckets), strict=True))
            histogram.add_metric(sample.labels, buckets, sample.value)
        return histogram
    kind = core.CounterMetricFamily if metric.kind == "counter" else core.GaugeMetricFamily
    family = kind(name, meaning, labels=labels)
    for sample in series:
        family.add_metric(sample.labels, sample.value)
    return family
