"""A real cluster on this machine for the duration of a benchmark."""

from __future__ import annotations

import asyncio
import random
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import aiohttp

from benchmarks.cpu_time import cpu_times_s
from cluster.limits import START_TIMEOUT_MS, STOP_TIMEOUT_MS
from cluster.local.rpc_client import RpcClient
from quarkparsec.errors import Rejected, Unavailable

LAUNCHER: Final = Path(__file__).parent.parent / "run_cluster.py"
HOST: Final = "127.0.0.1"
PORTS: Final = range(12_000, 30_000, 2)
"""Below the ports that the system gives out by itself."""

PORT_TRIES_MAX: Final = 100
READY_POLL_S: Final = 0.1
REST_S: Final = 0.3
REST_LOOKS_MAX: Final = 200
LOG_LINES: Final = 20
"""Of the launcher's output, when it fails."""


class LocalCluster(NamedTuple):
    """Where it is."""

    url: str
    data_dir: Path
    launcher: int
    """The process id of the launcher."""

    @property
    def processes(self) -> dict[str, int]:
        """The process ids of the others, by name."""
        return {path.stem: int(path.read_text()) for path in (self.data_dir / "run").glob("*.pid")}

    def wait_until_at_rest(self) -> None:
        """Slaves load the EVM after their start. Wait for that, or it would count as the cost of a load."""
        for _ in range(REST_LOOKS_MAX):
            before = cpu_times_s(self.processes)
            time.sleep(REST_S)
            if all(
                now - before[name] < REST_S / 20
                for name, now in cpu_times_s(self.processes).items()
            ):
                return
        raise Unavailable("the cluster stays busy without any load")

    def call(self, method: str, *params: Any) -> Any:
        """The result of one call. Raises Rejected, Unavailable."""

        async def ask() -> Any:
            async with aiohttp.ClientSession() as session:
                return await RpcClient(session, self.url).call(method, *params)

        return asyncio.run(ask())


@contextmanager
def running_cluster(
    options: Sequence[str],
    start_timeout_s: float = START_TIMEOUT_MS / 1_000,
    data_dir: Path | None = None,
    url: str | None = None,
) -> Iterator[LocalCluster]:
    """Run a cluster with its own ports and folder. Raises Unavailable if it does not start.

    It can also run in a given `data_dir`. `url` then chooses one of the gateways that have been added there.
    """
    port = free_port()
    with TemporaryDirectory(prefix="quarkparsec-bench-") as folder:
        output = Path(folder) / "launcher.log"
        data_dir = data_dir or Path(folder) / "data"
        command = [sys.executable, str(LAUNCHER), "--data-dir", str(data_dir)]
        command += ["--rpc-port", str(port), "--admin-port", str(port + 1), *options]
        command += ["--start-timeout-s", str(start_timeout_s)]
        with output.open("wb") as log:
            launcher = subprocess.Popen(command, stdout=log, stderr=log)
        try:
            url = url or f"http://{HOST}:{port}"
            if not asyncio.run(_wait_until_ready(url, launcher, start_timeout_s)):
                lines = output.read_text().splitlines()[-LOG_LINES:]
                raise Unavailable("the cluster did not start:\n" + "\n".join(lines))
            yield LocalCluster(url, data_dir, launcher.pid)
        finally:
            _stop(launcher)


async def _wait_until_ready(url: str, launcher: subprocess.Popen[bytes], timeout_s: float) -> bool:
    """Whether every shard was available before the launcher exited or the time was up."""
    deadline = time.monotonic() + timeout_s
    async with aiohttp.ClientSession() as session:
        client = RpcClient(session, url)
        while not await _is_ready(client):
            if launcher.poll() is not None or time.monotonic() > deadline:
                return False
            await asyncio.sleep(READY_POLL_S)
    return True


async def _is_ready(client: RpcClient) -> bool:
    try:
        cluster: dict[str, Any] = await client.call("qp_getCluster")
    except (Rejected, Unavailable):
        return False
    return all(shard["available"] for shard in cluster["shards"])


def _stop(launcher: subprocess.Popen[bytes]) -> None:
    """Stop the launcher as Ctrl-C does. It stops the other processes."""
    launcher.send_signal(signal.SIGINT)
    try:
        launcher.wait(2 * STOP_TIMEOUT_MS / 1_000)
    except subprocess.TimeoutExpired:
        launcher.kill()
        launcher.wait()


def free_port() -> int:
    """A port whose neighbour is free, too."""
    for _ in range(PORT_TRIES_MAX):
        port = random.choice(PORTS)  # noqa: S311 - any will do
        if _is_free(port) and _is_free(port + 1):
            return port
    raise Unavailable("no free ports are left on this machine")


def _is_free(port: int) -> bool:
    with socket.socket() as attempt:
        return attempt.connect_ex((HOST, port)) != 0
