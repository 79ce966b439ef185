"""A real cluster on this machine for the duration of a benchmark, with a rich account on every shard."""

import os
import random
import secrets
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Concatenate, Final

import aiohttp
import orjson
import uvloop

from benchmarks.cpu_time import cpu_meter, cpu_times_s
from benchmarks.results import console, describe_flaws
from cluster import ROOT
from cluster.access.rpc_client import CALLS_PER_BATCH, RpcClient
from cluster.commands.loadtest.command import funded_wallets, run
from cluster.commands.loadtest.home_shards import settle
from cluster.commands.loadtest.preparation import LoadPlan
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.signing import Wallet, wallets
from cluster.commands.loadtest.workload import Workload
from cluster.configuration.genesis_file import DEVNET
from cluster.local.directory.ports import PortReservations
from cluster.local.supervisor.watchdog import STOP_TIMEOUT_MS
from quarkparsec.codec.quantities import data
from quarkparsec.development.chain import CHAINED_BLOCKS_MAX
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import RECIPIENT_BYTES, ShardId, is_shard_count

LAUNCHER: Final = ROOT / "scripts" / "run_cluster.py"
HOST: Final = "127.0.0.1"
PORTS: Final = range(12_000, 30_000, 2)
"""Below the ports that the system gives out by itself."""
START_TIMEOUT_S: Final = 1_200
"""Enough for a million accounts in the genesis file."""
READY_POLL_S: Final = 0.1
IDLE_WINDOW_S: Final = 0.3
COMPACTING_S_MAX: Final = 900
"""How long compactions may go on after a load has stopped."""
IDLE_TIMEOUT_S: Final = 60
IDLE_SHARE: Final = 0.05
"""A process that uses less than this share of a core is idle."""
IDLE_SHARE_PER_PROCESS: Final = 0.004
"""In a large cluster, that share grows with the processes, because an idle master exchanges heartbeats with all."""
LOG_LINES: Final = 20
"""The lines of a node's output that are shown when it fails."""
ETHER: Final = 10**18


_used_ports: Final[set[int]] = set()


class Node:
    """Any Ethereum node on this machine, and the accounts that pay for loads on it."""

    def __init__(self, url: str, pid: int, payers: Sequence[Wallet]) -> None:
        self.url: Final = url
        self.pid: Final = pid
        """The id of the process that was started."""
        self.payers: Final = list(payers)

    @property
    def processes(self) -> Mapping[str, int]:
        """The ids of the processes that do the work, by name."""
        return {"node": self.pid}

    def run[**Given, Answer](
        self,
        ask: Callable[Concatenate[RpcClient, Given], Awaitable[Answer]],
        *given: Given.args,
        **named: Given.kwargs,
    ) -> Answer:
        """Run a coroutine function with a client of this node."""

        async def connected() -> Answer:
            async with connect(self.url) as client:
                return await ask(client, *given, **named)

        return uvloop.run(connected())

    def call(self, method: str, *params: Any) -> Any:
        """Return the result of one JSON-RPC call. Raises Rejected, Unavailable."""
        return self.run(RpcClient.call, method, *params)

    def head(self) -> int:
        """Return the number of the latest block."""
        return int(self.call("eth_blockNumber"), 16)

    def mine(self, count: int) -> None:
        """Mine `count` empty blocks on a development chain, in batches so small that each block is stored."""
        for mined in range(0, count, CHAINED_BLOCKS_MAX):
            self.call("hardhat_mine", hex(min(CHAINED_BLOCKS_MAX, count - mined)))

    def try_load(self, workload: Workload, transactions: int, **plan: Any) -> LoadReport:
        """Run a load test, by default in batches and without probes. `plan` has further fields of LoadPlan."""
        plan = {"batch": CALLS_PER_BATCH, "probes": 0, **plan}
        cpu = partial(cpu_times_s, self.processes)
        return run(
            LoadPlan(self.url, transactions, workload, cpu_times_s=cpu, **plan),
            self.payers,
            console,
        )

    def load(self, workload: Workload, transactions: int, **plan: Any) -> LoadReport:
        """Run a load. Raises Rejected unless all of it succeeds, because its cost would mean nothing."""
        report = self.try_load(workload, transactions, **plan)
        if not report.is_flawless:
            raise Rejected(describe_flaws(f"{report.kind} on {report.client}", report))
        return report


class LocalCluster(Node):
    """A cluster whose launcher was started here."""

    def __init__(self, url: str, pid: int, payers: Sequence[Wallet], data_dir: Path) -> None:
        super().__init__(url, pid, payers)
        self.data_dir: Final = data_dir

    @property
    def processes(self) -> dict[str, int]:
        return processes_in(self.data_dir)

    def is_ready(self) -> bool:
        return all(shard["available"] for shard in self.call("qp_getCluster")["shards"])

    def wait_until_idle(self, timeout_s: float = IDLE_TIMEOUT_S) -> None:
        """Wait until the processes are idle. Slaves load the EVM after their start, which must not count as load."""
        share = max(IDLE_SHARE, len(self.processes) * IDLE_SHARE_PER_PROCESS)
        idle_s = IDLE_WINDOW_S * share
        for _ in range(round(timeout_s / IDLE_WINDOW_S)):
            spent_s = cpu_meter(self.processes)
            time.sleep(IDLE_WINDOW_S)
            if max(spent_s().values()) < idle_s:
                return
        raise Unavailable("the cluster stays busy without any load")


def processes_in(data_dir: Path) -> dict[str, int]:
    """Return the ids of the processes that a launcher has started, by names such as `slave-0`."""
    pids = {}
    for path in (data_dir / "run").glob("*.pid"):
        with suppress(OSError, ValueError):  # it is just starting or ending
            pids[path.stem] = int(path.read_text())
    return pids


@contextmanager
def running_cluster(
    shards: int | None,
    slaves: int | None = None,
    *flags: str,
    accounts: int = 0,
    data_dir: Path | None = None,
    url: str | None = None,
    wait_for_idle: bool = True,
    genesis: bytes | None = None,
    code: Path | None = None,
) -> Iterator[LocalCluster]:
    """Run a cluster with its own ports and folder. Raises Unavailable if it does not start.

    Its genesis file is that of `write_genesis`; without `shards`, it is `genesis` or the launcher's own. It can also
    run in a given `data_dir`. `url` then chooses one of the gateways that have been added there. `code` is a folder
    with a copy of the node.
    """
    port = free_port()
    with scratch_folder() as folder:
        data_dir = data_dir or folder / "data"
        launcher = (
            command_from(code, "cluster.local.launcher") if code else [sys.executable, LAUNCHER]
        )
        command: list[object] = [
            *launcher,
            "--data-dir",
            data_dir,
            "--start-timeout-s",
            START_TIMEOUT_S,
        ]
        command += ["--rpc-port", port, "--admin-port", port + 1, *flags]
        command += ["--slaves", slaves] if slaves else []
        command += ["--genesis", write_genesis(folder, shards, accounts, code)] if shards else []
        if genesis:
            (folder / "genesis.json").write_bytes(genesis)
            command += ["--genesis", folder / "genesis.json"]
        payers = funders(shards) if shards else funded_wallets()
        with running("the cluster", command) as (pid, wait_until):
            local = LocalCluster(url or f"http://{HOST}:{port}", pid, payers, data_dir)
            wait_until(local.is_ready)
            if wait_for_idle:
                local.wait_until_idle()
            yield local


def command_from(code: Path, module: str) -> list[str]:
    """Return the command that runs `main` of a `module` in the folder `code`, whose `bin` comes first on the PATH."""
    # Another commit's script would install its own versions of the packages into this environment.
    variables = f"PYTHONPATH={code}", f"PATH={code / 'bin'}{os.pathsep}{os.environ['PATH']}"
    return ["env", *variables, sys.executable, "-P", "-c", f"from {module} import main; main()"]


@contextmanager
def running(
    name: str, command: Sequence[object]
) -> Iterator[tuple[int, Callable[[Callable[[], object]], None]]]:
    """Run a program, and stop it in the end.

    Returns its process id, and a function that waits until a check of it succeeds. That raises Unavailable if the
    program ends before.
    """
    with scratch_folder() as folder, (folder / "output").open("wb") as log:
        process = subprocess.Popen(list(map(str, command)), stdout=log, stderr=log)
        try:
            yield process.pid, partial(_wait_until, name, process, folder / "output")
        finally:
            stop(process)


def _wait_until(
    name: str, process: subprocess.Popen[bytes], output: Path, is_ready: Callable[[], object]
) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    with console.status(f"starting {name}"):
        while process.poll() is None and time.monotonic() < deadline:
            with suppress(Rejected, Unavailable):
                if is_ready():
                    return
            time.sleep(READY_POLL_S)
    raise Unavailable(with_output(f"{name} did not start:", output))


def with_output(words: str, output: Path) -> str:
    """Return the message `words`, followed by the last lines of the file `output`."""
    return "\n".join([words, *output.read_text().splitlines()[-LOG_LINES:]])


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ask a process to stop, and to stop those that it has started. Kill it if that takes too long."""
    process.terminate()
    try:
        process.wait(2 * STOP_TIMEOUT_MS / 1_000)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def funders(shards: int) -> list[Wallet]:
    """Return the rich account of each shard, in the order of the shards. Raises InvalidInput."""
    if not is_shard_count(shards):
        raise InvalidInput(
            f"the number of shards must be a power of two up to {SHARDS_MAX}, not {shards}"
        )
    wanted = {ShardId(shard): 1 for shard in range(shards)}
    return [wallet for (wallet,) in settle(wallets(b"funders"), wanted, shards).values()]


def write_genesis(folder: Path, shards: int, accounts: int = 0, code: Path | None = None) -> Path:
    """Write the devnet's genesis file, with the funders and `accounts` further accounts at random addresses.

    With `code`, it is that of another commit, whose node would refuse newer fields.
    """
    devnet = code / "genesis" / DEVNET.name if code else DEVNET
    rng = random.Random(1)  # noqa: S311 - whose accounts they are is no secret
    genesis = orjson.loads(devnet.read_bytes()) | {"shard_count": shards}
    rich, poor = {"balance": hex(10**9 * ETHER)}, {"balance": hex(ETHER)}
    genesis["alloc"] |= {data(funder.recipient): rich for funder in funders(shards)}
    genesis["alloc"] |= {data(rng.randbytes(RECIPIENT_BYTES)): poor for _ in range(accounts)}
    path = folder / "genesis.json"
    path.write_bytes(orjson.dumps(genesis))
    return path


@asynccontextmanager
async def connect(url: str, address: str | None = None) -> AsyncIterator[RpcClient]:
    """Provide a client of `url` without a limit on its connections. They come from `address`, if that is given."""
    connector = aiohttp.TCPConnector(limit=0, local_addr=(address, 0) if address else None)
    async with aiohttp.ClientSession(connector=connector) as session:
        yield RpcClient(session, url)


@contextmanager
def scratch_folder() -> Iterator[Path]:
    with TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        yield Path(folder)


def free_port() -> int:
    """Return a free port whose successor is free, too. Neither has been returned before."""
    with PortReservations() as ports:
        row = ports.next_row(HOST, secrets.choice(PORTS), 2, _used_ports)
    _used_ports.update(row)
    return row.start
