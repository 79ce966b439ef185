"""Gateways hear from the master who is there, and what the replicas do."""

import asyncio
from pathlib import Path

import pytest

from cluster.bus.connection import connect
from quarkparsec.wire.health import (
    Condition,
    ProcessView,
    ReplicaStage,
    SlaveReport,
    StandbyReport,
)
from quarkparsec.wire.session import Role
from tests.cluster.bus.peers import Recorder
from tests.cluster.moving_cluster import running, until
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

pytestmark = pytest.mark.slow


def test_a_gateway_hears_who_is_there_and_what_the_replicas_do(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity) as cluster:
            root = cluster.router.root

            def slaves() -> list[ProcessView]:
                return [one for one in root.cluster_health.processes if one.kind == "slave"]

            await until(
                lambda: all(one.away_since_s is None for one in slaves()) and slaves() != []
            )
            await until(
                lambda: (
                    {one.stage for shard in root.cluster_health.replicas for one in shard}
                    == {ReplicaStage.LEADING}
                )
            )

    run_steadily(scene())


def test_a_process_that_connects_is_shown_before_the_next_tick(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.master.leading.CLOCK_READ_MS", 10**9)

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:

            def connected():
                processes = cluster.router.root.cluster_health.processes
                return {one.name for one in processes if one.away_since_s is None}

            await until(lambda: connected() == {"master-0", "slave-0", "slave-1"})

    run_steadily(scene())


@pytest.mark.parametrize(
    ("role", "report"),
    [(Role.GATEWAY, SlaveReport([], Condition())), (Role.SLAVE, StandbyReport(1))],
)
def test_a_report_of_another_kind_of_process_ends_its_connection(
    tmp_path: Path, role: Role, report: SlaveReport | StandbyReport
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        async with running(identity):
            where, credentials = identity.config.masters[0], identity.credentials(role, "slave-0")
            stranger = await connect(where.host, where.port, credentials, Recorder())
            stranger.notify(report)
            await asyncio.wait_for(stranger.lost.wait(), PATIENCE_S)

    run_steadily(scene())
