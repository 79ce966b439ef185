"""A cluster whose processes each run the code of some folder."""

import subprocess
import sys
from pathlib import Path
from typing import Any, Final

from web3 import HTTPProvider, Web3

from cluster.configuration.cluster_file import load_config
from cluster.disk.binding import plyvel
from cluster.local.directory.layout import DataDirectory
from cluster.local.launcher import processes
from cluster.runtime.signals import tied_environment
from quarkparsec.versions import FORMAT_ROW
from tests.patience import PATIENCE_S, wait_for
from tests.system.processes.json_rpc import JsonRpc, NoAnswer, Refused
from tests.system.processes.running_cluster import ROOT


class MixedCluster:
    """The processes of a data directory, without a launcher."""

    def __init__(self, path: Path) -> None:
        self.directory: Final = DataDirectory(path)
        config = load_config(self.directory.config)
        self.urls: Final = [one.url for one in config.gateways]
        self.arguments: Final = {
            child.name: [each for each in child.arguments if each != "--separate-gateway"]
            for child in processes(config)
            if config.separated_gateway is None or child.name != config.separated_gateway.name
        }
        """As for a start by hand of any release, so a single master has the first gateway."""
        self.running: Final[dict[str, subprocess.Popen[bytes]]] = {}

    def start(self, name: str, code: Path = ROOT) -> None:
        command = [sys.executable, "-m", "cluster", *self.arguments[name]]
        command += ["--config", str(self.directory.config)]
        with (self.directory.logs / f"{name}.log").open("ab") as log:
            self.running[name] = subprocess.Popen(
                command, cwd=code, env=tied_environment(), stdout=log, stderr=log
            )

    def stop(self, name: str) -> None:
        process = self.running.pop(name)
        process.terminate()
        status = process.wait(PATIENCE_S)
        assert status == 0, f"{name} has ended with status {status}"

    def close(self) -> None:
        for process in self.running.values():
            process.kill()
        while self.running:
            self.running.popitem()[1].wait()

    def web3(self) -> Web3:
        return Web3(HTTPProvider(self.urls[0]))

    def view(self) -> Any:
        try:
            return JsonRpc(self.urls[0]).request("qp_getCluster")
        except NoAnswer, Refused:
            return {"processes": [], "shards": []}

    def is_running(self, releases: dict[str, str]) -> bool:
        """Whether the processes say that they run these releases, and all replicas work."""
        view = self.view()
        said = {one["name"]: one["release"] for one in view["processes"] if one["release"]}
        states = {one["state"] for shard in view["shards"] for one in shard["replicas"]}
        return said == releases and states == {"leading", "following"}

    def until_running(self, releases: dict[str, str]) -> None:
        wait_for(lambda: self.is_running(releases), f"the cluster doesn't run {releases}", 0.2)


def rows(database: Path, mark: bytes | None = None) -> dict[bytes, bytes]:
    """All rows, after the database has got a mark."""
    with plyvel.DB(str(database), create_if_missing=True) as opened:
        if mark is not None:
            opened.put(FORMAT_ROW, mark)
        return dict(opened.iterator())
