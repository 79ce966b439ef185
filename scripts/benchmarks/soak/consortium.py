"""A producer on three hosts, and three members on one host each, set up as the manual says.

All hosts prune, and each has a disk of its own. The producer keeps a continuous backup in a shared folder.
"""

import asyncio
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, Final

import orjson

from benchmarks.distant.hosts import COMMAND
from benchmarks.distant.namespaces import TIMEOUT_S, Network, address
from benchmarks.local_cluster import connect, processes_in, with_output
from benchmarks.soak.cost import CpuMeter
from benchmarks.soak.disks import Disk, mounted_disk
from benchmarks.soak.faults import MEMBERS, PRODUCERS, Fault, Kind
from benchmarks.soak.samples import CACHE_SIZE
from cluster.access.rpc_client import Call
from cluster.commands.operating.diagnosis import Findings, problem_topics, texts_of
from cluster.configuration.cluster_file import CONFIG_FILE, load_config
from cluster.master.consensus.etcd_client import Access, Etcd, load_access, put, was_created
from cluster.network.keys import add_key
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable

HOSTS: Final = (*PRODUCERS, *MEMBERS)
RESTORED: Final = HOSTS[-1] + 1
"""The host on which the backup is restored in the end."""
KEPT_S: Final = 600
"""Older blocks are pruned."""
POLL_S: Final = 0.5

_SETTINGS: Final = f"--genesis ../genesis.json --keep-blocks {KEPT_S}s --cache.size {CACHE_SIZE}"

_BACKUP: Final = "../backup"
_BACKUP_SETTINGS: Final = f"--backup-to {_BACKUP} --backup-every 15m --backup-keep 1000"
"""Full backups meet faults, too. The first one stays, so that a restore can execute every block of the run."""

ENTRIES: Final = 8_000
"""The Raft entries of the warm-up. Go's heap settles some time after the log is full."""
ENTRY_BYTES: Final = 1_000
"""The mean size of an entry in etcd's write-ahead log at the default --rate. The real entries replace these, so
larger ones would hide a leak."""
TIMEOUT_MS: Final = 60_000

_KEY: Final = "warm-up"


def url_of(host: int) -> str:
    return f"http://{address(host)}:8545"


async def ask(host: int, calls: Sequence[Call]) -> list[Any]:
    """Return the results of `calls` at `host`. Raises Rejected, Unavailable."""
    async with connect(url_of(host)) as client:
        return await client.all(calls)


class Consortium:
    """The hosts. In `folder`, each has a subfolder with its data directory, and a file with its commands' output."""

    def __init__(self, network: Network, folder: Path) -> None:
        self.meter: Final = CpuMeter()
        self._network: Final = network
        self._folder: Final = folder
        self._launchers: Final[dict[int, subprocess.Popen[bytes]]] = {}
        self._disks: Final[dict[int, Disk]] = {}

    @contextmanager
    def with_disks(self, *, keep_files: bool) -> Iterator[None]:
        """Mount a disk for each host. In the end, kill all processes, and unmount. Raises Unavailable."""
        with ExitStack() as cleanup:
            for host in HOSTS:
                disk = mounted_disk(self._home(host), keep_files=keep_files)
                self._disks[host] = cleanup.enter_context(disk)
            cleanup.callback(self._switch_all_off)
            yield

    async def start(self, genesis: dict[str, Any]) -> None:
        """Start a chain with the fields of `genesis`, and wait until its members sign. Raises Rejected,
        Unavailable."""
        (self._folder / "backup").mkdir()
        keys = {host: add_key(self._home(host) / "key") for host in MEMBERS}
        members = [{"address": data(key), "label": address(host)} for host, key in keys.items()]
        (self._folder / "genesis.json").write_bytes(orjson.dumps(genesis | {"members": members}))
        first, addresses = PRODUCERS[0], " ".join(map(address, PRODUCERS))
        settings = f"{_SETTINGS} {_BACKUP_SETTINGS}"
        await self.run_command(first, f"new-cluster {settings} --bundle cluster.tgz {addresses}")
        for host in PRODUCERS[1:]:
            shutil.copy(self._home(first) / "cluster.tgz", self._home(host))
        await self._boot_all(PRODUCERS)
        data_dir = self._home(first) / "data"
        if etcd := load_config(data_dir / CONFIG_FILE).etcd:
            await asyncio.to_thread(warm_up, load_access(data_dir, etcd))
        await self._boot_all(MEMBERS)
        for host in MEMBERS:
            await self.run_command(host, "add-key member --yes --file key")
        await self.wait_until_healthy(HOSTS, finalized=1)

    async def restore(self, full_block: int) -> None:
        """Kill all hosts, verify the backup, and start a cluster from it on RESTORED. Raises Rejected, Unavailable.

        The verification starts from the latest full backup, and the restore from that of `full_block`.
        """
        self._switch_all_off()
        self._home(RESTORED).mkdir()
        await self.run_command(RESTORED, f"backup --verify {_BACKUP}")
        await self.run_command(RESTORED, f"restore {_BACKUP} --full-backup {full_block}")
        self._launchers[RESTORED] = self._run(RESTORED, f"run --host {address(RESTORED)}")
        await self.wait_until_healthy([RESTORED], finalized=0)

    async def wait_until_healthy(self, hosts: Sequence[int], finalized: int) -> None:
        """Wait until `status` finds no problem on these hosts, and a block is finalized. Raises Unavailable."""
        end = time.monotonic() + TIMEOUT_S
        for host in hosts:
            while trouble := await _trouble(host, finalized):
                if time.monotonic() > end or self._launchers[host].poll() is not None:
                    raise Unavailable(self._with_output(host, f"isn't healthy: {trouble}"))
                await asyncio.sleep(POLL_S)

    @contextmanager
    def injecting(self, fault: Fault) -> Iterator[None]:
        """Inject `fault` for a `with` block. A killed host boots afterwards. Clients still reach a cut-off one."""
        with ExitStack() as ending:
            match fault.kind:
                case Kind.KILLED:
                    self.meter.retire(self._launchers[fault.host].pid)
                    self._network.switch_off(fault.host)
                    self._launchers[fault.host].wait(TIMEOUT_S)
                    ending.callback(self._boot, fault.host)
                case Kind.PAUSED:
                    ending.enter_context(self._network.paused(fault.host))
                case Kind.CUT_OFF:
                    for other in set(HOSTS) - {fault.host}:
                        ending.enter_context(self._network.cut_both_ways(fault.host, other))
                case Kind.DISK_FULL:
                    ending.enter_context(self._disks[fault.host].full())
                case Kind.DISK_READ_ONLY:
                    ending.enter_context(self._disks[fault.host].read_only())
                case Kind.DISK_HANGING:
                    ending.enter_context(self._disks[fault.host].hanging())
            yield

    def processes(self, host: int) -> dict[str, int]:
        """Return the ids of a host's processes, by names such as `slave-0`."""
        return {"launcher": self._launchers[host].pid} | processes_in(self._home(host) / "data")

    def logs_with_tracebacks(self) -> list[Path]:
        """Return the logs that show a bug, even if the process has recovered from it.

        The commands' output counts, because a process logs there if its disk refuses the log file.
        """
        logs = sorted([*self._folder.glob("*/data/logs/*"), *self._folder.glob("*.output")])
        return [log.relative_to(self._folder) for log in logs if b"Traceback" in log.read_bytes()]

    async def run_command(self, host: int, words: str) -> None:
        """Run a command to its end. Raises Rejected if it fails."""
        if await asyncio.to_thread(self._run(host, words).wait):
            raise Rejected(self._with_output(host, f"failed in `{words}`"))

    def _switch_all_off(self) -> None:
        for host in (RESTORED, *reversed(HOSTS)):
            self._network.switch_off(host)

    async def _boot_all(self, hosts: Sequence[int]) -> None:
        for host in hosts:
            self._boot(host)
        await self.wait_until_healthy(hosts, finalized=0)

    def _boot(self, host: int) -> None:
        sources = " ".join(f"--follow {url_of(producer)}" for producer in PRODUCERS)
        member = f"run {_SETTINGS} --slaves 1 --host {address(host)} {sources}"
        words = member if host in MEMBERS else "run-host --bundle cluster.tgz"
        self._launchers[host] = self._run(host, words)
        self.meter.watch(self._launchers[host].pid)

    def _run(self, host: int, words: str) -> subprocess.Popen[bytes]:
        command, home = (*COMMAND, *words.split()), self._home(host)
        with self._output(host).open("ab") as log:
            return self._network.run(host, command, cwd=home, stdout=log, stderr=log)

    def _home(self, host: int) -> Path:
        return self._folder / address(host)

    def _output(self, host: int) -> Path:
        return self._folder / f"{address(host)}.output"

    def _with_output(self, host: int, words: str) -> str:
        return with_output(f"{address(host)} {words}", self._output(host))


async def _trouble(host: int, finalized: int) -> str:
    """Return why `host` isn't healthy, or "". With `finalized` above 0, that block must be finalized, too."""
    calls: list[Call] = [("qp_getCluster", []), ("eth_getBlockByNumber", ["finalized", False])]
    try:
        view, block = await ask(host, calls)
    except (Rejected, Unavailable) as error:
        return str(error)
    if not finalized:  # `status` would miss the members
        return str(view["trouble"] or "")
    if problems := texts_of(problem_topics(Findings.read(view), time.time())):
        return " ".join(problems)
    return "" if int(block["number"], 16) >= finalized else f"block {finalized} isn't finalized"


def warm_up(access: Access) -> None:
    """Fill etcd's memory before a run. Raises Unavailable.

    A member keeps its last 6,000 Raft entries in memory. With a block a second, that would grow for nearly the whole
    run, and look like a leak. So this sends transactions whose condition fails: Raft logs them, but no key changes.
    """
    with closing(Etcd(access)) as etcd:
        for _ in range(ENTRIES):
            etcd.commit([was_created(_KEY, 1)], [put(_KEY, bytes(ENTRY_BYTES))], [], TIMEOUT_MS)
