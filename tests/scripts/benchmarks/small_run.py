"""Runs a benchmark in this process."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import click
import orjson
from benchmarks.local_cluster import LocalCluster
from click.testing import CliRunner


def results_of(command: click.Command, options: str, folder: Path) -> Any:
    """What it has saved."""
    path = folder / "results.json"
    # Tests don't look at times, so they needn't wait for a cluster to rest.
    with patch.object(LocalCluster, "wait_until_at_rest"):
        done = CliRunner().invoke(command, f"{options} --json '{path}'", catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return orjson.loads(path.read_bytes())
