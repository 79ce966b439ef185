"""Health checks for `status`: turns the gateways' answers to `qp_getCluster` into problems and warnings.

Each check yields texts that say what is wrong and what to do. A problem makes `status` fail; a warning doesn't.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from msgspec import field

from cluster.commands.operating.backup_status import backup_warnings, restores_the_head
from cluster.commands.operating.runbook import RunbookEntry
from cluster.disk.faults import DISK_RESERVE_BYTES
from cluster.hosts.status_snapshot import topology_of
from quarkparsec.jsonrpc.answers.answer import Answer
from quarkparsec.jsonrpc.answers.cluster import ClusterState, Process, Replica
from quarkparsec.jsonrpc.answers.qp import IndexStatus, Load
from quarkparsec.network.urls import shown_url
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.planner import separations
from quarkparsec.root.survival import REOPENING_S, majority

LAG_MIN: Final = 20
"""The smallest lag, in blocks, that is reported as a problem: about one second of blocks."""

WORKING: Final = ("leading", "following", None)
"""The states of a healthy replica. None means that the master has no report of the replica yet."""

DISK_FULL_BYTES: Final = DISK_RESERVE_BYTES * 3 // 2
"""Less free space than this is a problem, not a warning: the disk's processes will soon refuse new work."""

DISK_NOTICE_S: Final = 86_400
"""How long before it will be full a disk gets a warning, as from the alert DiskFillsUp."""

CERTIFICATE_NOTICE_S: Final = 14 * 86_400
"""How long before its expiry a certificate gets a warning. Automatic renewals usually come earlier."""

BACKUP_AGE_S: Final = 2 * 86_400
"""A last backup older than this gets a warning, because a daily job must have failed."""

_RENEW: Final = "Replace the files of the certificate and its key; that needs no restart."
_FREE_SPACE: Final = "Free up space, enlarge the disk, or prune with --keep-blocks."

_UNITS: Final = ((86_400, "d"), (3_600, "h"), (60, "min"))


class CutOff(Answer):
    """A gateway that can't reach some processes that another gateway reaches."""

    url: str
    lacks: list[str]
    """The names of the processes that the gateway can't reach."""


class Findings(ClusterState):
    """The cluster's state according to the best-informed gateway, and the further data that `status` collects."""

    cut_off: list[CutOff] = field(default_factory=list)
    index: IndexStatus | None = None
    load: Load | None = None


class Topic(NamedTuple):
    """The problems or the warnings that one entry of the runbook covers."""

    entry: RunbookEntry
    texts: list[str]


def choose_best_view(views: Mapping[str, ClusterState]) -> tuple[str, list[CutOff]]:
    """Return the URL of the best-informed gateway in `views`, and the gateways that reach less than it does."""

    def freshness(url: str) -> tuple[bool, int, int]:
        """Rank the gateway at `url`: by a running chain, then reachable shard leaders, then the latest block."""
        view = views[url]
        return not view.trouble, -len(_unreachable_leaders(view)), view.epoch

    url = max(views, key=freshness)
    best, cut_off = views[url], []
    for other, view in views.items():
        lacks = ["the leading master"] if view.trouble and not best.trouble else []
        lacks += sorted(_unreachable_leaders(view) - _unreachable_slaves(best))
        if lacks:
            cut_off.append(CutOff(shown_url(other), lacks))
    return url, cut_off


def texts_of(topics: Iterable[Topic]) -> list[str]:
    """Return the texts of all `topics`, in their order."""
    return [text for topic in topics for text in topic.texts]


def problem_topics(view: Findings, now_s: float) -> list[Topic]:
    """Return the problems in `view` with their entries in the runbook, the worst first; empty if all works."""
    if isolation := _find_isolation_problem(view):
        return _topics(
            (RunbookEntry.DISK_FULL, _full_disks(view)), (RunbookEntry.MAJORITY_LOST, [isolation])
        )
    return _topics(
        (RunbookEntry.CHAIN_STOPPED, _stopped_chain(view)),
        (RunbookEntry.BEHIND_BACKUP, _backup_ahead(view, "producer")),
        (RunbookEntry.SHARD_DOWN, _stopped_shards(view)),
        (RunbookEntry.DISK_FAILS, _stalled_processes(view)),
        (RunbookEntry.DISK_FULL, _full_disks(view)),
        (RunbookEntry.CERTIFICATE_EXPIRES, _expired_certificates(view, now_s)),
        (RunbookEntry.PRODUCER_NOT_SIGNING, _signing_problems(view)),
        (RunbookEntry.FOLLOWER_STALLED, _stalled_follower(view)),
        (RunbookEntry.FOLLOWER_LAGS, _lagging_follower(view)),
        (RunbookEntry.MEMBER_LIED, _lying_members(view)),
        (RunbookEntry.MEMBERS_SPLIT, _members_of_another_history(view)),
        (RunbookEntry.MEMBER_MISSING, _missing_members(view)),
        (RunbookEntry.CLOCK_IN_DOUBT, _clock_problems(view)),
        (RunbookEntry.LINK_BROKEN, chain(_cut_off_gateways(view), _bad_links(view))),
        (RunbookEntry.ETCD_MEMBER_DOWN, _stopped_etcd_members(view, now_s)),
        (RunbookEntry.PROCESS_DOWN, _unreachable_processes(view, now_s)),
        (RunbookEntry.STARVATION, _starvation(view)),
        (RunbookEntry.NO_SPARE_REPLICA, _missing_replicas(view)),
        (
            RunbookEntry.REPLICA_LAGS,
            chain(_unhealthy_replicas(view, now_s), _lagging_standbys(view)),
        ),
        (
            RunbookEntry.NO_SPARE_REPLICA,
            chain(_shards_at_risk(view, now_s), _colocated_replicas(view)),
        ),
    )


def warning_topics(view: Findings, now_s: float) -> list[Topic]:
    """Return everything in `view` that still works but needs an operator soon, with its entry in the runbook."""
    return _topics(
        (RunbookEntry.PRODUCER_NOT_SIGNING, _unsigned_blocks(view, is_awaited=False)),
        (
            RunbookEntry.CERTIFICATE_EXPIRES,
            chain(_expiring_certificates(view, now_s), _expiring_issuers(view, now_s)),
        ),
        (RunbookEntry.DISK_FULL, chain(_scarce_disks(view), _filling_disks(view, now_s))),
        (RunbookEntry.BACKUP_OLD, _old_backup(view, now_s)),
        (RunbookEntry.BACKUP_FAILS, backup_warnings(view.backup)),
        (RunbookEntry.BEHIND_BACKUP, _backup_ahead(view, "follower")),
        (RunbookEntry.BACKUP_NOT_SET, _missing_backup_settings(view)),
        (RunbookEntry.LOG_FAILS, _unwritten_logs(view)),
    )


def _topics(*checks: tuple[RunbookEntry, Iterable[str]]) -> list[Topic]:
    """Run the `checks`, and return a topic for each that has found something."""
    return [Topic(entry, texts) for entry, check in checks if (texts := list(check))]


def format_age(moment: int | None, now_s: float) -> str:
    """Format the time from the Unix time `moment` to `now_s` in its largest unit, such as "2 min"."""
    return format_duration(max(0, int(now_s) - (moment or 0)))


def format_duration(seconds: int) -> str:
    """Format `seconds` in their largest unit, rounded down."""
    for size, unit in _UNITS:
        if seconds >= size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"


def join_with_and(items: Iterable[Any]) -> str:
    """Join `items` for a sentence, as in "1, 2 and 3"."""
    *first, last = map(str, items)
    return f"{', '.join(first)} and {last}" if first else last


def _certificate_expiries(view: Findings) -> dict[int, list[str]]:
    """Group the names of the processes in `view` by the moment at which their certificates expire."""
    found: dict[int, list[str]] = {}
    for process in view.processes:
        if process.certificate_expires is not None:
            found.setdefault(process.certificate_expires, []).append(process.name)
    return found


def _expiring_certificates(view: Findings, now_s: float) -> Iterator[str]:
    for until_s, names in _certificate_expiries(view).items():
        if 0 < until_s - now_s < CERTIFICATE_NOTICE_S:
            left = format_duration(until_s - int(now_s))
            yield f"The TLS certificate of {join_with_and(names)} expires in {left}. {_RENEW}"


def _old_backup(view: Findings, now_s: float) -> Iterator[str]:
    made_s = None if restores_the_head(view.backup) else view.last_backup
    if made_s and now_s - made_s > BACKUP_AGE_S:
        yield f"The last backup is {format_age(made_s, now_s)} old. Run quarkparsec backup."


def _backup_ahead(view: Findings, role: str) -> Iterator[str]:
    """Report a continuous backup that has blocks which the cluster lacks, if the cluster has this `role`.

    A producer then makes a second history, which is a problem. A follower usually just has to catch up.
    """
    if view.backup and view.backup.ahead and view.network.role == role:
        yield f"The continuous backup stores nothing: {view.backup.trouble}."


def _low_disks(view: Findings) -> dict[str, int]:
    """Return the free bytes of each process that reports low disk space, by its name."""
    return {
        process.name: process.low_disk_bytes
        for process in view.processes
        if process.low_disk_bytes is not None
    }


def _scarce_disks(view: Findings) -> Iterator[str]:
    """Warn about the disks that have little space, but don't count as full yet."""
    if low := {name: free for name, free in _low_disks(view).items() if free >= DISK_FULL_BYTES}:
        yield f"{_describe_free_space(low)}. {_FREE_SPACE}"


def _filling_disks(view: Findings, now_s: float) -> Iterator[str]:
    """Warn about the disks that will soon be full, unless their low space is reported already."""
    left_s = {
        process.name: max(0, process.disk_full_at - int(now_s))
        for process in view.processes
        if process.disk_full_at and process.low_disk_bytes is None
    }
    if soon := {name: seconds for name, seconds in left_s.items() if seconds < DISK_NOTICE_S}:
        left = format_duration(min(soon.values()))
        yield f"The disk of {join_with_and(soon)} will be full in {left} at this rate. {_FREE_SPACE}"


def _nearly_full_disks(view: Findings) -> dict[str, int]:
    """Return the free bytes of each process whose disk is full or nearly so, by its name."""
    return {name: free for name, free in _low_disks(view).items() if free < DISK_FULL_BYTES}


def _describe_free_space(free_bytes: Mapping[str, int]) -> str:
    """Describe the least free space in `free_bytes`, which maps process names to bytes."""
    return f"The disk of {join_with_and(free_bytes)} has {min(free_bytes.values()) // 2**20:,} MB left"


def _full_disks(view: Findings) -> Iterator[str]:
    if full := _nearly_full_disks(view):
        yield (
            f"{_describe_free_space(full)}. Under {DISK_RESERVE_BYTES // 2**20} MB it counts as full, "
            f"and its processes take no new work. {_FREE_SPACE}"
        )


def _stall_reasons(view: Findings) -> dict[str, str]:
    """Return the error of each stalled process, by its name."""
    return {process.name: process.fault for process in view.processes if process.fault}


def _stalled_processes(view: Findings) -> Iterator[str]:
    for name, fault in _stall_reasons(view).items():
        yield f"{name} is stalled: {fault}. It resumes by itself once that is fixed."


def _unwritten_logs(view: Findings) -> Iterator[str]:
    """Warn about connected processes that can't write their logs, grouped by the error."""
    found: dict[str, list[str]] = {}
    for process in view.processes:
        if process.log_fault and not process.away_since:
            found.setdefault(process.log_fault, []).append(process.name)
    for fault, names in found.items():
        yield f"The log of {join_with_and(names)} isn't being written: {fault}. Check the log's disk."


def _missing_backup_settings(view: Findings) -> Iterator[str]:
    """Warn about masters that write no continuous backup while they lead, although others would."""
    if masters := [process for process in view.processes if process.lacks_backup]:
        effect = (
            "has stopped"
            if any(master.leads for master in masters)
            else "may stop after a failover"
        )
        yield (
            f"The continuous backup {effect}: the cluster.json of {join_with_and(master.name for master in masters)} "
            'has no "backup". Copy that field from another host, and restart.'
        )


def _expiring_issuers(view: Findings, now_s: float) -> Iterator[str]:
    """Warn about each CA certificate in a process's TLS chain that has expired or soon will."""
    for process in view.processes:
        issuer = process.expiring_issuer
        if issuer and (left_s := issuer.expires - int(now_s)) < CERTIFICATE_NOTICE_S:
            end = f"expires in {format_duration(left_s)}" if left_s > 0 else "has expired"
            yield (
                f"In the TLS chain of {process.name}, the certificate of {issuer.subject} {end}. "
                "Some wallets may need it: get a new chain from your authority."
            )


def _expired_certificates(view: Findings, now_s: float) -> Iterator[str]:
    for until_s, names in _certificate_expiries(view).items():
        if until_s <= now_s:
            yield (
                f"The TLS certificate of {join_with_and(names)} expired {format_age(until_s, now_s)} ago, "
                f"so wallets can't connect. {_RENEW}"
            )


def _unsigned_blocks(view: Findings, *, is_awaited: bool) -> Iterator[str]:
    """Report a producer that signs no blocks, if `is_awaited` equals whether it has followers or members.

    With followers or members this is a problem. Without them it harms nobody, and is only a warning.
    """
    network = view.network
    has_others = bool(network.followers or network.certification)
    if network.role == "producer" and network.trouble and has_others == is_awaited:
        yield f"This producer signs no blocks, so no follower gets them: {network.trouble}"


def _signing_problems(view: Findings) -> Iterator[str]:
    """Report a producer that doesn't sign for its followers, and masters that lack the producer's key."""
    yield from _unsigned_blocks(view, is_awaited=True)
    if names := [process.name for process in view.processes if process.lacks_producer_key]:
        yield (
            f"The producer's key is missing at {join_with_and(names)}. Each master needs it, and no backup has it. "
            "Copy it into the data directory there as producer.key, or run quarkparsec add-key producer --file KEY."
        )


def _missing_replicas(view: Findings) -> Iterator[str]:
    """Report the shards that have fewer replicas than configured."""
    counts = {shard.shard_id: len(shard.replicas) for shard in view.shards}
    fewer = [shard_id for shard_id, count in counts.items() if count < view.replica_count]
    if fewer:
        yield (
            f"{_name_shards(fewer)} should have {view.replica_count} replicas. "
            f"The missing replicas are being copied, provided that there are enough slaves."
        )


def _lagging_standbys(view: Findings) -> Iterator[str]:
    """Report the standby masters that lag too far to take over."""
    for process in view.processes:
        if process.kind == "master" and not process.away_since and process.lag >= LAG_MIN:
            yield f"{process.name} is syncing the root chain, and is {process.lag:,} blocks behind."


def _stalled_follower(view: Findings) -> Iterator[str]:
    network = view.network
    if network.role == "follower" and network.trouble:
        has_no_source = network.sources and all(source.trouble for source in network.sources)
        advice = ". Check its sources, or add another with --follow" if has_no_source else ""
        yield f"This follower has stalled: {network.trouble}{advice}"


def _lagging_follower(view: Findings) -> Iterator[str]:
    network = view.network
    if network.role == "follower" and network.syncing and not network.trouble:
        yield f"This follower is catching up, and is {network.lag:,} blocks behind. There is nothing to do."


def _lying_members(view: Findings) -> Iterator[str]:
    certification = view.network.certification
    for member in certification.members if certification else ():
        if member.evidence:
            yield (
                f"The member {member.label} has signed two histories. The proof is in "
                f"evidence/member-{member.address}.json. Notify the other members, and replace its key."
            )


def _members_of_another_history(view: Findings) -> Iterator[str]:
    """Report the members that have signed a block that this cluster lacks, unless they are known to lie."""
    certification = view.network.certification
    for member in certification.members if certification else ():
        if member.other_history and not member.evidence:
            yield f"The member {member.label} has signed another history than this cluster's."


def _missing_members(view: Findings) -> Iterator[str]:
    """Report the members that don't sign, and the effect on finality."""
    if not (certification := view.network.certification):
        return
    members = certification.members
    if missing := [member.label for member in members if member.missing]:
        who = (
            f"The member {missing[0]} doesn't"
            if len(missing) == 1
            else f"The members {join_with_and(missing)} don't"
        )
        if len(members) - len(missing) < certification.threshold:
            effect = f"Blocks are still produced, but finality has stalled at block {certification.finalized:,}"
        else:
            effect = "The others still certify the blocks"
        advice = "Run quarkparsec status there; a cluster that lacks its key needs add-key."
        if len(missing) == len(members) and certification.threshold > 1:
            advice += " A member in the producer's cluster signs only after another one has."
        yield f"{who} sign. {effect}. {advice}"
    if certification.trouble:
        yield f"This cluster's member doesn't sign: {certification.trouble}"


def _clock_problems(view: Findings) -> Iterator[str]:
    """Report a warning about the master's clock, unless it is already given as the reason for a stalled follower."""
    reason = view.clock_warning
    if reason and reason != view.network.trouble:
        yield f"Check the time: {reason}."


def _stopped_chain(view: Findings) -> Iterator[str]:
    if view.trouble:
        yield f"The chain has stopped: {view.trouble}"


def _stopped_shards(view: Findings) -> Iterator[str]:
    """Report the shards that produce no blocks.

    A shard whose only replica is on an unreachable slave is left to `_unreachable_processes`.
    """
    unreachable = [process.name for process in view.processes if process.away_since]
    shards: dict[str, list[int]] = {}
    for shard in view.shards:
        is_explained = [replica.name for replica in shard.replicas] == [shard.slave] and (
            shard.slave in unreachable
        )
        if shard.trouble and not is_explained:
            shards.setdefault(shard.trouble, []).append(shard.shard_id)
    for reason, numbers in shards.items():
        yield f"No new blocks in {_name_shards(numbers).lower()}: {reason}"


def _starvation(view: Findings) -> Iterator[str]:
    """Report the shards in which a runnable transaction has waited too long, and name the longest wait."""
    found = {shard.shard_id: shard.starving for shard in view.shards if shard.starving}
    if found:
        seconds, name = max(
            (starving.seconds, starving.transaction_hash) for starving in found.values()
        )
        advice = (
            ""
            if _stall_reasons(view)
            else " If all shards are reachable, check the load of the hosts, and unpaid_seconds_total."
        )
        yield (
            f"Transactions are starved in {_name_shards(list(found)).lower()}: {name} could run, "
            f"but has waited for {format_duration(seconds)}.{advice}"
        )


def _is_multi_host(view: Findings) -> bool:
    """Return whether the cluster runs on several machines."""
    return view.host_count > 1


def _unreachable_slaves(view: ClusterState) -> set[str]:
    """Return the names of the slaves that the gateway of `view` isn't connected to."""
    return {slave.name for slave in view.slaves if not slave.connected}


def _unreachable_leaders(view: ClusterState) -> set[str]:
    """Return the names of the slaves that lead a shard, and that the gateway of `view` isn't connected to."""
    return _unreachable_slaves(view) & {shard.slave for shard in view.shards}


def _find_isolation_problem(view: Findings) -> str | None:
    """Describe the problem if the gateway has no running chain and can't reach most hosts; otherwise return None.

    Such a gateway can't tell a network partition from a stopped chain, and the rest of its view is out of date.
    """
    unreached = _unreachable_slaves(view)
    if not (_is_multi_host(view) and view.trouble):
        return None
    if 2 * sum(unreached.issuperset(host.slaves) for host in view.hosts) <= len(view.hosts):
        return None
    return (
        f"The responding gateway can't reach a leading master, or {join_with_and(sorted(unreached))}. "
        f"If its host is cut off from the network, the other hosts continue: run quarkparsec status on one of them. "
        f"If they are down, the chain has stopped: start them with quarkparsec run-host. "
        f"If they are lost for good, quarkparsec backup --salvage saves what this host has."
    )


def _cut_off_gateways(view: Findings) -> Iterator[str]:
    for gateway in view.cut_off:
        yield (
            f"The gateway at {gateway.url} runs, but can't reach {join_with_and(gateway.lacks)}. "
            f"Its clients need another gateway. Check its network and firewall."
        )


def _bad_links(view: Findings) -> Iterator[str]:
    """Report broken and lossy network links, grouped by the process with the most, whose host is the likely cause."""
    etcd_members = {process.name for process in view.processes if process.kind == "etcd"}
    broken = {
        frozenset((process.name, other))
        for process in view.processes
        for other in process.unreachable
    }
    lossy = {
        frozenset((process.name, other)) for process in view.processes for other in process.lossy
    }
    for found, symptom in ((broken, "has no link to"), (lossy, "loses packets on its link to")):
        links = found
        while links:
            names = sorted(name for link in links for name in link)
            worst = max(names, key=names.count)
            others = sorted(name for link in links if worst in link for name in link - {worst})
            links = {link for link in links if worst not in link}
            is_slave = worst not in etcd_members
            effect = (
                "fewer slaves lead the shards that have replicas"
                if is_slave
                else "the cluster tolerates fewer host failures"
            )
            yield (
                f"{worst} {symptom} {join_with_and(others)}. Check the network and the firewalls there. "
                f"Until then, {effect}."
            )


def _unreachable_processes(view: Findings, now_s: float) -> Iterator[str]:
    """Report each unreachable process, with the effect and the remedy.

    On several hosts the remedy is given only once, because a failed host takes several processes with it.
    """
    unreachable = [process for process in view.processes if process.away_since]
    full, faults = _nearly_full_disks(view), _stall_reasons(view)
    for process in unreachable:
        if process.name in full:
            yield f"{_describe_unreachable(view, process, now_s)} Its disk is full."
        elif process.name in faults:
            yield (
                f"{_describe_unreachable(view, process, now_s)} "
                "If it stays away after its fault is fixed, check that it still runs."
            )
    explained = {*full, *faults}
    unreachable = [
        process
        for process in unreachable
        if process.name not in explained and not _is_only_etcd_down(view, process)
    ]
    for process in unreachable:
        remedy = "" if _is_multi_host(view) else " Start it again, unless the launcher does."
        yield _describe_unreachable(view, process, now_s) + remedy
    if unreachable and _is_multi_host(view) and not view.cut_off:
        yield (
            "Check the network of that host, and that quarkparsec run-host and any etcd of your own run there. "
            "If it is lost for good, start a new machine with quarkparsec run-host --replace, "
            "or remove it with quarkparsec retire-host. "
            "Its address is in cluster.json."
        )


def _stopped_etcd_members(view: Findings, now_s: float) -> Iterator[str]:
    """Report each etcd member that is unreachable although its host works, unless a known fault explains that."""
    explained = {*_nearly_full_disks(view), *_stall_reasons(view)}
    for process in view.processes:
        if process.name in explained or not _is_only_etcd_down(view, process):
            continue
        if _is_multi_host(view):
            remedy = (
                f"Its host is reachable, so read logs/{process.name}.log there, and check that its disk takes "
                "writes, and that ports 2379 and 2380 are open. If it hangs, kill it. "
                "If its data is outdated or damaged, run-host rebuilds it once the disk works."
            )
        else:
            remedy = (
                "Start it again, unless the launcher does. Check its disk. If its data is damaged, "
                f"delete the folder {process.name}: it then resyncs from the other members."
            )
        yield f"{_describe_unreachable(view, process, now_s)} {remedy}"


def _is_only_etcd_down(view: Findings, process: Process) -> bool:
    """Return whether `process` is an etcd member that is unreachable, although its host is reachable."""
    is_down = process.kind == "etcd" and bool(process.away_since)
    return is_down and (process.host_answers or not _is_multi_host(view))


def _describe_unreachable(view: Findings, process: Process, now_s: float) -> str:
    """Describe how long `process` has been unreachable, and what that means for the cluster."""
    name, duration = process.name, format_age(process.away_since, now_s)
    effect = "The chain may need it." if view.trouble else "The others continue."
    if process.kind == "gateway":
        effect = "Its clients need another gateway, unless other processes serve its port."
    elif process.kind == "slave" and (stranded_shards := _shards_only_on(view, name)):
        effect = f"{_name_shards(stranded_shards)} can't work without it."
    return f"{name} has been unreachable for {duration}. {effect}"


def _shards_only_on(view: Findings, slave: str) -> list[int]:
    """Return the shards whose only replica is on `slave`."""
    return [
        shard.shard_id
        for shard in view.shards
        if [replica.name for replica in shard.replicas] == [slave]
    ]


def _is_reopening(replica: Replica, now_s: float) -> bool:
    """Return whether `replica` has only just closed its database. Every move causes that, so it is no problem."""
    is_recent = int(now_s) - (replica.since or 0) <= REOPENING_S
    return replica.state == "opening" and is_recent and not replica.reason


def _unhealthy_replicas(view: Findings, now_s: float) -> Iterator[str]:
    """Report replicas that are stopped, opening, copying or lagging, although their slave is connected."""
    found: dict[tuple[str, str, str], list[int]] = {}
    for shard in view.shards:
        for replica in shard.replicas:
            state, reason = replica.state, replica.reason or ""
            if state in WORKING and replica.lag >= LAG_MIN:
                state, reason = "catching up", ""
            # Slaves report once a second. A leader that has joined the epochs has opened its shard since.
            has_opened = state == "opening" and replica.name == shard.slave and not shard.trouble
            if (
                state
                and state not in (*WORKING, "away")
                and not (has_opened or _is_reopening(replica, now_s))
            ):
                key = replica.name, state, reason
                found.setdefault(key, []).append(shard.shard_id)
    for (slave, state, reason), numbers in found.items():
        if slave in _stall_reasons(view):
            continue
        shards = _name_shards(numbers).lower()
        doing = f"{state} with" if state == "catching up" else state
        if state == "stopped":
            yield f"The replica of {shards} on {slave} has stopped: {reason}"
        elif reason:
            yield f"{slave} is {doing} {shards}, and is retrying after an error: {reason}"
        else:
            yield f"{slave} is {doing} {shards}. There is nothing to do."


def _shards_at_risk(view: Findings, now_s: float) -> Iterator[str]:
    """Report the shards that have lost replicas, and are down to a bare majority."""
    numbers = []
    for shard in view.shards:
        replicas = shard.replicas
        working = sum(
            replica.state in WORKING or _is_reopening(replica, now_s) for replica in replicas
        )
        if working < len(replicas) and working == majority(len(replicas)) and not shard.trouble:
            numbers.append(shard.shard_id)
    if numbers:
        yield f"{_name_shards(numbers)} can't lose another replica without stopping."


def _colocated_replicas(view: Findings) -> Iterator[str]:
    """Report shards with several replicas on one host or in one zone, if the replicas could be further apart."""
    if not view.hosts:
        return
    snapshot = ClusterSnapshot(topology_of(view))
    movable = {step.move.shard_id for step in separations(snapshot)}
    found: dict[tuple[str, str], list[int]] = {}
    for shard_id in snapshot.whole_shards:
        hosts = snapshot.sharing(shard_id).hosts
        place = "host" if hosts[0] > 1 else "zone"
        if shard_id in movable:
            found.setdefault((place, "Run"), []).append(shard_id)
        elif place == "host" and view.host_count >= sum(hosts):
            found.setdefault((place, "Add a slave on a host that has none, and run"), []).append(
                shard_id
            )
    otherwise = ", or wait for the autopilot" if view.autopilot and view.autopilot.on else ""
    for (place, remedy), numbers in found.items():
        yield (
            f"Replicas of {_name_shards(numbers).lower()} share a {place}, so its failure can lose receipts. "
            f"{remedy} quarkparsec rebalance{otherwise}."
        )


def _name_shards(numbers: Sequence[int]) -> str:
    """Name the shards with these `numbers`, as in "Shards 0 and 1"."""
    return f"Shard{'s' if len(numbers) > 1 else ''} {join_with_and(numbers)}"
