"""The parts of a sharded chain that Ethereum doesn't have: the cluster and its moving shards, shard blocks, and
24-byte addresses.
"""

from __future__ import annotations

from typing import Any

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.rules import ChainRules
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.node import ClusterView
from quarkparsec.jsonrpc.views.block import header_view, transaction_hashes
from quarkparsec.jsonrpc.views.member_status import processes_view, replicas_view, starving_view
from quarkparsec.jsonrpc.views.network import network_view
from quarkparsec.jsonrpc.views.rules import rules_view
from quarkparsec.types import Address, ShardId, ShardKey, shard_of
from quarkparsec.wire.operations import ClockStatus, DrainView, Moves, MoveView


def cluster_view(
    chain_id: int, head: RootBlock, cluster: ClusterView, first_rules: ChainRules
) -> dict[str, Any]:
    """The shards and slaves, the progress of each shard, the supply, the rules and the network."""
    swept = [shard.swept_percent for shard in cluster.shards]
    seen = dict(enumerate(cluster.member_status.replicas))
    return {
        "chainId": quantity(chain_id),
        "shardCount": quantity(head.shard_count),
        "epoch": quantity(head.number),
        "supply": quantity(head.supply),
        "feesPending": quantity(head.fees_pending),
        "sweptPercent": quantity(sum(swept) // len(swept)),
        "trouble": cluster.trouble or None,
        "clockWarning": cluster.clock_warning or None,
        "master": cluster.master,
        "replicaCount": quantity(cluster.replica_count),
        "shards": [
            {
                "shardId": quantity(shard.shard_id),
                "slave": shard.slave,
                "epoch": quantity(shard.epoch),
                "available": not shard.trouble,
                "trouble": shard.trouble or None,
                "sweptPercent": quantity(shard.swept_percent),
                "term": quantity(shard.term),
                "replicas": replicas_view(shard.replicas, seen.get(shard.shard_id, ())),
                "starving": starving_view(cluster.starving(shard.shard_id)),
            }
            for shard in cluster.shards
        ],
        "slaves": [
            {"name": slave.name, "connected": slave.is_connected} for slave in cluster.slaves
        ],
        "processes": processes_view(cluster.member_status.processes),
        "rules": rules_view(head, first_rules),
        "network": network_view(head, cluster, first_rules),
    }


def shard_block_view(shard_id: ShardId, block: ShardBlock) -> dict[str, Any]:
    """A shard's own block. Each transaction has the shard key under which it ran."""
    view = header_view(block.header)
    view["shardId"] = quantity(shard_id)
    view["transactions"] = [
        {"hash": transaction_hash, "toShardKey": quantity(entry.frame_key)}
        for transaction_hash, entry in zip(
            transaction_hashes(block.entries), block.entries, strict=True
        )
    ]
    return view


def clock_view(status: ClockStatus) -> dict[str, Any]:
    """The master's clock and the chain's time, in seconds since 1970."""
    return {
        "clock": quantity(status.clock_ms // 1_000),
        "chainTime": quantity(status.chain_ms // 1_000),
        "warning": status.warning or None,
    }


def moves_view(moves: Moves) -> dict[str, Any]:
    """The last moves, in order, and the last slave that was being removed."""
    return {
        "moves": [_move_view(move) for move in moves.moves],
        "leaving": None if moves.drain is None else _drain_view(moves.drain),
    }


def _move_view(move: MoveView) -> dict[str, Any]:
    view = {
        "shardId": quantity(move.shard_id),
        "from": move.source,
        "to": move.target,
        "stage": move.stage.value,
        "rows": quantity(move.rows),
        "bytes": quantity(move.size_bytes),
        "totalBytes": quantity(move.total_bytes),
        "milliseconds": quantity(move.changed_ms - move.began_ms),
    }
    return view | ({"error": move.words} if move.words else {})


def _drain_view(drain: DrainView) -> dict[str, Any]:
    stage = "failed" if drain.words else "gone" if drain.is_over else "moving its shards"
    view = {"slave": drain.name, "stage": stage}
    return view | ({"error": drain.words} if drain.words else {})


def shard_key_view(key: ShardKey, shard_count: int) -> dict[str, str]:
    """A shard key and its current shard."""
    return {"shardKey": quantity(key), "shardId": quantity(shard_of(key, shard_count))}


def address_view(address: Address, shard_count: int) -> dict[str, str]:
    """A 24-byte address, its shard key and its current shard."""
    return {"address": data(address.encode()), **shard_key_view(address.shard_key, shard_count)}
