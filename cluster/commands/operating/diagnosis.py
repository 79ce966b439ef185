"""What is wrong in a cluster, and what to do about it, from its gateways' answers to `qp_getCluster`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec import field

from cluster.commands.operating.backup_status import backup_warnings
from cluster.disk.faults import DISK_RESERVE_BYTES
from cluster.hosts.survey import topology_of
from quarkparsec.jsonrpc.answers.answer import Answer
from quarkparsec.jsonrpc.answers.cluster import ClusterState, Process, Replica
from quarkparsec.jsonrpc.answers.qp import IndexStatus, Load
from quarkparsec.network.urls import shown_url
from quarkparsec.replication.placement.planner import separations
from quarkparsec.replication.placement.survey import Survey
from quarkparsec.root.survival import REOPENING_S, majority

LAG_MIN: Final = 20
"""Blocks that a replica lacks before that is worth a line: about a second's worth."""

WORKING: Final = ("leading", "following", None)
"""States of a replica that is well. None is one that the master hasn't heard of yet."""

DISK_FULL_BYTES: Final = DISK_RESERVE_BYTES * 3 // 2
"""A disk with less room is a problem, and no mere warning: its processes are about to refuse new work."""

CERTIFICATE_NOTICE_S: Final = 14 * 86_400
"""How long before its end a certificate is warned of. Automatic renewals usually come earlier."""

BACKUP_AGE_S: Final = 2 * 86_400
"""An older backup is warned of: a daily job has failed."""

_RENEW: Final = "Replace the files of the certificate and its key; that needs no restart."
_MAKE_ROOM: Final = "Make room there, enlarge the disk, or prune with --keep-blocks."

_UNITS: Final = ((86_400, "d"), (3_600, "h"), (60, "min"))


class CutOff(Answer):
    """A gateway that lacks what another one reaches."""

    url: str
    lacks: list[str]


class Findings(ClusterState):
    """The cluster as the gateway that knows most sees it, and what `status` finds out besides."""

    cut_off: list[CutOff] = field(default_factory=list)
    index: IndexStatus | None = None
    load: Load | None = None


def weigh(views: Mapping[str, ClusterState]) -> tuple[str, list[CutOff]]:
    """Choose the URL of the gateway that knows most among `views`, and list those that lack what it reaches."""

    def knowledge(url: str) -> tuple[bool, int, int]:
        view = views[url]
        return not view.trouble, -len(_unreached_leaders(view)), view.epoch

    url = max(views, key=knowledge)
    best, cut_off = views[url], []
    for other, view in views.items():
        lacks = ["the leading master"] if view.trouble and not best.trouble else []
        lacks += sorted(_unreached_leaders(view) - _unreached(best))
        if lacks:
            cut_off.append(CutOff(shown_url(other), lacks))
    return url, cut_off


def diagnose(view: Findings, now_s: float) -> list[str]:
    """One sentence or two for each problem, the worst first. Empty if everything works."""
    if isolation := _isolation(view):
        return [*_full_disks(view), isolation]
    return [
        *_standstills(view),
        *_stalled_processes(view),
        *_full_disks(view),
        *_expired_certificates(view, now_s),
        *_signing(view),
        *_following(view),
        *_members(view),
        *_clock(view),
        *_cut_off_gateways(view),
        *_bad_links(view),
        *_absences(view, now_s),
        *_starvation(view),
        *_missing_replicas(view),
        *_idle_replicas(view, now_s),
        *_late_masters(view),
        *_risks(view, now_s),
        *_shared_hosts(view),
    ]


def warnings(view: Findings, now_s: float) -> list[str]:
    """What works now, but needs an operator soon."""
    found = [
        f"The TLS certificate of {joined(names)} expires in {_duration(until_s - int(now_s))}. {_RENEW}"
        for until_s, names in _certificate_ends(view).items()
        if 0 < until_s - now_s < CERTIFICATE_NOTICE_S
    ]
    found += _expiring_issuers(view, now_s)
    if low := {it: free for it, free in _low_disks(view).items() if free >= DISK_FULL_BYTES}:
        found.append(f"{_room_left(low)}. {_MAKE_ROOM}")
    if (backup := view.last_backup) and now_s - backup > BACKUP_AGE_S:
        found.append(f"The last backup is {since(backup, now_s)} old. Run quarkparsec backup.")
    found += backup_warnings(view.backup)
    return [*_unsigned(view, is_awaited=False), *found, *_unwritten_logs(view)]


def since(moment: int | None, now_s: float) -> str:
    """How long ago a moment was, in one unit."""
    return _duration(max(0, int(now_s) - (moment or 0)))


def _duration(seconds: int) -> str:
    for size, unit in _UNITS:
        if seconds >= size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"


def joined(items: Iterable[Any]) -> str:
    """A list in a sentence: "1, 2 and 3"."""
    *first, last = map(str, items)
    return f"{', '.join(first)} and {last}" if first else last


def _certificate_ends(view: Findings) -> dict[int, list[str]]:
    """Group the names of the processes in `view` by the moment at which their certificates expire."""
    found: dict[int, list[str]] = {}
    for process in view.processes:
        if process.certificate_expires is not None:
            found.setdefault(process.certificate_expires, []).append(process.name)
    return found


def _low_disks(view: Findings) -> dict[str, int]:
    return {
        process.name: process.low_disk_bytes
        for process in view.processes
        if process.low_disk_bytes is not None
    }


def _without_room(view: Findings) -> dict[str, int]:
    return {it: free for it, free in _low_disks(view).items() if free < DISK_FULL_BYTES}


def _room_left(free_bytes: Mapping[str, int]) -> str:
    return f"The disk of {joined(free_bytes)} has {min(free_bytes.values()) // 2**20:,} MB left"


def _full_disks(view: Findings) -> Iterator[str]:
    if full := _without_room(view):
        yield (
            f"{_room_left(full)}. Under {DISK_RESERVE_BYTES // 2**20} MB it counts as full, "
            f"and its processes take no new work. {_MAKE_ROOM}"
        )


def _faults(view: Findings) -> dict[str, str]:
    """Return why processes make no progress, by their names. A gateway of release 0.10.0 tells none."""
    return {process.name: process.fault for process in view.processes if process.fault}


def _stalled_processes(view: Findings) -> Iterator[str]:
    for name, fault in _faults(view).items():
        yield f"{name} doesn't work: {fault}. Once that is mended, it goes on by itself."


def _unwritten_logs(view: Findings) -> Iterator[str]:
    found: dict[str, list[str]] = {}
    for process in view.processes:
        if process.log_fault and not process.away_since:
            found.setdefault(process.log_fault, []).append(process.name)
    for fault, names in found.items():
        yield f"The log of {joined(names)} isn't being written: {fault}. Check the log's disk."


def _expiring_issuers(view: Findings, now_s: float) -> Iterator[str]:
    for process in view.processes:
        issuer = process.expiring_issuer
        if issuer and (left_s := issuer.expires - int(now_s)) < CERTIFICATE_NOTICE_S:
            end = f"expires in {_duration(left_s)}" if left_s > 0 else "has expired"
            yield (
                f"In the TLS chain of {process.name}, the certificate of {issuer.subject} {end}. "
                "Some wallets may need it: get a new chain from your authority."
            )


def _expired_certificates(view: Findings, now_s: float) -> Iterator[str]:
    for until_s, names in _certificate_ends(view).items():
        if until_s <= now_s:
            yield (
                f"The TLS certificate of {joined(names)} expired {since(until_s, now_s)} ago, "
                f"so wallets can't connect. {_RENEW}"
            )


def _unsigned(view: Findings, *, is_awaited: bool) -> Iterator[str]:
    """A producer that doesn't sign. That harms nobody until followers or members await its blocks."""
    network = view.network
    has_others = bool(network.followers or network.certification)
    if network.role == "producer" and network.trouble and has_others == is_awaited:
        yield f"This producer signs no blocks, so no follower gets them: {network.trouble}"


def _signing(view: Findings) -> Iterator[str]:
    """A producer that doesn't sign, or wouldn't with another leading master."""
    yield from _unsigned(view, is_awaited=True)
    if names := [each.name for each in view.processes if each.lacks_producer_key]:
        yield (
            f"The producer's key is missing at {joined(names)}. Each master needs it, and no backup has it. "
            f"Copy producer.key into the data directory there, or run quarkparsec add-key producer."
        )


def _missing_replicas(view: Findings) -> Iterator[str]:
    """Shards with too few replicas: they get more, one after the other."""
    counts = {shard.shard_id: len(shard.replicas) for shard in view.shards}
    fewer = [shard_id for shard_id, count in counts.items() if count < view.replica_count]
    if fewer:
        yield (
            f"{_shards(fewer)} should have {view.replica_count} replicas. "
            f"The missing ones are being copied, if enough slaves are there."
        )


def _late_masters(view: Findings) -> Iterator[str]:
    """Standbys that couldn't take over yet."""
    for process in view.processes:
        if process.kind == "master" and not process.away_since and process.lag >= LAG_MIN:
            yield f"{process.name} is copying the root chain, and lacks {process.lag:,} blocks."


def _following(view: Findings) -> Iterator[str]:
    """A follower that doesn't keep up."""
    network = view.network
    if network.role != "follower":
        return
    if network.trouble:
        yield f"This follower stands still: {network.trouble}"
    elif network.syncing:
        yield f"This follower is catching up, and lacks {network.lag:,} blocks. There is nothing to do."


def _members(view: Findings) -> Iterator[str]:
    """Members that lie or don't sign, and what that means for the certificates."""
    if not (certification := view.network.certification):
        return
    members = certification.members
    for member in members:
        if member.evidence:
            yield (
                f"The member {member.label} has signed two histories. The proof is in "
                f"evidence/member-{member.address}.json. Tell the other members, and replace its key."
            )
        elif member.other_history:
            yield f"The member {member.label} has signed another history than this cluster's."
    if missing := [each.label for each in members if each.missing]:
        who = (
            f"The member {missing[0]} doesn't"
            if len(missing) == 1
            else f"The members {joined(missing)} don't"
        )
        if len(members) - len(missing) < certification.threshold:
            effect = (
                f"Blocks go on, but finalized stands still at block {certification.finalized:,}"
            )
        else:
            effect = "The others still certify the blocks"
        yield f"{who} sign. {effect}. Run quarkparsec status there; a cluster that lacks its key needs add-key."
    if certification.trouble:
        yield f"This cluster's member doesn't sign: {certification.trouble}"


def _clock(view: Findings) -> Iterator[str]:
    """A clock in doubt, unless a follower stands still for that reason."""
    reason = view.clock_warning
    if reason and reason != view.network.trouble:
        yield f"Check the time: {reason}."


def _standstills(view: Findings) -> Iterator[str]:
    """What doesn't work at all."""
    if view.trouble:
        yield f"The chain has stopped: {view.trouble}"
    away = [each.name for each in view.processes if each.away_since]
    shards: dict[str, list[int]] = {}
    for shard in view.shards:
        is_explained = [each.name for each in shard.replicas] == [shard.slave] and (
            shard.slave in away
        )
        if shard.trouble and not is_explained:
            shards.setdefault(shard.trouble, []).append(shard.shard_id)
    for reason, numbers in shards.items():
        yield f"No new blocks in {_shards(numbers).lower()}: {reason}"


def _starvation(view: Findings) -> Iterator[str]:
    """Shards in which a transaction starves, and the worst case."""
    found = {shard.shard_id: shard.starving for shard in view.shards if shard.starving}
    if found:
        seconds, name = max((each.seconds, each.transaction_hash) for each in found.values())
        advice = "" if _faults(view) else " Unless a shard is away, check the load of the hosts."
        yield (
            f"Transactions starve in {_shards(list(found)).lower()}: {name} could run, "
            f"but has waited for {_duration(seconds)}.{advice}"
        )


def _has_hosts(view: Findings) -> bool:
    """Whether the cluster runs on several machines."""
    return view.host_count > 1


def _unreached(view: ClusterState) -> set[str]:
    """The slaves that a gateway isn't connected to."""
    return {each.name for each in view.slaves if not each.connected}


def _unreached_leaders(view: ClusterState) -> set[str]:
    return _unreached(view) & {shard.slave for shard in view.shards}


def _isolation(view: Findings) -> str:
    """A gateway that reaches a minority of the hosts can't tell whether the chain goes on, and its view is old."""
    unreached = _unreached(view)
    if not (_has_hosts(view) and view.trouble):
        return ""
    if 2 * sum(unreached.issuperset(host.slaves) for host in view.hosts) <= len(view.hosts):
        return ""
    return (
        f"The gateway that answers reaches no leading master, and not {joined(sorted(unreached))}. "
        f"If its network is cut, the other hosts go on: run quarkparsec status on one of them. "
        f"If they are down, the chain has stopped: start them with quarkparsec run-host. "
        f"If they are lost for good, quarkparsec backup --salvage saves what this host has."
    )


def _cut_off_gateways(view: Findings) -> Iterator[str]:
    for each in view.cut_off:
        yield (
            f"The gateway at {each.url} runs, but can't reach {joined(each.lacks)}. "
            f"Its wallets need another gateway. Check its network and firewall."
        )


def _bad_links(view: Findings) -> Iterator[str]:
    """Broken and lossy links. Those of one process stand together, because its host is the likely cause."""
    members = {process.name for process in view.processes if process.kind == "etcd"}
    broken = {
        frozenset((process.name, other))
        for process in view.processes
        for other in process.unreachable
    }
    lossy = {
        frozenset((process.name, other)) for process in view.processes for other in process.lossy
    }
    for found, words in ((broken, "has no link to"), (lossy, "loses packets on its link to")):
        links = found
        while links:
            names = sorted(name for link in links for name in link)
            worst = max(names, key=names.count)
            others = sorted(name for link in links if worst in link for name in link - {worst})
            links = {link for link in links if worst not in link}
            is_slave = worst not in members
            effect = (
                "fewer slaves lead the shards that have replicas"
                if is_slave
                else "fewer hosts may be lost"
            )
            yield (
                f"{worst} {words} {joined(others)}. Check the network and the firewalls there. "
                f"Until then, {effect}."
            )


def _absences(view: Findings, now_s: float) -> Iterator[str]:
    """Who is away, what that means, and what to do. A lost host has several processes, and gets one advice."""
    away = [each for each in view.processes if each.away_since]
    full, faults = _without_room(view), _faults(view)
    for process in away:
        if process.name in full:
            yield f"{_absence(view, process, now_s)} Its disk is full."
        elif process.name in faults:
            yield _absence(view, process, now_s)
    away = [process for process in away if process.name not in {*full, *faults}]
    for process in [process for process in away if _is_lone_etcd(view, process)]:
        away.remove(process)
        yield (
            f"{_absence(view, process, now_s)} Its host answers, so read logs/{process.name}.log there, and check "
            "that ports 2379 and 2380 are open. If its data is outdated or damaged, run-host rebuilds it."
        )
    for process in away:
        remedy = "" if _has_hosts(view) else " Start it again, unless the launcher does."
        if remedy and process.kind == "etcd":
            remedy += f" Check its disk. If its data is damaged, delete the folder {process.name}: it gets a copy."
        yield _absence(view, process, now_s) + remedy
    if away and _has_hosts(view) and not view.cut_off:
        yield (
            "Check the network of that host, and that quarkparsec run-host and any etcd of your own run there. "
            "If it is lost for good, start a new machine with quarkparsec run-host --replace, "
            "or remove it with quarkparsec retire-host. "
            "Its address is in cluster.json."
        )


def _is_lone_etcd(view: Findings, process: Process) -> bool:
    """Whether a process that is away is an etcd member on one of several hosts, and others there are heard."""
    return process.kind == "etcd" and _has_hosts(view) and process.host_answers


def _absence(view: Findings, process: Process, now_s: float) -> str:
    name, away = process.name, since(process.away_since, now_s)
    meaning = "The chain may need it." if view.trouble else "The others continue."
    if process.kind == "gateway":
        meaning = "Its clients need another gateway, unless other processes serve its port."
    elif process.kind == "slave" and (alone := _only_here(view, name)):
        meaning = f"{_shards(alone)} can't work without it."
    return f"{name} has been away for {away}. {meaning}"


def _only_here(view: Findings, slave: str) -> list[int]:
    """The shards whose only replica is on a slave."""
    return [
        shard.shard_id
        for shard in view.shards
        if [each.name for each in shard.replicas] == [slave]
    ]


def _is_reopening(replica: Replica, now_s: float) -> bool:
    """Whether a replica has only just closed its database. Each move causes that, so it must alarm no monitor."""
    is_recent = int(now_s) - (replica.since or 0) <= REOPENING_S
    return replica.state == "opening" and is_recent and not replica.reason


def _idle_replicas(view: Findings, now_s: float) -> Iterator[str]:
    """Replicas that don't work, although their slave is there."""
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
        if slave in _faults(view):
            continue
        shards = _shards(numbers).lower()
        doing = f"{state} with" if state == "catching up" else state
        if state == "stopped":
            yield f"The replica of {shards} on {slave} has stopped: {reason}"
        elif reason:
            yield f"{slave} is {doing} {shards}, and tries again: {reason}"
        else:
            yield f"{slave} is {doing} {shards}. There is nothing to do."


def _risks(view: Findings, now_s: float) -> Iterator[str]:
    """Shards that work, and wouldn't after one more loss."""
    numbers = []
    for shard in view.shards:
        replicas = shard.replicas
        working = sum(each.state in WORKING or _is_reopening(each, now_s) for each in replicas)
        if working < len(replicas) and working == majority(len(replicas)) and not shard.trouble:
            numbers.append(shard.shard_id)
    if numbers:
        yield f"Until then, {_shards(numbers).lower()} can't lose another replica."


def _shared_hosts(view: Findings) -> Iterator[str]:
    """Shards with several replicas on one host or in one zone, although they could be further apart."""
    if not view.hosts:
        return
    survey = Survey(topology_of(view))
    movable = {step.move.shard_id for step in separations(survey)}
    found: dict[tuple[str, str], list[int]] = {}
    for shard_id in survey.whole_shards:
        hosts = survey.sharing(shard_id).hosts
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
            f"Replicas of {_shards(numbers).lower()} share a {place}, whose loss can lose receipts. "
            f"{remedy} quarkparsec rebalance{otherwise}."
        )


def _shards(numbers: Sequence[int]) -> str:
    return f"Shard{'s' if len(numbers) > 1 else ''} {joined(numbers)}"
