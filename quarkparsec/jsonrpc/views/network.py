"""A cluster's place in the network of clusters."""

from __future__ import annotations

from typing import Any

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.node import ClusterView
from quarkparsec.network.urls import shown_url
from quarkparsec.wire.network import TenureStatus


def network_view(head: RootBlock, cluster: ClusterView, first_rules: ChainRules) -> dict[str, Any]:
    """The role, the sources and the lag."""
    status, producer = cluster.network, rules_in_force(head.next_rules, first_rules).producer
    return {
        "genesisHash": data(cluster.genesis_hash),
        "genesisShardCount": quantity(cluster.genesis_shard_count),
        "role": "follower" if status.follows else "producer",
        "producer": producer and data(producer),
        "candidate": status.candidate and data(status.candidate),
        "sources": [
            {
                "url": shown_url(each.url),
                "current": each.is_current,
                "block": quantity(each.head),
                "trouble": each.trouble or None,
            }
            for each in status.sources
        ],
        "followers": quantity(cluster.follower_count),
        "lag": quantity(max(0, status.highest - head.number)),
        "syncing": status.is_syncing,
        "trouble": status.trouble or None,
        "evidence": status.has_evidence,
        "tenure": status.tenure and _tenure_view(status.tenure),
        "lostFrom": quantity(status.lost_from) if status.lost_from else None,
    }


def _tenure_view(tenure: TenureStatus) -> dict[str, Any]:
    return {
        "number": f"{tenure.appointments}.{tenure.handovers}",
        "producer": tenure.producer and data(tenure.producer),
        "since": quantity(tenure.since),
    }
