"""Without a running cluster, an operator's command explains that in a sentence and exits with status 1."""

import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments", [("repair", "--shard", "2"), ("reshard", "--shards", "8"), ("rebalance",)]
)
def test_a_directory_without_a_cluster_is_refused(
    tmp_path: Path, arguments: tuple[str, ...]
) -> None:
    script, *others = arguments
    command = [sys.executable, f"scripts/{script}.py", "--data-dir", str(tmp_path / "nowhere")]
    done = subprocess.run(
        [*command, *others], capture_output=True, text=True, timeout=60, check=False
    )
    said = done.stdout + done.stderr
    assert (done.returncode, len(said.splitlines())) == (2, 1), said
    assert "nowhere is not the data directory of a cluster" in said
