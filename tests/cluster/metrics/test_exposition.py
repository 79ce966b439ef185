"""Measurements become text that Prometheus accepts, whichever version has sent them."""

from cluster.metrics.catalogue import Metric
from cluster.metrics.exposition import expose
from cluster.metrics.measuring import Durations
from quarkparsec.wire.health import Measurement
from tests.cluster.metrics.queries import Scrape


def test_a_bucket_has_all_durations_up_to_its_bound() -> None:
    durations = Durations()
    for duration_s in (0.25, 0.5, 60):
        durations.add(duration_s)
    found = Scrape(expose([durations.measure(Metric.RPC_SECONDS, "gateway-0")]).decode())
    buckets = found.by("le", "rpc_seconds_bucket")
    assert [buckets[bound] for bound in ("0.1", "0.25", "0.5", "10.0", "+Inf")] == [0, 1, 2, 2, 3]
    assert (found.total("rpc_seconds_sum"), found.total("rpc_seconds_count")) == (60.75, 3)


def test_what_is_unknown_misshapen_or_repeated_is_left_out() -> None:
    measurements = [
        Measurement("OF_A_LATER_VERSION", (), 1),
        Metric.SHARD_UP.at(1, "too few labels"),
        Measurement(Metric.RPC_SECONDS.name, ("gateway-0",), 1, (1, 2)),
        Metric.BLOCK_NUMBER.at(1),
        Metric.BLOCK_NUMBER.at(2),
    ]
    (sample,) = Scrape(expose(measurements).decode()).samples
    assert (sample.name, sample.value) == ("quarkparsec_block_number", 2)
