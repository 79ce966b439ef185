"""A host's wall clock is changed while clusters run. Blocks continue at their pace, and none is lost."""

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path

import pytest
import requests

from tests.patience import wait_for
from tests.system.processes.failover import replace_leader
from tests.system.processes.operator import Operator
from tests.system.processes.payers import Payers
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import rich

LIBRARY = next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"), None)
HOUR_S = 3_600
YEAR_S = 365 * 24 * HOUR_S

pytestmark = pytest.mark.skipif(
    LIBRARY is None, reason="Debian's package faketime is not installed"
)


@contextmanager
def cluster_with(clock: Path, *flags: str) -> Iterator[RunningCluster]:
    """A cluster to whose wall clock the content of a file is added."""
    set_clock(clock, 0)
    with ExitStack() as stack:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("LD_PRELOAD", str(LIBRARY))
            environment.setenv("FAKETIME_TIMESTAMP_FILE", str(clock))
            environment.setenv("FAKETIME_CACHE_DURATION", "1")
            environment.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            environment.setenv("FAKETIME_FORCE_MONOTONIC_FIX", "0")  # else waits last for seconds
            running = stack.enter_context(RunningCluster(clock.with_name("data"), *flags))
        yield running


def set_clock(clock: Path, offset_s: int) -> None:
    clock.with_suffix(".next").write_text(f"{offset_s:+}")
    clock.with_suffix(".next").replace(clock)


def test_changing_the_clock_delays_no_transaction_and_moves_no_timestamp(tmp_path: Path) -> None:
    clock = tmp_path / "clock"
    with cluster_with(clock, "--replicas", "3", "--shards", "2") as cluster:
        with Payers(cluster, rich()) as payers:
            for offset_s, words in ((-HOUR_S, "60 minutes behind"), (YEAR_S, "365 days ahead")):
                set_clock(clock, offset_s)
                wait_for(lambda words=words: words in _warning(cluster), "no warning")
                _wait_for_a_later_time(cluster)
            health = requests.get(f"{cluster.url}/health", timeout=60)
            assert "warning: the master's clock is 365 days ahead" in health.text
            metrics = wait_for(
                lambda: _metrics_with_the_masters(cluster), "the master is left out"
            )
            assert "quarkparsec_clock_warning 1" in metrics
            ahead_s = float(metrics.split("\nquarkparsec_clock_ahead_seconds ")[1].split()[0])
            assert abs(ahead_s - YEAR_S) < HOUR_S
            set_clock(clock, 0)
            wait_for(lambda: not _warning(cluster), "the warning stays")
            last = int(cluster.rpc("eth_blockNumber"), 16)
            stamps = [_timestamp(cluster, hex(each)) for each in range(max(0, last - 200), last)]
        payers.check()
        set_clock(clock, -HOUR_S)
        wait_for(lambda: _warning(cluster), "no warning")
        replace_leader(cluster)
        # A master that had only the head to go by would say that the chain is ahead.
        wait_for(lambda: "60 minutes behind" in _warning(cluster), "the time isn't taken over")
    assert all(before <= after for before, after in pairwise(stamps))
    assert stamps[-1] < time.time() + HOUR_S


def test_a_confirmed_jump_prunes_nothing_and_a_follower_waits_for_its_own_operator(
    tmp_path: Path,
) -> None:
    clock, flags = tmp_path / "clock", ("--keep-blocks", "30d")
    with (
        cluster_with(clock, "--shards", "1", *flags) as producer,
        RunningCluster(tmp_path / "follower", "--follow", producer.url, *flags) as follower,
    ):
        with Payers(producer, rich()):
            wait_for(lambda: int(follower.rpc("eth_blockNumber"), 16) > 40, "too few blocks")
        set_clock(clock, YEAR_S)
        wait_for(lambda: _warning(producer), "no warning")
        code, said = Operator(producer).run_script("status")
        assert (code, "confirm-clock" in said) == (1, True)
        _confirm(producer, clock)
        wait_for(lambda: _is_ahead(producer), "the chain ignores the operator")
        wait_for(lambda: _warning(follower), "the follower doesn't say why it waits")
        health = requests.get(f"{follower.url}/health", timeout=60)
        assert (health.status_code, "from the future" in health.text) == (503, True)
        assert not _is_ahead(follower)
        assert "Confirmed" in Operator(follower).run_script("confirm-clock", "--yes")[1]
        wait_for(lambda: _is_ahead(follower), "the follower ignores the operator")
        for cluster in (producer, follower):
            assert cluster.rpc("eth_getBlockByNumber", "0x1", False)["number"] == "0x1"


def _confirm(cluster: RunningCluster, clock: Path) -> None:
    """The command runs on the cluster's host, because its token must have about that time."""
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("LD_PRELOAD", str(LIBRARY))
        environment.setenv("FAKETIME", clock.read_text())
        environment.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        environment.setenv("FAKETIME_FORCE_MONOTONIC_FIX", "0")
        assert "365 days ahead" in Operator(cluster).run_script("confirm-clock", "--dry-run")[1]
        assert _warning(cluster)
        assert "Confirmed" in Operator(cluster).run_script("confirm-clock", "--yes")[1]


def _wait_for_a_later_time(cluster: RunningCluster) -> None:
    before_s = _timestamp(cluster, "latest")
    wait_for(lambda: _timestamp(cluster, "latest") > before_s, "the chain's time stands still")


def _metrics_with_the_masters(cluster: RunningCluster) -> str:
    """A scrape; "" if it has left out the master, as it does with one that is slow to answer."""
    text = requests.get(f"{cluster.url}/metrics", timeout=60).text
    return text if "\nquarkparsec_clock_ahead_seconds " in text else ""


def _is_ahead(cluster: RunningCluster) -> bool:
    return _timestamp(cluster, "latest") > time.time() + YEAR_S / 2


def _warning(cluster: RunningCluster) -> str:
    return cluster.rpc("qp_getCluster")["clockWarning"] or ""


def _timestamp(cluster: RunningCluster, number: str) -> int:
    return int(cluster.rpc("eth_getBlockByNumber", number, False)["timestamp"], 16)
