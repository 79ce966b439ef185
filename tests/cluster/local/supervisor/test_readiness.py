"""A cluster is ready when its own admin port, every slave and every shard respond."""

import asyncio
import math
from collections.abc import Mapping
from typing import Any

import pytest

from cluster.local.supervisor.readiness import Readiness, StartFailures
from cluster.runtime.exit_status import ProcessExit
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.answers.samples import whole
from tests.patience import PATIENCE_S

ALL = {"slaves": [{"name": "slave-0", "connected": True}], "shards": [{}, {}]}
BALANCES = {f"0x{shard:040x}": "0x0" for shard in range(2)}


class Port:
    """Answers the given methods and refuses all others."""

    def __init__(self, answers: Mapping[str, Any], refusal: Exception | None = None) -> None:
        self._answers = answers
        self._refusal = refusal or Unavailable("not yet")

    async def call(self, method: str, *params: Any) -> Any:
        key = params[0] if params else method
        if key not in self._answers:
            raise self._refusal
        return (
            whole(AdminStatus, self._answers[key]) if key == "admin_status" else self._answers[key]
        )


@pytest.mark.parametrize(
    ("admin", "public", "missing"),
    [
        ({}, BALANCES, "the master is not responding"),
        (
            {"admin_status": ALL | {"slaves": [{"name": "slave-0", "connected": False}]}},
            BALANCES,
            "slave-0 is not connected",
        ),
        ({"admin_status": ALL}, {f"0x{0:040x}": "0x0"}, "shard 1 is not responding"),
        ({"admin_status": ALL}, BALANCES, None),
    ],
)
def test_missing_parts_are_named(
    admin: Mapping[str, Any], public: Mapping[str, Any], missing: str
) -> None:
    readiness: Any = Readiness(Port(admin), Port(public))  # type: ignore[arg-type]
    assert run_steadily(readiness.wait(0)) == missing


@pytest.mark.parametrize(
    ("own", "missing"), [("slave-0", None), ("slave-1", "slave-1 is not connected")]
)
def test_a_host_that_joins_waits_only_for_its_own_slaves(own: str, missing: str) -> None:
    slaves = [{"name": "slave-0", "connected": True}, {"name": "slave-1", "connected": False}]
    admin = Port({"admin_status": ALL | {"slaves": slaves}})
    readiness = Readiness(admin, Port(BALANCES), awaited={own})  # type: ignore[arg-type]
    assert run_steadily(readiness.wait(0)) == missing


def test_another_cluster_on_the_same_ports_is_not_mistaken_for_this_one() -> None:
    """The other cluster serves the same chain, but refuses this cluster's token."""
    other_cluster = Port({}, Rejected("malformed token"))
    readiness = Readiness(other_cluster, Port(BALANCES))  # type: ignore[arg-type]
    assert run_steadily(readiness.wait(0)) == "the master is not responding"
    assert readiness.cluster is None


CRASH, FULL_DISK = ProcessExit(1, "", "AttributeError: no symbol"), ProcessExit(1, "no room")
KILL = ProcessExit(-9, "")
KINDS = {name: name[:-2] for name in ("master-0", "master-1", "slave-0", "slave-1", "gateway-0")}


def outcome(ends: Mapping[str, list[ProcessExit]], timeout_s: float, *, has_master: bool) -> str:
    """What a wait says after these ends. A slave that has ended is away."""
    failures = StartFailures(KINDS)
    for name, its_ends in ends.items():
        for ended in its_ends:
            failures.take(name, ended)
    slaves = [{"name": name, "connected": name not in ends} for name in ("slave-0", "slave-1")]
    admin = Port({"admin_status": ALL | {"slaves": slaves}} if has_master else {})
    readiness = Readiness(admin, Port(BALANCES))  # type: ignore[arg-type]
    try:
        return run_steadily(
            asyncio.wait_for(readiness.wait(timeout_s, failures=failures), PATIENCE_S)
        )
    except Unavailable as error:
        return f"Error: {error}"


@pytest.mark.parametrize(
    ("names", "ended", "said"),
    [
        (
            "master-0 master-1",
            FULL_DISK,
            "Error: the cluster can't start, because master-0 exited: no room",
        ),
        (
            "slave-0 slave-1",
            CRASH,
            "Error: the cluster can't start, because slave-0 exited with status 1: Attr",
        ),
        ("slave-0 slave-1", FULL_DISK, "slave-0 exited: no room"),
        ("slave-1", CRASH, "slave-1 exited with status 1: AttributeError: no symbol"),
    ],
)
def test_nobody_waits_for_processes_that_keep_dying(
    names: str, ended: ProcessExit, said: str
) -> None:
    ends = {name: [ended] * 2 for name in names.split()}
    assert outcome(ends, math.inf, has_master="master" not in names).startswith(said)


@pytest.mark.parametrize("ends", [[CRASH], [KILL, KILL], [CRASH, CRASH, KILL, CRASH]])
def test_a_process_that_may_still_come_is_waited_for(ends: list[ProcessExit]) -> None:
    both = {"slave-0": ends, "slave-1": ends}
    assert outcome(both, 0, has_master=True) == "slave-0 is not connected"


def test_a_cluster_does_not_start_without_a_gateway() -> None:
    said = outcome(
        {"gateway-0": [ProcessExit(1, "no certificate")] * 2}, math.inf, has_master=False
    )
    assert said == "Error: the cluster can't start, because gateway-0 exited: no certificate"


def test_a_timeout_names_a_process_that_keeps_dying() -> None:
    said = outcome({"master-1": [FULL_DISK] * 2}, 0, has_master=False)
    assert said == "Error: the master is not responding, and master-1 exited: no room"
