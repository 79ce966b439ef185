"""Fault tolerance: how many hosts a cluster may lose, whichever they are, and still make blocks in every shard.

That takes one master, a majority of the etcd members, and a majority of each shard's replicas. Each of these is a
*quorum*, and the cluster survives what its weakest quorum does. A host without a zone counts as a zone of its own.

Only processes that make progress and have disk space count. Of two that can't reach each other, only one does.
"""

from collections import Counter
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from quarkparsec.codec.plurals import counted
from quarkparsec.wire.health import (
    ClusterHealth,
    ProcessView,
    ReplicaStage,
    ReplicaView,
    Survival,
)

STANDBY_LAG_MAX: Final = 1_000
"""A standby that lacks more root blocks is still copying the root chain. Fewer take it about a second."""

REOPENING_S: Final = 3
"""For how long a replica that is reopening its database, after a move or a new leader, still counts as working. It
has every block."""


class Quorum(NamedTuple):
    """A set of processes of which `needed` must work."""

    name: str
    hosts: Sequence[str]
    """The host of each process that works."""
    needed: int


def majority(count: int) -> int:
    """Return how many of so many processes are a majority."""
    return count // 2 + 1


def survival(quorums: Sequence[Quorum], zones: Mapping[str, str]) -> Survival:
    """Return how many hosts, and how many zones, may fail without breaking any of `quorums`, and the name of the
    weakest quorum. `zones` maps hosts to their zones, where they have one."""
    weakest = min(quorums, key=lambda quorum: _losses(quorum.hosts, quorum.needed))
    lost_zones = min(
        _losses([zones.get(host) or (host,) for host in quorum.hosts], quorum.needed)
        for quorum in quorums
    )
    return Survival(
        _losses(weakest.hosts, weakest.needed), lost_zones if zones else None, weakest.name
    )


def present_survival(
    status: ClusterHealth, now_s: int, unconfirmed: Container[str] = ()
) -> Survival:
    """Return how many more hosts and zones may fail, counting only the processes and replicas that work in `status`.

    `unconfirmed`: processes that only the previous leading master has reported as connected. They aren't counted,
    because they may have failed together with that master.
    """
    zones = {process.host: process.zone for process in status.processes if process.zone}
    return survival(list(_quorums(status, now_s, unconfirmed)), zones)


def survival_text(hosts: int, zones: int | None) -> str:
    """Return how many hosts and zones may be lost, as a sentence without its full stop."""
    if not hosts:
        return "No host may be lost"
    text = f"Any {counted(hosts, 'host')} may be lost"
    if zones is None:
        return text
    return f"{text}, or any {counted(zones, 'zone')}" if zones else f"{text}, but not every zone"


def _losses(places: Iterable[Hashable], needed: int) -> int:
    """Return how many hosts or zones may fail in the worst case, so that `needed` processes remain. `places` has the
    host or zone of each process."""
    counts = sorted(Counter(places).values(), reverse=True)
    return sum(sum(counts) - lost >= needed for lost in accumulate(counts))


def _quorums(status: ClusterHealth, now_s: int, unconfirmed: Container[str]) -> Iterator[Quorum]:
    """Yield the quorums that the cluster needs, each with its working processes: every shard's replicas, the etcd
    members, and the masters."""
    ready = [
        process
        for process in status.processes
        if _is_ready(process) and process.name not in unconfirmed
    ]
    slaves = {process.name: process for process in ready if process.kind == "slave"}
    for shard_id, replicas in enumerate(status.replicas):
        working = _linked_hosts(
            [
                slaves[view.slave]
                for view in replicas
                if view.slave in slaves and _counts(view, now_s)
            ]
        )
        yield Quorum(f"the replicas of shard {shard_id}", working, majority(len(replicas)))
    if members := sum(process.kind == "etcd" for process in status.processes):
        working = _linked_hosts([process for process in ready if process.kind == "etcd"])
        yield Quorum("the etcd members", working, majority(members))
    yield Quorum("the masters", [process.host for process in ready if process.kind == "master"], 1)


def _linked_hosts(processes: Sequence[ProcessView]) -> list[str]:
    """Return the hosts of a subset of `processes` in which all reach each other. It is found by repeatedly dropping
    the process with the most broken links."""
    hosts = {process.name: process.host for process in processes}
    broken = [(process.name, other) for process in processes for other in process.unreachable]
    while ends := Counter(end for link in broken if hosts.keys() >= {*link} for end in link):
        del hosts[ends.most_common(1)[0][0]]
    return list(hosts.values())


def _is_ready(process: ProcessView) -> bool:
    return process.works and not process.upkeep.is_full and process.lag <= STANDBY_LAG_MAX


def _counts(replica: ReplicaView, now_s: int) -> bool:
    """Return whether `replica` counts towards its shard's quorum: it works, or has only just begun to reopen."""
    if replica.stage is ReplicaStage.OPENING:
        return now_s - (replica.since_s or 0) <= REOPENING_S
    return replica.stage.is_working
