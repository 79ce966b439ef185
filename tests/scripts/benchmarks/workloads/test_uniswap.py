"""Uniswap's swaps succeed on a real cluster, and their contracts are where the load says."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from typing import Any

import pytest
from benchmarks.bursts import Bursts
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.workloads import deploying
from benchmarks.workloads.applications import APPLICATIONS
from benchmarks.workloads.safes import Safes
from benchmarks.workloads.separate_pairs import SeparatePairs

from cluster.commands.loadtest.workload import Action
from quarkparsec.errors import Rejected

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(shutil.which("npm") is None, reason="Uniswap's contracts come from npm"),
]


@pytest.fixture(scope="module")
def local() -> Iterator[LocalCluster]:
    with running_cluster(4, 2, wait_for_idle=False) as running:
        yield running


@pytest.mark.parametrize(("name", "shards"), [("v3", 1), ("v2-pairs", 4)])
def test_every_swap_succeeds_with_contracts_on_so_many_shards(
    local: LocalCluster, name: str, shards: int
) -> None:
    report = local.load(APPLICATIONS[name].workload, 8, senders=4)
    assert (report.committed, report.shards) == (8, [0, 1, 2, 3])
    blocks = (local.call("eth_getBlockReceipts", hex(n)) for n in range(local.head(), 0, -1))
    swap = next(receipts for receipts in blocks if receipts)[-1]
    used = {swap["to"], *(log["address"] for log in swap["logs"])}
    assert len(used) == 4
    assert len({local.call("qp_getAddress", each)["shardId"] for each in used}) == shards


@pytest.mark.parametrize(
    ("workload", "shards"),
    [(SeparatePairs(pairs=4), 1), (SeparatePairs(pairs=4, scattered=True), 2), (Safes(), 1)],
    ids=["pairs", "scattered", "safes"],
)
def test_a_factorys_children_live_with_their_users(local, workload, shards) -> None:
    bursts = Bursts(local, workload, 4, senders=4)
    first = local.head()
    bursts.send(4)
    blocks = range(first + 1, local.head() + 1)
    receipts = [each for n in blocks for each in local.call("eth_getBlockReceipts", hex(n))]
    assert len(receipts) == 4
    for receipt in receipts:
        used = {receipt["from"], *(log["address"] for log in receipt["logs"])}
        assert len(used) > 1
        assert len({local.call("qp_getAddress", each)["shardId"] for each in used}) == shards


def test_a_router_that_has_followed_its_factory_is_noticed(
    local: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unlisted(*fields: Any, **named: Any) -> Action:
        return Action(*fields, **named)._replace(listed=())

    monkeypatch.setattr(deploying, "Action", unlisted)
    with pytest.raises(Rejected, match="lives in shard 1, not in shard 0"):
        local.load(APPLICATIONS["v2-spread"].workload, 8, senders=4)
