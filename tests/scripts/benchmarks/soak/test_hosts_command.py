"""A run on hosts refuses bad options, and names what no fault explains. tests/system/hosts has a whole one."""

import asyncio
import math
import time
from collections import Counter
from contextlib import contextmanager
from unittest.mock import AsyncMock

import pytest
from benchmarks.command import main
from benchmarks.soak import hosts_command
from benchmarks.soak.consortium import RESTORED
from benchmarks.soak.faults import Fault, Kind
from benchmarks.soak.proxy import Failure
from click.testing import CliRunner

from tests.scripts.benchmarks.soak.backup_view import view


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ("", "need etcd"),
        ("--shards 3", "'3' is not one of"),
        ("--seconds 119", "a fault needs --seconds 120"),
        ("--keep .", "exists already"),
    ],
)
def test_the_refusal_names_the_cause(options, reason, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    done = CliRunner().invoke(main, f"soak-hosts --keep kept {options}")
    assert (done.exit_code, reason in done.output, [*tmp_path.iterdir()]) == (2, True, [])


class Hosts:
    """Each has one process. A pause ends it, too, and a request fails before and during each fault."""

    def __init__(self):
        self.pids = Counter()
        self.run = hosts_command._Run(self, None, 1)

    def processes(self, host):
        return {"slave-0": self.pids[host]}

    async def wait_until_healthy(self, *_, **__):
        pass

    @contextmanager
    def injecting(self, fault):
        self.pids[fault.host] += 1
        self.run.proxy.repeated += [
            Failure(0, 0, "before"),
            Failure(0, time.monotonic(), "during"),
        ]
        yield


def test_restarts_and_failed_requests_are_named_unless_a_fault_explains_them(monkeypatch):
    monkeypatch.setattr(hosts_command, "ask", AsyncMock(return_value=[]))
    run = Hosts().run
    asyncio.run(run._inject_faults([Fault(2, Kind.KILLED, 0), Fault(3, Kind.PAUSED, 0)], 0))
    run.proxy.repeated.append(Failure(math.inf, math.inf, "after"))
    assert run.misses() == [
        "2 × without a fault: before",
        "1 × without a fault: after",
        "1 × slave-0 exited unexpectedly at 10.0.0.3",
    ]


def test_only_etcd_may_exit_and_only_on_a_disk_that_refuses_writes(monkeypatch):
    monkeypatch.setattr(hosts_command, "ask", AsyncMock(return_value=[]))
    monkeypatch.setattr(
        Hosts, "processes", lambda self, host: dict.fromkeys(("etcd", "slave"), self.pids[host])
    )
    run = Hosts().run
    kinds = {2: Kind.DISK_FULL, 3: Kind.DISK_READ_ONLY, 5: Kind.DISK_HANGING}
    asyncio.run(run._inject_faults([Fault(*fault, 0) for fault in kinds.items()], 0))
    exits = [miss.split()[2::4] for miss in run.misses() if "exited" in miss]
    assert exits == [
        ["slave", "10.0.0.2"],
        ["slave", "10.0.0.3"],
        ["etcd", "10.0.0.5"],
        ["slave", "10.0.0.5"],
    ]


@pytest.mark.parametrize(
    ("restored", "lag_s", "complaints"),
    [
        ({}, 10, []),
        ({}, 11, ["without a fault: the backup was 11 s behind"]),
        ({"0x1": None}, 0, ["1 × a receipt is gone or has changed at the restored cluster"]),
        ({"alice": "0x1"}, 0, ["1 × the nonces are wrong at the restored cluster"]),
    ],
)
def test_the_restored_chain_is_compared_with_all_of_the_run(
    restored, lag_s, complaints, monkeypatch
):
    receipts = {name: {"transactionHash": name, "status": "0x1"} for name in ("0x1", "0x2")}

    async def ask(host, calls):
        answers = receipts | {"alice": "0x2"} | (restored if host == RESTORED else {})
        return [answers[params[0]] for _, params in calls]

    views = [[view(1, 0, lag_s)], [view(2, 1)]]
    monkeypatch.setattr(hosts_command, "ask", ask)
    monkeypatch.setattr(hosts_command.Proxy, "send_batch", AsyncMock(side_effect=views))
    monkeypatch.setattr("benchmarks.soak.backup.POLL_S", 0)
    hosts = Hosts()
    hosts.restore, run, ledger = AsyncMock(), hosts.run, hosts.run.visitors.ledger
    for name, receipt in receipts.items():
        ledger.accept(name, "alice", 0)
        ledger.record_block([receipt])
        ledger.head += 1
        asyncio.run(run._compare_receipts())
    asyncio.run(run.check_backup())
    hosts.restore.assert_awaited_once_with(0)
    assert ledger.flaws() + run.misses() == complaints
    assert run.backup_outcome() == (lag_s, lag_s, 2, 2)
