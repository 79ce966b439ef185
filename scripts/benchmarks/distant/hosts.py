"""A cluster on three hosts, started by the steps of docs/how-to/three-hosts.md."""

import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from benchmarks.distant.namespaces import TIMEOUT_S, Network, address
from benchmarks.local_cluster import (
    READY_POLL_S,
    LocalCluster,
    command_from,
    scratch_folder,
    with_output,
)
from cluster import ROOT
from quarkparsec.errors import Rejected, Unavailable

HOSTS: Final = 3
COMMAND: Final = (sys.executable, str(ROOT / "scripts" / "quarkparsec"))


@contextmanager
def running_hosts(
    network: Network, genesis: bytes, slaves: int, code: Path
) -> Iterator[list[LocalCluster]]:
    """Run a cluster with `slaves` on each host, from the folder `code`. Raises Unavailable."""
    command = command_from(code, "cluster.commands.entry")
    with scratch_folder() as folder, (folder / "output").open("wb") as log:
        homes = {host: folder / address(host) for host in network.hosts}

        def start(host: int, *words: str) -> subprocess.Popen[bytes]:
            return network.run(host, [*command, *words], cwd=homes[host], stdout=log, stderr=log)

        for home in homes.values():
            home.mkdir()
        (homes[1] / "chain.json").write_bytes(genesis)
        bundle = f"--bundle={folder / 'cluster.tgz'}"
        options = "--genesis=chain.json", f"--slaves={slaves}", bundle
        if start(1, "new-cluster", *options, *map(address, homes)).wait():
            raise Unavailable(with_output("the hosts have no configuration:", folder / "output"))
        hosts = [
            LocalCluster(
                f"http://{address(host)}:8545",
                start(host, "run-host", bundle).pid,
                (),
                home / "data",
            )
            for host, home in homes.items()
        ]
        try:
            _wait_until_healthy(hosts, folder / "output")
            yield hosts
        finally:
            for host in homes:
                network.switch_off(host)


def _wait_until_healthy(hosts: Sequence[LocalCluster], output: Path) -> None:
    deadline_s = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline_s:
        with suppress(Rejected, Unavailable):
            if all(map(_is_healthy, hosts)):
                for host in hosts:
                    host.wait_until_idle()
                return
        time.sleep(READY_POLL_S)
    raise Unavailable(with_output("the hosts did not start:", output))


def _is_healthy(host: LocalCluster) -> bool:
    """Return whether all slaves are connected, all shards are available, and the chain runs."""
    view = host.call("qp_getCluster")
    are_connected = all(slave["connected"] for slave in view["slaves"])
    return are_connected and host.is_ready() and not view["trouble"]
