"""Whom the transfers of one token go to."""

from __future__ import annotations

import random

import pytest
from benchmarks.workloads.one_token import OneToken, Payee

from cluster.commands.loadtest.home_shards import home_shard, receivers
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.workload import Population
from quarkparsec.types import Recipient, ShardId

SHARDS = [ShardId(shard) for shard in range(4)]
SOURCE = random.Random(1)
POPULATION = Population(
    {shard: [] for shard in SHARDS},
    {shard: receivers(SOURCE, shard, len(SHARDS)) for shard in SHARDS},
    {SHARDS[0]: Recipient(bytes(20))},
)


@pytest.mark.parametrize(
    ("payee", "shards"), [(Payee.NEIGHBOUR, {2}), (Payee.ANYBODY, {0, 1, 2, 3})]
)
def test_transfers_go_to_the_right_shards(payee: Payee, shards: set[int]) -> None:
    pay = OneToken(issue, payee).script(SHARDS[2], POPULATION)
    paid = {Recipient(pay(nonce, SOURCE).call[16:36]) for nonce in range(100)}
    assert {home_shard(each, len(SHARDS)) for each in paid} == shards
    assert len(paid) > 1
