"""A transaction that starves in a slave's pool shows at a gateway, also while no blocks come."""

from pathlib import Path

import pytest

from cluster.commands.operating.diagnosis import Findings, problem_topics, texts_of
from cluster.gateway.cluster_node import ClusterNode
from cluster.metrics.catalogue import Metric
from cluster.slave import process
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.methods.qp import get_cluster
from quarkparsec.jsonrpc.pages import page
from quarkparsec.root.schedule import Schedule
from quarkparsec.shard.txpool import starvation
from quarkparsec.wire.health import Measurements, ReadMeasurements
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import ALICE, BOB, admit, make_identity, running, transfer
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow


def test_health_status_and_metrics_tell_of_a_starving_transaction_until_it_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(starvation, "STARVING_MS", 1_000)
    monkeypatch.setattr(process, "REPORT_MS", 50)
    identity, payment = make_identity(tmp_path), transfer(ALICE, BOB)
    words = f"0x{keccak(payment).hex()} could run, but has waited for"

    async def scene() -> None:
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "test")
            await until(lambda: page(node, "/health", "").status == 200)
            with monkeypatch.context() as stalled:
                stalled.setattr(Schedule, "due_ms", lambda *_: None)
                await admit(admission, payment)
                await until(lambda: page(node, "/health", "").status == 503)
                assert page(node, "/health", "").text.startswith(f"shard 2: transaction {words}")
                (problem,) = texts_of(problem_topics(Findings.read(await get_cluster(node)), 0))
                assert problem.startswith(f"Transactions are starved in shard 2: {words}")
                answer = await router.slaves.request("slave-0", ReadMeasurements(), Measurements)
                waits = {
                    each.labels[1]: each.value >= 1
                    for each in answer.values
                    if each.metric == Metric.POOL_WAIT_SECONDS.name
                }
                assert waits == {"0": False, "2": True}
            await until(lambda: page(node, "/health", "").status == 200)

    run_steadily(scene())
