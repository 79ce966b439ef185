"""The machine's clock is changed while the cluster runs. Blocks continue, and none is older than its parent."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path

import pytest

from tests.patience import wait_for
from tests.processes.payers import Payers
from tests.processes.running_cluster import RunningCluster
from tests.processes.wallet import rich

LIBRARY = next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"), None)
HOUR_S = 3_600
CACHE_S = 1
"""How long a process remembers the content of the clock's file."""


@pytest.fixture
def clock(tmp_path: Path) -> Path:
    """A file whose content is added to the cluster's clock."""
    return tmp_path / "clock"


@pytest.fixture(params=["1", "3"], ids=["one replica", "three replicas"])
def cluster(
    tmp_path: Path, clock: Path, request: pytest.FixtureRequest
) -> Iterator[RunningCluster]:
    """A cluster with its own wall clock, which the test can change."""
    clock.write_text("+0")
    with ExitStack() as stack:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("LD_PRELOAD", str(LIBRARY))
            environment.setenv("FAKETIME_TIMESTAMP_FILE", str(clock))
            environment.setenv("FAKETIME_CACHE_DURATION", str(CACHE_S))
            environment.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            environment.setenv("FAKETIME_FORCE_MONOTONIC_FIX", "0")  # else waits last for seconds
            running = stack.enter_context(
                RunningCluster(tmp_path / "data", "--replicas", request.param)
            )
        yield running


@pytest.mark.skipif(LIBRARY is None, reason="Debian's package faketime is not installed")
def test_changing_the_clock_delays_no_transaction(cluster: RunningCluster, clock: Path) -> None:
    with Payers(cluster, rich()) as payers:
        began_s = _timestamp(cluster, "latest")
        for offset_s in (-HOUR_S, HOUR_S, 0):
            clock.write_text(f"{offset_s:+}")
            time.sleep(
                2 * CACHE_S
            )  # until every process has read it; going back leaves no trace to wait for
            if offset_s > 0:
                wait_for(
                    lambda: _timestamp(cluster, "latest") >= began_s + HOUR_S,
                    "the chain ignores the clock",
                )
        last = int(cluster.rpc("eth_blockNumber"), 16)
        stamps = [_timestamp(cluster, hex(number)) for number in range(max(0, last - 200), last)]
    payers.check()  # a chain that waited for the clock would stop for an hour
    assert all(before <= after for before, after in pairwise(stamps))
    assert stamps[-1] >= began_s + HOUR_S


def _timestamp(cluster: RunningCluster, number: str) -> int:
    return int(cluster.rpc("eth_getBlockByNumber", number, False)["timestamp"], 16)
