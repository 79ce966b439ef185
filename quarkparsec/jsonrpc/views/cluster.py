"""The parts of a sharded chain that Ethereum doesn't have: the cluster and its moving shards, shard blocks, and
24-byte addresses.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.node import ClusterView, SlaveStatus
from quarkparsec.jsonrpc.views.block import header_view, transaction_hashes
from quarkparsec.jsonrpc.views.rules import rules_view
from quarkparsec.network.urls import shown_url
from quarkparsec.types import Address, ShardId, ShardKey, shard_of
from quarkparsec.wire.autopilot import AutopilotView, SpreadingView
from quarkparsec.wire.health import BackupStatus, ClusterHealth, ProcessView, ReplicaView, Starving
from quarkparsec.wire.members import Certification
from quarkparsec.wire.network import TenureStatus
from quarkparsec.wire.operations import ClockStatus, DrainView, Moves, MoveView

DISK_LOW_BYTES: Final = 2**30
"""Operators are warned of a disk with less room than this."""


def cluster_view(
    chain_id: int, head: RootBlock, cluster: ClusterView, first_rules: ChainRules
) -> dict[str, Any]:
    """The shards and slaves, the progress of each shard, the supply, the rules and the network."""
    swept = [shard.swept_percent for shard in cluster.shards]
    seen = dict(enumerate(cluster.cluster_health.replicas))
    zones = {it.name: it.zone for it in cluster.cluster_health.processes if it.kind == "slave"}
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
        "hostCount": quantity(cluster.host_count),
        "hosts": [{"slaves": list(it), "zone": zones.get(it[0]) or None} for it in cluster.hosts],
        "survives": _survival_view(cluster),
        "autopilot": autopilot_view(cluster.cluster_health.autopilot),
        "spreading": spreading_view(head, cluster),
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
        "processes": processes_view(cluster.cluster_health, cluster.network.signs_as),
        "lastBackup": _moment(cluster.cluster_health.backed_up_s or None),
        "backup": _backup_view(cluster.cluster_health.backup),
        "rules": rules_view(head, first_rules),
        "network": network_view(head, cluster, first_rules),
    }


def _backup_view(backup: BackupStatus | None) -> dict[str, Any] | None:
    if backup is None:
        return None
    return {
        "timeline": quantity(backup.timeline) if backup.timeline else None,
        "block": quantity(backup.block) if backup.timeline else None,
        "lagSeconds": quantity(backup.lag_s),
        "fullBlock": None if backup.full_block is None else quantity(backup.full_block),
        "gapEnd": quantity(backup.gap_end) if backup.gap_end else None,
        "trouble": backup.fault or None,
    }


def _survival_view(cluster: ClusterView) -> dict[str, Any] | None:
    """While the chain has stopped, the master's last word may be old, so there is none."""
    survival = cluster.cluster_health.survival
    if survival is None or cluster.trouble:
        return None
    return {
        "hosts": quantity(survival.hosts),
        "zones": None if survival.zones is None else quantity(survival.zones),
        "limit": survival.limit,
    }


def autopilot_view(autopilot: AutopilotView | None) -> dict[str, Any] | None:
    """The settings of the autopilot, its last steps, and what it waits for."""
    if autopilot is None:
        return None
    return {
        "on": autopilot.settings.is_on,
        "maxShards": quantity(autopilot.settings.max_shards),
        "replaceAfterSeconds": quantity(autopilot.settings.replace_after_ms // 1_000),
        "copyMegabytesPerSecond": quantity(autopilot.settings.copy_mb_per_s),
        "leaving": list(autopilot.leaving),
        "waiting": autopilot.waiting or None,
        "loads": [quantity(round(1_000 * each)) for each in autopilot.loads],
        "steps": [
            {
                "time": quantity(each.time_s),
                "action": each.action,
                "reason": each.reason,
                "error": each.error or None,
            }
            for each in autopilot.steps
        ],
    }


def spreading_view(head: RootBlock, cluster: ClusterView) -> dict[str, Any]:
    """The contract that is being spread, those that may follow, and the exempt ones."""
    autopilot, current = cluster.cluster_health.autopilot, None
    told = (autopilot and autopilot.spreading) or SpreadingView()
    if (progress := head.spreading_under_way) is not None:
        current = {
            "contract": data(progress.contract),
            "stage": progress.stage_name,
            "percent": quantity(progress.percent),
            "slots": quantity(progress.copied),
            "text": progress.text,
            "reason": told.reason if told.contract == progress.contract else None,
            "waitsFor": _awaited_by(progress, cluster),
        }
    return {
        "current": current,
        "candidates": [*map(data, told.candidates)],
        "exempt": [*map(data, told.exempt)],
    }


def _awaited_by(progress: Spreading, cluster: ClusterView) -> str | None:
    """What keeps a spreading from going on, if anything does."""
    if full := cluster.cluster_health.full_slaves:
        return f"room on the disk of {', '.join(full)}"
    shards = cluster.shards
    needed = shards if progress.is_plain else [shards[progress.shard(len(shards))]]
    away = [str(shard.shard_id) for shard in needed if shard.trouble]
    return f"shard{'s' * (len(away) > 1)} {', '.join(away)}" if away else None


def places_view(processes: Iterable[ProcessView]) -> dict[str, Any]:
    """Where each process runs. Only operators are told the hosts' addresses."""
    return {
        each.name: {
            "host": each.host or None,
            "zone": each.zone or None,
            "freeBytes": None if (free := each.upkeep.free_bytes) is None else quantity(free),
        }
        for each in processes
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
    return view | ({"error": move.reason} if move.reason else {})


def _drain_view(drain: DrainView) -> dict[str, Any]:
    stage = "failed" if drain.reason else "gone" if drain.is_over else "moving its shards"
    view = {"slave": drain.name, "stage": stage}
    return view | ({"error": drain.reason} if drain.reason else {})


def shard_key_view(key: ShardKey, shard_count: int) -> dict[str, str]:
    """A shard key and its current shard."""
    return {"shardKey": quantity(key), "shardId": quantity(shard_of(key, shard_count))}


def address_view(address: Address, shard_count: int) -> dict[str, str]:
    """A 24-byte address, its shard key and its current shard."""
    return {"address": data(address.encode()), **shard_key_view(address.shard_key, shard_count)}


def processes_view(status: ClusterHealth, producer: bytes | None) -> list[dict[str, Any]]:
    """All processes that the leading master knows of, the etcd members included."""
    heard_hosts = {process.host for process in status.processes if process.away_since_s is None}
    return [
        {
            "kind": each.kind,
            "name": each.name,
            "leads": each.leads,
            "lag": quantity(each.lag),
            "awaySince": _moment(each.away_since_s),
            "hostAnswers": each.host in heard_hosts,
            "release": each.release or None,
            "unreachable": list(each.unreachable),
            "lossy": list(each.lossy),
            "lowDiskBytes": None
            if (free := status.free_bytes(each)) is None or free >= DISK_LOW_BYTES
            else quantity(free),
            "certificateExpires": _moment(each.upkeep.certificate_until_s),
            "expiringIssuer": (issuer := each.upkeep.issuer_expiry)
            and {"expires": _moment(issuer[0]), "subject": issuer[1]},
            "lacksProducerKey": each.lacks_key(producer),
            "fault": each.fault or None,
            "logFault": each.upkeep.log_fault or None,
        }
        for each in status.processes
    ]


def replicas_view(
    replicas: Iterable[SlaveStatus], seen: Iterable[ReplicaView]
) -> list[dict[str, Any]]:
    """A shard's replicas, in the order of the topology. The leading master may not have `seen` all of them yet."""
    by_slave = {each.slave: each for each in seen}
    return [_replica_view(each, by_slave.get(each.name)) for each in replicas]


def starving_view(starving: Starving | None) -> dict[str, str] | None:
    """A transaction that could run, and how long it has waited."""
    if starving is None:
        return None
    return {
        "transactionHash": data(starving.transaction_hash),
        "seconds": quantity(starving.waited_s),
    }


def _replica_view(slave: SlaveStatus, seen: ReplicaView | None) -> dict[str, Any]:
    return {
        "name": slave.name,
        "connected": slave.is_connected,
        "state": None if seen is None else seen.stage.value,
        "lag": quantity(0 if seen is None else seen.lag),
        "since": None if seen is None else _moment(seen.since_s),
        "reason": (seen and seen.reason) or None,
    }


def _moment(seconds: int | None) -> str | None:
    """Seconds since 1970, as in the timestamp of a block."""
    return None if seconds is None else quantity(seconds)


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
        "paused": status.is_paused,
        "lacksAnchor": status.lacks_anchor,
        "trouble": status.trouble or None,
        "evidence": status.has_evidence,
        "tenure": status.tenure and _tenure_view(status.tenure),
        "lostFrom": quantity(status.lost_from) if status.lost_from else None,
        "unfinalizedBytes": quantity(cluster.cluster_health.unfinalized_bytes),
        "certification": status.certification and _certification_view(status.certification, head),
    }


def _certification_view(certification: Certification, head: RootBlock) -> dict[str, Any]:
    return {
        "finalized": quantity(min(certification.certified, head.number)),
        "threshold": quantity(certification.threshold),
        "members": [
            {
                "address": data(each.address),
                "label": each.label,
                "signed": quantity(each.signed),
                "missing": each.is_missing,
                "otherHistory": each.is_astray,
                "evidence": each.is_accused,
            }
            for each in certification.members
        ],
        "trouble": certification.trouble or None,
    }


def _tenure_view(tenure: TenureStatus) -> dict[str, Any]:
    return {
        "number": f"{tenure.appointments}.{tenure.handovers}",
        "producer": tenure.producer and data(tenure.producer),
        "since": quantity(tenure.since),
    }
