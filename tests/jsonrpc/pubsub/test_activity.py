"""Reports of activity say what crossed between shards, and stay small."""

from dataclasses import replace

from quarkparsec.chain.legs import Credit, CreditsFrom, Crossings, ExecutionLeg, Legs, WriteSet
from quarkparsec.jsonrpc.pubsub.activity import (
    SHARDS_ASKED_MAX,
    activity_views,
    glances_at,
    reported_epochs,
)
from quarkparsec.shard.queries.activity import Glance
from quarkparsec.types import ShardId, ShardKey, Wei
from tests.cluster.gateway.port.live_cluster import LiveCluster
from tests.jsonrpc.accounts import BOB, sign
from tests.jsonrpc.stub import Did


def test_credits_flow_to_their_target_and_tickets_to_their_executor() -> None:
    cluster = LiveCluster()
    block = cluster.seal({0: [], 1: [Did(sign())], 3: []})
    credits_ = CreditsFrom(ShardId(3), (Credit(BOB, ShardKey(0), Wei(1)),) * 2)
    legs = (
        Legs((WriteSet(0, 700, ()), WriteSet(1, 9, ())), 0, (credits_,)),
        Legs((ExecutionLeg(0, 700, ()),)),
    )
    answers = {
        ShardId(shard_id): [Glance(block.number, Crossings.skim(each.encode()), None)]
        for shard_id, each in enumerate(legs)
    }
    (view,) = activity_views([block], answers, cluster)
    assert view["shards"] == [[0, 0], [1, 1], [3, 0]]
    assert view["flows"] == [[3, 0, 2], [0, 1, 1]]


def test_no_shard_is_asked_about_empty_blocks() -> None:
    assert glances_at([LiveCluster().seal({0: []})], 4) == []


def test_many_shards_take_turns_and_fewer_blocks_are_reported() -> None:
    cluster, everybody = LiveCluster(), tuple(map(ShardId, range(256)))
    payment = Did(sign())
    asked: set[ShardId] = set()
    for _ in range(200):
        block = cluster.seal({0: [payment]})
        block = replace(
            block, summaries=block.summaries * 64, participants=everybody, shard_count=256
        )
        queries = glances_at([block], 4)
        assert len(queries) == SHARDS_ASKED_MAX
        asked.update(each.shard_id for each in queries)
    assert asked == set(everybody)
    assert reported_epochs(0, block) == list(range(185, 201))
