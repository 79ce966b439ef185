"""A mixed load with reads on three hosts with members, for hours, with a continuous backup and faults."""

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
from benchmarks.soak.backup import LAG_S_MAX, BackupMonitor
from benchmarks.soak.consortium import HOSTS, KEPT_S, RESTORED, Consortium, ask, url_of
from benchmarks.soak.faults import (
    FAILING_WRITES,
    MEMBERS,
    PRODUCERS,
    Fault,
    Interval,
    Kind,
    overlaps,
    plan,
)
from benchmarks.soak.ledger import Ledger, Receipt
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
    """The effect of a fault on the clients."""

    fault: Fault
    recovery_s: float
    """From the fault's end until all hosts were healthy."""
    longest_wait_s: float


class BackupOutcome(NamedTuple):
    """How the continuous backup has done. The lags are those that the cluster has reported."""

    worst_lag_s: int
    worst_lag_without_fault_s: int
    full_backups: int
    restored_receipts: int
    """The receipts of the restored chain that were compared with the ledger: one of each block with transactions."""


@benchmark("soak-hosts")
@count_option("--seconds", 7_200, "seconds that the load lasts: two periods or more", least=PARTS)
@count_option("--rate", 15, "transactions a second")
@count_option("--users", 2_000, "users, who take turns", least=100)
@shards_option()
@count_option(
    "--period", 60, "seconds between two faults. A fault lasts up to half as long", least=2
)
@number_option("--seed", 1, "Chooses the faults.", 0, None)
@click.option(
    "--keep", type=UserPath(), help="A new folder that keeps the hosts' data, logs and backup."
)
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
    """Send a mixed load from wallets to three hosts with three members, while one host at a time fails.

    A producer runs on three hosts, and each member on a host of its own. All prune old blocks. The hosts are network
    namespaces on this machine, with disk images that the run makes and deletes. So this needs root, and also ip,
    mkfs.ext4, etcd and npm. The clients, their checks and the rules for memory, open files, rate and CPU time are
    those that `scripts/bench soak --help` describes, but the chain makes one block a second.

    In each period, one host is killed, paused or cut off from the others, or its disk is full, read-only or hanging.
    Then the fault ends, a killed host is started again, and nobody does anything else. If a request fails, it is
    repeated on another host, as behind a load balancer. A transaction whose answer was lost is repeated with the same
    bytes, and counts as accepted if the next host knows it. An accepted one is never sent again, and a refusal or a
    wrong answer is never retried.

    After each fault, `status` must find no problem any more, `finalized` must advance, and all six hosts must have
    the receipts that the clients got. Between faults, no request may fail. No host may report an outdated latest
    block or pending nonce, and no log may have a traceback. In the end, each host must pass `audit`.

    No process may exit by itself, except etcd on a disk that refuses writes. A restart would hide a leak, so one of
    the producer's hosts and one member are never killed, and their disks only hang. A host's memory rises and falls
    with the number of shards that it leads, so the last quarter is compared with the highest before it. Where several
    hosts run the same kind of process, the highest level is judged. etcd keeps its last 6,000 Raft entries in memory.
    Blocks would take most of the run to fill that, so the run first fills it with entries that change nothing.

    The CPU time is the sum over all hosts, and a killed one's counts until it is killed. Faults add noise, and a cost
    that a restart resets grows mostly on the two hosts that are never killed, so the rule finds less than in `soak`.

    The producer keeps a continuous backup in a folder, with a full backup every quarter of an hour. The run prints
    the worst lag that the cluster has reported, and fails if that exceeds ten seconds without a fault. In the end, it
    kills all hosts, verifies the backup, and restores it from the first full backup, which executes every block
    again. The restored chain must have every sender's nonce, and the same receipts as the clients: one is compared
    for each block, and its block hash covers the others.
    """
    if keep and keep.exists():
        raise InvalidInput(f"{keep} exists already; --keep needs a new folder")
    if seconds < 2 * period:
        raise InvalidInput(f"a fault needs --seconds {2 * period}, or a shorter --period")
    check_installed()
    traffic = Traffic(LOADS["mix"], shards, addresses(users))
    genesis = orjson.loads(traffic.genesis(shards)) | {"min_epoch_ms": MIN_EPOCH_MS}
    with scratch_folder() as scratch, Network(len(HOSTS) + 1) as network:
        hosts = Consortium(network, keep or scratch)
        with hosts.with_disks(keep_files=keep is not None):
            uvloop.run(hosts.start(genesis))
            run = _Run(hosts, traffic, rate)
            with run.visitors.ledger.recording_errors():
                uvloop.run(run.load(seconds, plan(seed, period / 2), period))
                uvloop.run(run.check_hosts(seconds))
                uvloop.run(run.check_backup())
            results.flaws.extend(f"{log} has a traceback" for log in hosts.logs_with_tracebacks())
    _show_run(results, run)


def _show_run(results: Results, run: _Run) -> None:
    """Save, print and judge what `run` has found."""
    repeated = Counter(failure.reason for failure in run.proxy.repeated)
    backup = run.backup_outcome()
    results.saved.update(faults=run.outcomes, repeated=repeated, backup=backup)
    results.misses.extend(run.misses())
    _show_faults(results, run.outcomes)
    labels = (
        "worst lag, s",
        "worst lag without a fault, s",
        "full backups",
        "restored receipts compared",
    )
    results.show("the continuous backup", ("", "measured"), zip(labels, backup, strict=True))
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
        self._backup: Final = BackupMonitor(self.proxy.send_batch)
        self._fault_intervals: Final[list[Interval]] = []
        """For each fault, the time from its start until all hosts were healthy again."""
        self._pids: Final = {host: hosts.processes(host) for host in HOSTS}
        self._restarts: Final[list[str]] = []
        self._checked_receipts: Final[list[Receipt]] = []
        """One receipt of each block, once it has been compared with those of all hosts."""
        self._restored_receipts = 0

    def misses(self) -> list[str]:
        """Return what no fault explains: failed requests, processes that exited, and a lagging backup."""
        failed = (
            f"without a fault: {failure.reason}"
            for failure in self.proxy.repeated
            if not overlaps((failure.began_s, failure.ended_s), self._fault_intervals)
        )
        counts = Counter([*failed, *self._restarts])
        misses = [f"{count:,} × {message}" for message, count in counts.items()]
        if (lag_s := self._backup.worst_lag_s(self._fault_intervals)) > LAG_S_MAX:
            misses.append(f"without a fault: the backup was {lag_s} s behind")
        return misses

    def backup_outcome(self) -> BackupOutcome:
        lags_s = self._backup.worst_lag_s(), self._backup.worst_lag_s(self._fault_intervals)
        return BackupOutcome(*lags_s, len(self._backup.full_blocks), self._restored_receipts)

    async def load(self, seconds: int, faults: Iterator[Fault], period_s: int) -> None:
        """Send the load and inject the faults, once the first full backup is verified."""
        await self._backup.wait_until_restorable(0)
        async with self.proxy.pool(self.visitors.per_s) as send, asyncio.TaskGroup() as tasks:
            monitors = [
                tasks.create_task(self.proxy.check_health(url_of(host))) for host in PRODUCERS
            ]
            monitors.append(tasks.create_task(self._backup.run()))
            injecting = tasks.create_task(
                self._inject_faults(islice(faults, seconds // period_s - 1), period_s)
            )
            tasks.create_task(
                sample_for(seconds, self._processes, self._hosts.meter, self._ledger, self.samples)
            )
            await self.visitors.run(seconds, send)
            await injecting
            for monitor in monitors:
                monitor.cancel()

    async def check_hosts(self, seconds: int) -> None:
        """Check that every host has all transactions in its state, passes an audit, and has pruned."""
        await self._compare_receipts()
        self._record_restarts()
        for host in HOSTS:
            await self._compare_nonces(host, address(host))
            (kept,) = await ask(host, [("eth_capabilities", [])])
            if seconds >= 2 * KEPT_S and kept["blocks"]["oldestBlock"] == "0x0":
                self._ledger.errors[f"nothing was pruned at {address(host)}"] += 1
            await self._hosts.run_command(host, "audit")

    async def check_backup(self) -> None:
        """Kill all hosts, verify and restore the backup, and compare the restored chain with the ledger."""
        await self._backup.wait_until_restorable(self._ledger.head)
        # The hosts have pruned, so only the first full backup leads to all receipts.
        await self._hosts.restore(min(self._backup.full_blocks))
        receipts, where = self._checked_receipts, "the restored cluster"
        self._ledger.check_receipts(where, receipts, await _fetch_receipts(RESTORED, receipts))
        await self._compare_nonces(RESTORED, where)
        self._restored_receipts = len(receipts)

    async def _inject_faults(self, faults: Iterator[Fault], period_s: int) -> None:
        """Inject a fault in each period, but never before all hosts are healthy again."""
        next_s = time.monotonic() + period_s / 2
        await asyncio.sleep(period_s / 2)
        for fault in faults:
            next_s += period_s
            message = f"{address(fault.host)}: {fault.kind} for {fault.seconds:.1f} s"
            console.print(f"{time.strftime('%T', time.gmtime())} UTC: {message}", style="dim")
            self._fault_intervals.append((began_s := time.monotonic(), math.inf))
            with self._hosts.injecting(fault):
                await asyncio.sleep(fault.seconds)
            ended_s = time.monotonic()
            await self._hosts.wait_until_healthy(HOSTS, finalized=self._ledger.head + 1)
            healthy_s = time.monotonic()
            self._fault_intervals[-1] = began_s, healthy_s
            if fault.kind is Kind.KILLED:
                self._pids[fault.host] = self._hosts.processes(fault.host)
            await self._compare_receipts()
            await asyncio.sleep(next_s - time.monotonic())
            self._record_restarts(
                etcd_may_exit=fault.host if fault.kind in FAILING_WRITES else None
            )
            wait_s = self._ledger.pop_longest_wait_s()
            self.outcomes.append(Outcome(fault, healthy_s - ended_s, wait_s))
            message = f"healthy after {healthy_s - ended_s:.0f} s; a receipt took {wait_s:.0f} s"
            lines = message, *self._ledger.errors, *self.misses()
            console.print("\n".join(lines), style="dim", markup=False, soft_wrap=True)

    async def _compare_receipts(self) -> None:
        receipts = self._ledger.pop_receipts()
        await self._hosts.wait_until_healthy(HOSTS, finalized=self._ledger.head)
        for host in HOSTS:
            stored = await _fetch_receipts(host, receipts)
            self._ledger.check_receipts(address(host), receipts, stored)
        self._checked_receipts.extend(receipts)

    async def _compare_nonces(self, host: int, where: str) -> None:
        nonces = self._ledger.nonces
        calls = [("eth_getTransactionCount", [sender, "latest"]) for sender in nonces]
        if await ask(host, calls) != list(map(hex, nonces.values())):
            self._ledger.errors[f"the nonces are wrong at {where}"] += 1

    def _record_restarts(self, etcd_may_exit: int | None = None) -> None:
        """Record the processes that have exited since the last call, except etcd on the host `etcd_may_exit`."""
        for host, before in self._pids.items():
            now = self._pids[host] = self._hosts.processes(host)
            self._restarts.extend(
                f"{name} exited unexpectedly at {address(host)}"
                for name, pid in before.items()
                if now.get(name) != pid and not (host == etcd_may_exit and name.startswith("etcd"))
            )

    def _processes(self) -> Processes:
        """Return all processes, named so that those of one kind are judged together, because leaders change."""
        return {
            f"{_owner(host)}'s {name.partition('-')[0]} ({name} at {address(host)})": pid
            for host in HOSTS
            for name, pid in self._hosts.processes(host).items()
        }


async def _fetch_receipts(host: int, receipts: Sequence[Receipt]) -> list[Receipt | None]:
    """Return what `host` answers for the transactions of `receipts`."""
    hashes = (receipt["transactionHash"] for receipt in receipts)
    return await ask(
        host, [("eth_getTransactionReceipt", [transaction]) for transaction in hashes]
    )


def _owner(host: int) -> str:
    return "member" if host in MEMBERS else "producer"


def _show_faults(results: Results, outcomes: Sequence[Outcome]) -> None:
    rows = []
    for hosts in (PRODUCERS, MEMBERS):
        for kind in Kind:
            if some := [
                outcome
                for outcome in outcomes
                if outcome.fault.host in hosts and outcome.fault.kind is kind
            ]:
                times = (
                    [outcome.longest_wait_s for outcome in some],
                    [outcome.recovery_s for outcome in some],
                )
                cells = (f"{median(seconds):.0f} / {max(seconds):.0f}" for seconds in times)
                rows.append((f"a {_owner(hosts[0])}'s host: {kind}", len(some), *cells))
    headings = "", "times", "longest wait for a receipt, s", "recovery after its end, s"
    results.show("faults, with the median and the worst", headings, rows)
