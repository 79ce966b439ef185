"""A mixed load with reads on three hosts with members, for hours, while one host after the other fails."""

from __future__ import annotations

import asyncio
import math
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

import click
import orjson
import uvloop

from benchmarks.distant.namespaces import Network, address
from benchmarks.local_cluster import scratch_folder
from benchmarks.options import count_option, shards_option
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS, Traffic
from benchmarks.results import Results, benchmark, console
from benchmarks.soak.consortium import HOSTS, KEPT_S, Consortium, ask, url_of
from benchmarks.soak.faults import MEMBERS, PRODUCERS, Fault, Kind, plan
from benchmarks.soak.ledger import Ledger
from benchmarks.soak.proxy import Proxy
from benchmarks.soak.samples import PARTS, Processes, Sample, sample_for, show
from benchmarks.soak.visitors import Visitors
from cluster.command_line.options import UserPath
from cluster.commands.loadtest.options import number_option
from cluster.local.directory.etcd_member import check_installed
from quarkparsec.errors import InvalidInput

MIN_EPOCH_MS: Final = 1_000
"""Every block costs each of the six hosts some time, and all must fit on two cores."""


class Outcome(NamedTuple):
    """What a fault has meant for the clients."""

    fault: Fault
    recovery_s: float
    """From the fault's end until all hosts were well."""
    longest_wait_s: float


@benchmark("soak-hosts")
@count_option("--seconds", 7_200, "seconds that the load lasts: two periods or more", least=PARTS)
@count_option("--rate", 30, "transactions a second")
@count_option("--users", 2_000, "users, who take turns", least=100)
@shards_option()
@count_option(
    "--period", 60, "seconds between two faults. A fault lasts up to half as long", least=2
)
@number_option("--seed", 1, "Chooses the faults.", 0, None)
@click.option("--keep", type=UserPath(), help="A new folder that keeps the hosts' data and logs.")
def soak_hosts(
    results: Results,
    seconds: int,
    rate: int,
    users: int,
    shards: int,
    period: int,
    seed: int,
    keep: Path | None,
) -> None:
    """Send a mixed load with reads to three hosts with three members. Kill, pause and cut off one host at a time.

    It fails if a transaction or a receipt is lost, if a host needs help, if the rate falls, or if memory or open
    files grow. The hosts are network namespaces of this machine, so this needs root, and also ip, etcd and npm.
    """
    if keep and keep.exists():
        raise InvalidInput(f"{keep} exists already; --keep needs a new folder")
    if seconds < 2 * period:
        raise InvalidInput(f"a fault needs --seconds {2 * period}, or a shorter --period")
    check_installed()
    faults = islice(plan(seed, period / 2), seconds // period - 1)
    traffic = Traffic(LOADS["mix"], shards, addresses(users))
    genesis = orjson.loads(traffic.genesis(shards)) | {"min_epoch_ms": MIN_EPOCH_MS}
    with scratch_folder() as scratch, Network(len(HOSTS)) as network:
        hosts = Consortium(network, keep or scratch)
        uvloop.run(hosts.start(genesis))
        run = _Run(hosts, traffic, rate)
        with run.visitors.ledger.taking_errors():
            uvloop.run(run.load(seconds, faults, period))
            uvloop.run(run.check_the_end(seconds))
        results.flaws.extend(f"{log} has a traceback" for log in hosts.logs_with_tracebacks())
    repeated = Counter(failure.reason for failure in run.proxy.repeated)
    results.saved.update(faults=run.outcomes, repeated=repeated)
    results.misses.extend(run.misses())
    _show_faults(results, run.outcomes)
    show(results, run.visitors, run.samples, had_faults=True)


class _Run:
    """The load, the faults and the checks."""

    def __init__(self, hosts: Consortium, traffic: Traffic, rate: int) -> None:
        self._hosts: Final = hosts
        self._ledger: Final = Ledger()
        self.proxy: Final = Proxy([url_of(host) for host in PRODUCERS], self._ledger)
        self.visitors: Final = Visitors(self.proxy.send_batch, self._ledger, traffic, rate)
        self.samples: Final[list[Sample]] = []
        self.outcomes: Final[list[Outcome]] = []
        self._troubled_s: Final[list[tuple[float, float]]] = []
        """When each fault began, and when all hosts were well again."""
        self._pids: Final = {host: hosts.processes(host) for host in HOSTS}
        self._restarts: Final[list[str]] = []

    def misses(self) -> list[str]:
        """The requests that failed while all hosts were well, and the processes that ended without being killed."""
        failed = (failure.reason for failure in self.proxy.repeated if not failure.overlaps(self._troubled_s))
        found = Counter([*(f"without a fault: {why}" for why in failed), *self._restarts])
        return [f"{count:,} × {words}" for words, count in found.items()]

    async def load(self, seconds: int, faults: Iterator[Fault], period_s: int) -> None:
        async with asyncio.TaskGroup() as tasks:
            checks = [tasks.create_task(self.proxy.check_health(url_of(host))) for host in PRODUCERS]
            tasks.create_task(self._inflict(faults, period_s))
            tasks.create_task(sample_for(seconds, self._processes, self._ledger, self.samples))
            await self.visitors.run(seconds)
            for check in checks:
                check.cancel()

    async def check_the_end(self, seconds: int) -> None:
        """Every host must have all transactions in its state, pass an audit, and have pruned."""
        await self._compare_receipts()
        self._notice_restarts()
        nonces, errors = self._ledger.nonces, self._ledger.errors
        for host in HOSTS:
            found = await ask(host, [("eth_getTransactionCount", [sender, "latest"]) for sender in nonces])
            if found != list(map(hex, nonces.values())):
                errors[f"the nonces are wrong at {address(host)}"] += 1
            (kept,) = await ask(host, [("eth_capabilities", [])])
            if seconds >= 2 * KEPT_S and kept["blocks"]["oldestBlock"] == "0x0":
                errors[f"nothing was pruned at {address(host)}"] += 1
            await self._hosts.finish(host, "audit")

    async def _inflict(self, faults: Iterator[Fault], period_s: int) -> None:
        """Begin a fault in each period, but never before all hosts are well again."""
        next_s = time.monotonic() + period_s / 2
        await asyncio.sleep(period_s / 2)
        for fault in faults:
            next_s += period_s
            words = f"{address(fault.host)} is {fault.kind} for {fault.seconds:.1f} s"
            console.print(f"{time.strftime('%T', time.gmtime())} UTC: {words}", style="dim")
            self._troubled_s.append((began_s := time.monotonic(), math.inf))
            with self._hosts.suffering(fault):
                await asyncio.sleep(fault.seconds)
            ended_s = time.monotonic()
            await self._hosts.until_well(HOSTS, finalized=self._ledger.head + 1)
            well_s = time.monotonic()
            self._troubled_s[-1] = began_s, well_s
            if fault.kind is Kind.KILLED:
                self._pids[fault.host] = self._hosts.processes(fault.host)
            await self._compare_receipts()
            await asyncio.sleep(next_s - time.monotonic())
            self._notice_restarts()
            wait_s = self._ledger.pop_longest_wait_s()
            self.outcomes.append(Outcome(fault, well_s - ended_s, wait_s))
            words = f"well after {well_s - ended_s:.0f} s; a receipt took {wait_s:.0f} s"
            lines = words, *self._ledger.errors, *self.misses()
            console.print("\n".join(lines), style="dim", markup=False, soft_wrap=True)

    async def _compare_receipts(self) -> None:
        given = self._ledger.pop_receipts()
        await self._hosts.until_well(HOSTS, finalized=self._ledger.head)
        calls = [("eth_getTransactionReceipt", [receipt["transactionHash"]]) for receipt in given]
        for host in HOSTS:
            self._ledger.check_receipts(address(host), given, await ask(host, calls))

    def _notice_restarts(self) -> None:
        for host, before in self._pids.items():
            now = self._pids[host] = self._hosts.processes(host)
            ended = (name for name, pid in before.items() if now.get(name) != pid)
            self._restarts.extend(
                f"{name} has ended by itself at {address(host)}" for name in ended
            )

    def _processes(self) -> Processes:
        """Leaders change, so the processes of one kind are judged together."""
        return {
            f"{_owner(host)}'s {name.partition('-')[0]} ({name} at {address(host)})": pid
            for host in HOSTS
            for name, pid in self._hosts.processes(host).items()
        }


def _owner(host: int) -> str:
    return "member" if host in MEMBERS else "producer"


def _show_faults(results: Results, outcomes: Sequence[Outcome]) -> None:
    rows = []
    for hosts in (PRODUCERS, MEMBERS):
        for kind in Kind:
            if some := [outcome for outcome in outcomes if outcome.fault.host in hosts and outcome.fault.kind is kind]:
                times = [outcome.longest_wait_s for outcome in some], [outcome.recovery_s for outcome in some]
                cells = (f"{median(seconds):.0f} / {max(seconds):.0f}" for seconds in times)
                rows.append((f"a {_owner(hosts[0])}'s host is {kind}", len(some), *cells))
    headings = "", "times", "longest wait for a receipt, s", "from its end until all is well, s"
    results.show("faults, with the median and the worst", headings, rows)
