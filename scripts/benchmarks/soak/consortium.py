"""A producer on three hosts, and three members on one host each, set up as the manual says. All of them prune."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, Final

import orjson

from benchmarks.distant.command import COMMAND
from benchmarks.distant.namespaces import TIMEOUT_S, Network, address
from benchmarks.local_cluster import connect, processes_in, with_output
from benchmarks.soak.faults import MEMBERS, PRODUCERS, Fault, Kind
from benchmarks.soak.samples import CACHE_SIZE
from cluster.access.rpc_client import Call
from cluster.commands.operating.diagnosis import diagnose
from cluster.configuration.cluster_file import CONFIG_FILE, load_config
from cluster.master.consensus.etcd_client import Access, Etcd, load_access, put, was_created
from cluster.network.keys import add_key
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

HOSTS: Final = (*PRODUCERS, *MEMBERS)
KEPT_S: Final = 600
"""Older blocks are pruned."""
POLL_S: Final = 0.5

_SETTINGS: Final = f"--genesis ../genesis.json --keep-blocks {KEPT_S}s --cache.size {CACHE_SIZE}"

ENTRIES: Final = 8_000
"""Go's heap settles some time after the log is full."""
ENTRY_BYTES: Final = 2_600
"""The mean under the default load. The real entries replace these, so larger ones would hide a leak."""
TIMEOUT_MS: Final = 60_000

_KEY: Final = "warm-up"


def url_of(host: int) -> str:
    return f"http://{address(host)}:8545"


async def ask(host: int, calls: Sequence[Call]) -> list[Any]:
    """The results of calls at one host. Raises Rejected, Unavailable."""
    async with connect(url_of(host)) as client:
        return await client.all(calls)


class Consortium:
    """The six hosts. Each has a folder with its data directory, and with the output of its commands."""

    def __init__(self, network: Network, folder: Path) -> None:
        self._network: Final = network
        self._folder: Final = folder
        self._launchers: Final[dict[int, subprocess.Popen[bytes]]] = {}

    async def start(self, genesis: dict[str, Any]) -> None:
        """Start a chain with these fields, and wait until its members sign. Raises Rejected, Unavailable."""
        for host in HOSTS:
            self._home(host).mkdir(parents=True)
        keys = {host: add_key(self._home(host) / "key") for host in MEMBERS}
        members = [{"address": data(key), "label": address(host)} for host, key in keys.items()]
        (self._folder / "genesis.json").write_bytes(orjson.dumps(genesis | {"members": members}))
        first, addresses = PRODUCERS[0], " ".join(map(address, PRODUCERS))
        await self.finish(first, f"new-cluster {_SETTINGS} --bundle cluster.tgz {addresses}")
        for host in PRODUCERS[1:]:
            shutil.copy(self._home(first) / "cluster.tgz", self._home(host))
        await self._boot_all(PRODUCERS)
        data_dir = self._home(first) / "data"
        if etcd := load_config(data_dir / CONFIG_FILE).etcd:
            await asyncio.to_thread(warm_up, load_access(data_dir, etcd))
        await self._boot_all(MEMBERS)
        for host in MEMBERS:
            await self.finish(host, "add-key member --yes --file key")
        await self.until_well(HOSTS, finalized=1)

    async def until_well(self, hosts: Sequence[int], finalized: int) -> None:
        """Wait until `status` finds no problem on these hosts, and a block is finalized. Raises Unavailable."""
        end = time.monotonic() + TIMEOUT_S
        for host in hosts:
            while trouble := await _trouble(host, finalized):
                if time.monotonic() > end or self._launchers[host].poll() is not None:
                    raise Unavailable(self._with_output(host, f"isn't well: {trouble}"))
                await asyncio.sleep(POLL_S)

    @contextmanager
    def suffering(self, fault: Fault) -> Iterator[None]:
        """Let a host fail. A killed one boots afterwards. Wallets still reach one that is cut off."""
        with ExitStack() as ending:
            match fault.kind:
                case Kind.KILLED:
                    self._network.switch_off(fault.host)
                    self._launchers[fault.host].wait(TIMEOUT_S)
                    ending.callback(self._boot, fault.host)
                case Kind.PAUSED:
                    ending.enter_context(self._network.paused(fault.host))
                case Kind.CUT_OFF:
                    for other in set(HOSTS) - {fault.host}:
                        ending.enter_context(self._network.cut_both_ways(fault.host, other))
            yield

    def processes(self, host: int) -> dict[str, int]:
        """The ids of a host's processes, by names such as `slave-0`."""
        return {"launcher": self._launchers[host].pid} | processes_in(self._home(host) / "data")

    def logs_with_tracebacks(self) -> list[Path]:
        """The logs in which a process has met a bug, even if it has got over it."""
        logs = sorted(self._folder.glob("*/data/logs/*"))
        return [log.relative_to(self._folder) for log in logs if b"Traceback" in log.read_bytes()]

    async def finish(self, host: int, words: str) -> None:
        """Run a command to its end. Raises Rejected if it fails."""
        if await asyncio.to_thread(self._run(host, words).wait):
            raise Rejected(self._with_output(host, f"has failed in `{words}`"))

    async def _boot_all(self, hosts: Sequence[int]) -> None:
        for host in hosts:
            self._boot(host)
        await self.until_well(hosts, finalized=0)

    def _boot(self, host: int) -> None:
        sources = " ".join(f"--follow {url_of(producer)}" for producer in PRODUCERS)
        member = f"run {_SETTINGS} --slaves 1 --host {address(host)} {sources}"
        words = member if host in MEMBERS else "run-host --bundle cluster.tgz"
        self._launchers[host] = self._run(host, words)

    def _run(self, host: int, words: str) -> subprocess.Popen[bytes]:
        command, home = (*COMMAND, *words.split()), self._home(host)
        with (home / "output").open("ab") as log:
            return self._network.run(host, command, cwd=home, stdout=log, stderr=log)

    def _home(self, host: int) -> Path:
        return self._folder / address(host)

    def _with_output(self, host: int, words: str) -> str:
        return with_output(f"{address(host)} {words}", self._home(host) / "output")


async def _trouble(host: int, finalized: int) -> str:
    """What keeps a host from being well; "" if nothing does."""
    calls: list[Call] = [("qp_getCluster", []), ("eth_getBlockByNumber", ["finalized", False])]
    try:
        view, block = await ask(host, calls)
    except (Rejected, Unavailable) as error:
        return str(error)
    if not finalized:  # `status` would miss the members
        return str(view["trouble"] or "")
    if problems := diagnose(view, time.time()):
        return " ".join(problems)
    return "" if int(block["number"], 16) >= finalized else f"block {finalized} isn't finalized"


# Fills etcd's memory before a soak run.
#
# A member keeps its last 6,000 Raft entries in memory. With a block a second, that would grow for nearly the whole
# run, and a leak couldn't be told from it.


def warm_up(access: Access) -> None:
    """Send transactions whose condition fails: Raft logs them, but they change no key. Raises Unavailable."""
    with closing(Etcd(access)) as etcd:
        for _ in range(ENTRIES):
            etcd.commit([was_created(_KEY, 1)], [put(_KEY, bytes(ENTRY_BYTES))], [], TIMEOUT_MS)
