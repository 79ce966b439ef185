"""Runs a benchmark in this process, and makes sample reports."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

import orjson
from benchmarks.command import main
from benchmarks.local_cluster import LocalCluster
from click.testing import CliRunner

from cluster.commands.loadtest.report import Latency, LoadReport


def results_of(command: str, folder: Path) -> Any:
    """What it has saved."""
    path = folder / "results.json"
    # Tests don't look at times, so they needn't wait for a cluster to rest.
    with patch.object(LocalCluster, "wait_until_idle"):
        done = CliRunner().invoke(main, f"{command} --json '{path}'", catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return orjson.loads(path.read_bytes())


@contextmanager
def short_runs() -> Iterator[None]:
    """Let the benchmark of growth count after a few blocks, however busy the machine or idle the node is."""
    with (
        patch.object(LocalCluster, "wait_until_idle"),
        patch("benchmarks.growth.watching.SETTLING_S_MAX", 0),
        patch("benchmarks.growth.running.BUSY_SHARE_MAX", 1e9),
        patch("benchmarks.growth.running.BLOCKS_PER_S", 0),
        patch("benchmarks.growth.command.BASE_BUSY_MIN", 0),
    ):
        yield


def report(committed: int, commit_s: float, errors: dict[str, int] | None = None) -> LoadReport:
    """A report of 1,000 transactions, of which `committed` were committed in this time."""
    return LoadReport(
        url="http://127.0.0.1",
        client="test",
        chain_id=1,
        kind="transfer",
        batch=1,
        in_flight=1,
        senders=1,
        shards=[],
        shards_without_funds=[],
        transactions=1_000,
        accepted=1_000,
        committed=committed,
        failed=0,
        skipped=0,
        wrong_nonces=0,
        errors=errors or {},
        blocks=1,
        send_s=1.0,
        commit_s=commit_s,
        idle=None,
        loaded=Latency(10, 50.0, 70.0, 80.0),
        waits=Latency(10, 150.0, 170.0, 1_234.0),
        cpu_s={},
    )
