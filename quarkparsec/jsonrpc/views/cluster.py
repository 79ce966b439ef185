"""The parts of a sharded chain that Ethereum doesn't have: the cluster, its moving shards, and shard blocks."""

from collections.abc import Iterable
from typing import Any, Final

from msgspec import UNSET

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.answers import cluster as answers
from quarkparsec.jsonrpc.answers.admin import LastMoves, LeavingSlave, ShardMove
from quarkparsec.jsonrpc.node import ClusterView, SlaveStatus
from quarkparsec.jsonrpc.views.block import header_view, transaction_hashes
from quarkparsec.jsonrpc.views.rules import rules_view
from quarkparsec.network.urls import shown_url
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotView, SpreadingView
from quarkparsec.wire.health import BackupStatus, ClusterHealth, ReplicaView, Starving
from quarkparsec.wire.members import Certification
from quarkparsec.wire.network import TenureStatus
from quarkparsec.wire.operations import DrainView, Moves, MoveView

DISK_LOW_BYTES: Final = 2**30
"""Operators are warned of a disk with less room than this."""


def cluster_state(
    chain_id: int, head: RootBlock, cluster: ClusterView, first_rules: ChainRules
) -> answers.ClusterState:
    """Describe the `cluster` of `chain_id` at its `head`. `first_rules` are those of the genesis file."""
    health, swept = cluster.cluster_health, [shard.swept_percent for shard in cluster.shards]
    zones = {process.name: process.zone for process in health.processes if process.kind == "slave"}
    return answers.ClusterState(
        chain_id=chain_id,
        shard_count=head.shard_count,
        epoch=head.number,
        supply=head.supply,
        fees_pending=head.fees_pending,
        swept_percent=sum(swept) // len(swept),
        trouble=cluster.trouble or None,
        clock_warning=cluster.clock_warning or None,
        master=cluster.master,
        replica_count=cluster.replica_count,
        host_count=cluster.host_count,
        hosts=[answers.Host([*slaves], zones.get(slaves[0]) or None) for slaves in cluster.hosts],
        survives=_survives(cluster),
        autopilot=autopilot_state(health.autopilot) if health.autopilot else None,
        spreading=spreadings(head, cluster),
        shards=_shards(cluster),
        slaves=[answers.Slave(slave.name, slave.is_connected) for slave in cluster.slaves],
        processes=_processes(health, cluster.network.signs_as),
        last_backup=health.backed_up_s or None,
        backup=_backup(health.backup) if health.backup else None,
        rules=rules_view(head, first_rules),
        network=_network(head, cluster, first_rules),
    )


def _shards(cluster: ClusterView) -> list[answers.Shard]:
    seen = dict(enumerate(cluster.cluster_health.replicas))
    return [
        answers.Shard(
            shard_id=shard.shard_id,
            slave=shard.slave,
            epoch=shard.epoch,
            available=not shard.trouble,
            trouble=shard.trouble or None,
            swept_percent=shard.swept_percent,
            term=shard.term,
            replicas=_replicas(shard.replicas, seen.get(shard.shard_id, ())),
            starving=_starving(cluster.starving(shard.shard_id)),
        )
        for shard in cluster.shards
    ]


def _replicas(slaves: Iterable[SlaveStatus], seen: Iterable[ReplicaView]) -> list[answers.Replica]:
    """Describe the replicas on a shard's `slaves`. The leading master may not have `seen` all of them yet."""
    by_slave = {replica.slave: replica for replica in seen}
    return [_replica(slave, by_slave.get(slave.name)) for slave in slaves]


def _replica(slave: SlaveStatus, seen: ReplicaView | None) -> answers.Replica:
    if seen is None:
        return answers.Replica(slave.name, slave.is_connected, None, 0, None, None)
    return answers.Replica(
        slave.name,
        slave.is_connected,
        seen.stage.value,
        seen.lag,
        seen.since_s,
        seen.reason or None,
    )


def _starving(starving: Starving | None) -> answers.StarvingTransaction | None:
    if starving is None:
        return None
    return answers.StarvingTransaction(data(starving.transaction_hash), starving.waited_s)


def _processes(health: ClusterHealth, producer: bytes | None) -> list[answers.Process]:
    connected_hosts = {
        process.host for process in health.processes if process.away_since_s is None
    }
    lacking_backup = health.masters_lacking_backup
    return [
        answers.Process(
            kind=process.kind,
            name=process.name,
            leads=process.leads,
            lag=process.lag,
            away_since=process.away_since_s,
            host_answers=process.host in connected_hosts,
            release=process.release or None,
            unreachable=list(process.unreachable),
            lossy=list(process.lossy),
            low_disk_bytes=_if_low(health.free_bytes(process)),
            certificate_expires=process.upkeep.certificate_until_s,
            expiring_issuer=(issuer := process.upkeep.issuer_expiry) and answers.Issuer(*issuer),
            lacks_producer_key=process.lacks_key(producer),
            fault=process.fault or None,
            log_fault=process.upkeep.log_fault or None,
            lacks_backup=process in lacking_backup,
            disk_full_at=process.disk_full_at_s,
        )
        for process in health.processes
    ]


def _if_low(free_bytes: int | None) -> int | None:
    return None if free_bytes is None or free_bytes >= DISK_LOW_BYTES else free_bytes


def _backup(backup: BackupStatus) -> answers.Backup:
    return answers.Backup(
        timeline=backup.timeline or None,
        block=backup.block if backup.timeline else None,
        lag_seconds=backup.lag_s,
        full_block=backup.full_block,
        gap_end=backup.gap_end or None,
        encrypted=backup.is_encrypted,
        trouble=backup.fault or None,
        ahead=backup.is_ahead,
    )


def _survives(cluster: ClusterView) -> answers.Survives | None:
    """Describe which failures `cluster` survives, unless the chain has stopped: the master's last report may be stale
    then.
    """
    survival = cluster.cluster_health.survival
    if survival is None or cluster.trouble:
        return None
    return answers.Survives(survival.hosts, survival.zones, survival.limit)


def autopilot_state(autopilot: AutopilotView) -> answers.Autopilot:
    """Describe the `autopilot` of the leading master."""
    return answers.Autopilot(
        on=autopilot.settings.is_on,
        max_shards=autopilot.settings.max_shards,
        replace_after_seconds=autopilot.settings.replace_after_ms // 1_000,
        copy_megabytes_per_second=autopilot.settings.copy_mb_per_s,
        leaving=list(autopilot.leaving),
        waiting=autopilot.waiting or None,
        loads=[round(1_000 * load) for load in autopilot.loads],
        steps=[
            answers.AutopilotAction(step.time_s, step.action, step.reason, step.error or None)
            for step in autopilot.steps
        ],
    )


def spreadings(head: RootBlock, cluster: ClusterView) -> answers.Spreadings:
    """Describe the spreading that is under way at the `head`, and what the `cluster` plans."""
    autopilot, current = cluster.cluster_health.autopilot, None
    reported = (autopilot and autopilot.spreading) or SpreadingView()
    if (progress := head.spreading_under_way) is not None:
        stored = cluster.cluster_health.stored_slots(progress.contract)
        current = answers.CurrentSpreading(
            contract=data(progress.contract),
            stage=progress.stage_name,
            percent=progress.percent(stored),
            slots=progress.copied,
            text=progress.text(stored),
            reason=reported.reason if reported.contract == progress.contract else None,
            waits_for=_awaited_by(progress, cluster),
        )
    return answers.Spreadings(
        current,
        [*map(data, reported.candidates)],
        [*map(data, reported.exempt)],
        [*map(data, reported.walked)],
    )


def _awaited_by(progress: Spreading, cluster: ClusterView) -> str | None:
    """Return what the spreading in `progress` waits for, or None."""
    if full := cluster.cluster_health.full_slaves:
        return f"room on the disk of {', '.join(full)}"
    shards = cluster.shards
    needed = shards if progress.is_plain else [shards[progress.shard(len(shards))]]
    unavailable = [str(shard.shard_id) for shard in needed if shard.trouble]
    return f"shard{'s' * (len(unavailable) > 1)} {', '.join(unavailable)}" if unavailable else None


def shard_block_view(shard_id: ShardId, block: ShardBlock) -> dict[str, Any]:
    """Render a shard's own `block`. Each transaction has the shard key under which it ran."""
    view = header_view(block.header)
    view["shardId"] = quantity(shard_id)
    view["transactions"] = [
        {"hash": transaction_hash, "toShardKey": quantity(entry.frame_key)}
        for transaction_hash, entry in zip(
            transaction_hashes(block.entries), block.entries, strict=True
        )
    ]
    return view


def last_moves(moves: Moves) -> LastMoves:
    """Describe the master's `moves`."""
    return LastMoves([*map(_move, moves.moves)], _leaving(moves.drain) if moves.drain else None)


def _move(move: MoveView) -> ShardMove:
    return ShardMove(
        shard_id=move.shard_id,
        source=move.source,
        target=move.target,
        stage=move.stage.value,
        rows=move.rows,
        size_bytes=move.size_bytes,
        total_bytes=move.total_bytes,
        milliseconds=move.changed_ms - move.began_ms,
        error=move.reason or UNSET,
    )


def _leaving(drain: DrainView) -> LeavingSlave:
    stage = "failed" if drain.reason else "gone" if drain.is_over else "moving its shards"
    return LeavingSlave(drain.name, stage, drain.reason or UNSET)


def _network(head: RootBlock, cluster: ClusterView, first_rules: ChainRules) -> answers.Network:
    status, producer = cluster.network, rules_in_force(head.next_rules, first_rules).producer
    return answers.Network(
        genesis_hash=data(cluster.genesis_hash),
        genesis_shard_count=cluster.genesis_shard_count,
        role="follower" if status.follows else "producer",
        producer=data(producer) if producer else None,
        candidate=data(status.candidate) if status.candidate else None,
        sources=[
            answers.Source(
                shown_url(source.url), source.is_current, source.head, source.trouble or None
            )
            for source in status.sources
        ],
        followers=cluster.follower_count,
        lag=max(0, status.highest - head.number),
        syncing=status.is_syncing,
        paused=status.is_paused,
        lacks_anchor=status.lacks_anchor,
        trouble=status.trouble or None,
        evidence=status.has_evidence,
        tenure=_tenure(status.tenure) if status.tenure else None,
        lost_from=status.lost_from or None,
        unfinalized_bytes=cluster.cluster_health.unfinalized_bytes,
        certification=_certification(status.certification, head) if status.certification else None,
    )


def _certification(certification: Certification, head: RootBlock) -> answers.Certification:
    members = [
        answers.Member(
            address=data(member.address),
            label=member.label,
            signed=member.signed,
            missing=member.is_missing,
            other_history=member.is_astray,
            evidence=member.is_accused,
        )
        for member in certification.members
    ]
    finalized = min(certification.certified, head.number)
    return answers.Certification(
        finalized, certification.threshold, members, certification.trouble or None
    )


def _tenure(tenure: TenureStatus) -> answers.Tenure:
    producer = data(tenure.producer) if tenure.producer else None
    return answers.Tenure(f"{tenure.appointments}.{tenure.handovers}", producer, tenure.since)
