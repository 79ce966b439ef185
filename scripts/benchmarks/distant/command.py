"""What the distance between its hosts costs a cluster."""

from __future__ import annotations

import shutil
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Mapping
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import Final

import click

from benchmarks.distant.namespaces import TIMEOUT_S, Network, address
from benchmarks.local_cluster import READY_POLL_S, Node, scratch_folder, with_output
from benchmarks.options import count_option, rounds_option
from benchmarks.results import Results, benchmark
from benchmarks.rounds import interleave, middle, summary
from benchmarks.workloads.one_token import OneToken, Payee, issue_spread
from benchmarks.workloads.uniswap import UniswapV2
from benchmarks.workloads.uniswap_code import install_uniswap
from cluster import ROOT
from cluster.commands.loadtest.command import funded_wallets
from cluster.commands.loadtest.options import transactions_option
from cluster.commands.loadtest.payments import Transfers
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.workload import Workload
from quarkparsec.errors import Rejected, Unavailable

HOSTS: Final = 3
COMMAND: Final = (sys.executable, str(ROOT / "scripts" / "quarkparsec"))
SENDERS_MAX: Final = 100
LOAD_TIMEOUT_S: Final = 600

LOADS: Final[Mapping[str, Workload]] = {
    "payment": Transfers(50),
    "Uniswap v2 on four shards": UniswapV2(deployers=4),
    "a spread token": OneToken(issue_spread, Payee.ANYBODY),
}
"""The last two need several round trips between shards in each epoch."""


class _Gateway(Node):
    """The port of a host. Its CPU time isn't measured."""

    @property
    def processes(self) -> Mapping[str, int]:
        return {}

    def is_healthy(self) -> bool:
        """Return whether all slaves are connected, all shards are available, and the chain runs."""
        view = self.call("qp_getCluster")
        slaves = [slave["connected"] for slave in view["slaves"]]
        shards = [shard["available"] for shard in view["shards"]]
        return slaves == [True] * HOSTS and all(shards) and not view["trouble"]


@benchmark("distant")
@click.option(
    "--round-trip-ms",
    "round_trips_ms",
    type=click.IntRange(0),
    multiple=True,
    default=(0, 50),
    help="The round trip between two hosts. Can be repeated.",
)
@transactions_option(1_000)
@count_option("--probes", 10, "single transactions whose latency is measured")
@rounds_option
def distant(
    results: Results, round_trips_ms: tuple[int, ...], transactions: int, probes: int, rounds: int
) -> None:
    """Load a cluster on three hosts, with a delay between them. No transaction may fail.

    The hosts are network namespaces of this machine, so this needs root, and also ip, etcd, etcdctl and npm.
    """
    plan = {"senders": max(8, min(SENDERS_MAX, transactions // 10)), "probes": probes}
    reports = defaultdict[tuple[str, int], list[LoadReport]](list)
    install_uniswap()  # npm reaches nothing from within the network
    with scratch_folder() as folder, Network(HOSTS) as network:
        gateway = _start(network, folder)
        for name, load in LOADS.items():
            for ms, counts in interleave(round_trips_ms, rounds):
                with network.delayed(ms) if ms else nullcontext():
                    report = gateway.load(load, transactions, timeout_s=LOAD_TIMEOUT_S, **plan)
                if counts:
                    reports[name, ms].append(report)
    results.saved["distant"] = {
        ms: {
            name: middle(reports[name, ms], lambda report: report.committed_per_s)
            for name in LOADS
        }
        for ms in round_trips_ms
    }
    rows = [
        (
            *case,
            summary(report.idle.p50_ms for report in own if report.idle),
            summary(report.committed_per_s for report in own),
        )
        for case, own in reports.items()
    ]
    headings = "load", "round trip, ms", "receipt when idle, p50, ms", "committed/s"
    results.show(f"three hosts, bursts of {transactions:,}", headings, rows)


def _start(network: Network, folder: Path) -> Node:
    """Take the steps of docs/how-to/three-hosts.md, with the devnet. Raises Unavailable."""
    homes = {host: folder / address(host) for host in network.hosts}
    output = folder / "output"
    with output.open("wb") as log:

        def start(host: int, *command: str, within: str = "") -> subprocess.Popen[bytes]:
            return network.run(host, command, cwd=homes[host] / within, stdout=log, stderr=log)

        homes[1].mkdir()
        creating = start(1, *COMMAND, "new-cluster", "--genesis", "devnet", *map(address, homes))
        finish(creating, output)
        for host in network.hosts[1:]:
            shutil.copytree(homes[1], homes[host])
        for host in homes:
            start(host, "etcd", "--config-file", f"etcd/{address(host)}.yml", within="data")
        password = (homes[1] / "data" / "etcd" / "password").read_text().strip()
        etcdctl = (
            *("etcdctl", f"--endpoints={address(1)}:2379", f"--command-timeout={TIMEOUT_S}s"),
            *("--cacert=cert.pem", "--cert=cert.pem", "--key=key.pem"),
        )
        for words in (("user", "add", f"root:{password}"), ("auth", "enable")):
            finish(start(1, *etcdctl, *words, within="data/etcd"), output)
        for host in homes:
            start(host, *COMMAND, "run-host")
    return wait_until_healthy(output)


def wait_until_healthy(output: Path) -> Node:
    """Wait until all hosts take part, and return the first one's gateway. Raises Unavailable, quoting `output`."""
    hosts = range(1, HOSTS + 1)
    gateways = [_Gateway(f"http://{address(host)}:8545", 0, funded_wallets()) for host in hosts]
    deadline_s = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline_s:
        with suppress(Rejected, Unavailable):
            if all(gateway.is_healthy() for gateway in gateways):
                return gateways[0]
        time.sleep(READY_POLL_S)
    raise _failure(output)


def finish(process: subprocess.Popen[bytes], output: Path) -> None:
    """Wait for `process`. Raises Unavailable with the end of `output` if it fails."""
    if process.wait():
        raise _failure(output)


def _failure(output: Path) -> Unavailable:
    return Unavailable(with_output("the hosts did not start:", output))
