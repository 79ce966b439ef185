"""A gateway that is started by hand, in addition to the launcher's."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import msgspec
from web3 import HTTPProvider, Web3

from cluster.configuration.cluster_file import (
    Endpoint,
    GatewayConfig,
    MasterConfig,
    load_config,
    save_config,
)
from tests.cluster.free_port import free_port
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.running_cluster import ROOT, RunningCluster


@contextmanager
def running_gateway(
    cluster: RunningCluster, masters: Sequence[MasterConfig] | None = None
) -> Iterator[str]:
    """Start a gateway, and return its URL once it is connected. At the end, SIGTERM must stop it.

    `masters`: those that it can reach, if not all.
    """
    port = free_port()
    config = load_config(cluster.data_dir / "cluster.json")
    added = GatewayConfig("gateway", "127.0.0.1", port, Endpoint("127.0.0.1", free_port()))
    path = cluster.data_dir / "with-gateway.json"
    save_config(
        path,
        msgspec.structs.replace(
            config, gateways=[*config.gateways, added], masters=list(masters or config.masters)
        ),
    )
    command = [sys.executable, "-m", "cluster", "gateway", "--config", str(path)]
    command += ["--name", added.name]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    with (cluster.data_dir / "logs" / "gateway.log").open("wb") as log:
        process = subprocess.Popen(command, cwd=ROOT, env=environment, stdout=log, stderr=log)
    url = f"http://127.0.0.1:{port}"
    try:
        wait_until_connected(Web3(HTTPProvider(url)))
        yield url
    finally:
        process.send_signal(signal.SIGTERM)
        assert process.wait(PATIENCE_S) == 0


def wait_until_connected(w3: Web3) -> None:
    """Wait until a gateway is connected to the master and every slave."""

    def reaches_everybody() -> bool:
        if not w3.is_connected():
            return False
        view: Any = w3.provider.make_request("qp_getCluster", [])  # type: ignore[arg-type]
        return "result" in view and all(one["connected"] for one in view["result"]["slaves"])

    wait_for(reaches_everybody, "the gateway didn't start")
