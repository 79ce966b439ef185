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
from benchmarks.soak.faults import Fault, Kind
from benchmarks.soak.proxy import Failure
from click.testing import CliRunner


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

    async def until_well(self, *_, **__):
        pass

    @contextmanager
    def suffering(self, fault):
        self.pids[fault.host] += 1
        self.run.proxy.repeated += [
            Failure(0, 0, "before"),
            Failure(0, time.monotonic(), "during"),
        ]
        yield


def test_restarts_and_failed_requests_are_named_unless_a_fault_explains_them(monkeypatch):
    monkeypatch.setattr(hosts_command, "ask", AsyncMock(return_value=[]))
    run = Hosts().run
    asyncio.run(run._inflict([Fault(2, Kind.KILLED, 0), Fault(3, Kind.PAUSED, 0)], 0))
    run.proxy.repeated.append(Failure(math.inf, math.inf, "after"))
    assert run.misses() == [
        "2 × without a fault: before",
        "1 × without a fault: after",
        "1 × slave-0 has ended by itself at 10.0.0.3",
    ]
