"""An additional slave, started the way an operator adds one to a running cluster."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import ROOT, RunningCluster


@contextmanager
def running_slave(
    cluster: RunningCluster, name: str, *flags: str
) -> Iterator[subprocess.Popen[bytes]]:
    """The process of `run_slave.py`, once its slave has joined the cluster."""
    command = [sys.executable, "scripts/run_slave.py", "--data-dir", str(cluster.data_dir)]
    with (cluster.data_dir.parent / f"{name}.log").open("ab") as log:
        process = subprocess.Popen(
            [*command, "--name", name, *flags], cwd=ROOT, stdout=log, stderr=log
        )
    try:
        _wait_until_joined(cluster, name)
        yield process
    finally:
        process.terminate()
        process.wait(PATIENCE_S)


def _wait_until_joined(cluster: RunningCluster, name: str) -> None:
    operator, joined = Operator(cluster), {"name": name, "connected": True}
    wait_for(lambda: joined in operator.request("admin_status")["slaves"], f"{name} doesn't join")
