"""Reconciliation of masters and etcd members: the rules that choose the next single change from the present state.

They keep no state, so a new leading master continues where the last one stopped. The first rule with a change
decides:

1. Give a member that has rebuilt itself its vote back, or remove it if it is overdue, so that it begins anew. Remove
   members that the roster no longer lists.
2. Finish the move that is under way. No other member changes meanwhile. A master's repair waits only briefly.
3. Vacate what doesn't work on a retiring host.
4. Move an etcd member, and then a master, if it is vacant, failed, on a retiring host, or shares a zone needlessly.
5. Retire a host that has nothing left, and finish the join of a new host that has all it should get.

    BeginMove ─> AddLearner ─> Promote ─> RemoveMember (the old one) ─> FinishMove
        └────────────┴───────────┴─ overdue, or not wanted any more ─> AbandonMove ─> RemoveMember (the new one)

**A member goes only after its successor works.** A failed one goes just before the promotion, so that the majority
never grows beyond the working members. Where the operator runs etcd, it takes no learner while a voter is down.
There, a failed member has to go first.

**A refused change goes last.** It is tried again only if no other change is due, so it blocks no later rule.

While the autopilot is paused, nothing counts as failed, and zones matter only for a host that is joining. An etcd
member that the operator runs is only ever moved at an operator's request.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from types import MappingProxyType
from typing import Final, NamedTuple

from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    AddLearner,
    BeginMove,
    ControlChange,
    ControlPlane,
    DismissSlave,
    FinishJoin,
    FinishMove,
    FinishRetirement,
    Learner,
    Member,
    MoveMaster,
    Promote,
    RemoveMember,
    Vacate,
)
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import Sharing, SlavePlace, sharing

LEARNER_MS: Final = 90_000
"""The timeout for a new etcd member to work. Its launcher starts it within seconds, and etcd holds only megabytes."""

OPERATORS_LEARNER_MS: Final = 3_600_000
"""The timeout for a new etcd member that the operator has to start by hand."""

UNREACHED_LEARNER_MS: Final = 30_000
"""The shorter timeout for a learner that runs, but whose ports don't answer. A firewall won't open by itself."""

MASTER_REPAIR_MS: Final = 20_000
"""For so long, a master's repair waits for a member's move, so that both can go to one host. That takes seconds."""

REBUILD_MS_MAX: Final = 3_600_000
"""The longest timeout for a member that rebuilds itself. It begins as `LEARNER_MS`, and doubles with each attempt,
so that a slow link delays the rebuild, but can't prevent it."""


class Rebuild(NamedTuple):
    """An etcd member that has lost its data, and has joined again as a learner."""

    age_ms: int = 0
    """For how long this master has known the present attempt."""
    failures: int = 0
    """How many earlier attempts have timed out."""

    @property
    def is_overdue(self) -> bool:
        """Whether the present attempt has timed out."""
        return self.age_ms >= min(LEARNER_MS << self.failures, REBUILD_MS_MAX)


class ObservedHealth(NamedTuple):
    """What the autopilot has observed over time, which the stateless rules can't see in a snapshot."""

    is_on: bool = False
    idle: Set[str] = frozenset()
    """The masters and etcd members that are disconnected, or make no progress."""
    lost: Set[str] = frozenset()
    """The masters and etcd members that have been in `idle` for so long that they count as failed."""
    failed_hosts: Set[str] = frozenset()
    """The hosts to which a move has failed recently."""
    leader: str = ""
    """The leading master. Moving it pauses the chain, so another one is preferred."""
    learner_ms: int = 0
    """For how long this master has known the present learner."""
    rebuilds: Mapping[str, Rebuild] = MappingProxyType({})
    """The members that are rebuilding themselves, by their hosts."""
    refused_ms: Mapping[ControlChange, int] = MappingProxyType({})
    """The changes that have failed, each with the time since its first failure. The one that was tried last comes
    last."""


class Wait(NamedTuple):
    """Why a change that is due can't be made now. The text is public, so it names no addresses."""

    reason: str


class _Move(NamedTuple):
    name: str
    host: str
    reason: str


_UNREACHED: Final = "doesn't answer at etcd's two ports; check that host's firewall"

_Places = Mapping[str, str]
"""The hosts of the masters, or of the members."""


def next_change(
    snapshot: ClusterSnapshot, control: ControlPlane, observed: ObservedHealth
) -> ControlChange | Wait | None:
    """Return the next change. If all due changes are blocked, return the first one's `Wait`; if none is due, None.

    Changes that have been refused come after all others, and take turns.
    """
    due = due_choices(snapshot, control, observed)
    changes = [choice for choice in due if not isinstance(choice, Wait)]
    untried = [change for change in changes if change not in observed.refused_ms]
    refused = [change for change in observed.refused_ms if change in changes]
    return next(iter([*untried, *refused, *due]), None)


def due_choices(
    snapshot: ClusterSnapshot, control: ControlPlane, observed: ObservedHealth
) -> list[ControlChange | Wait]:
    """Return all changes that are due, and the reasons for those that are blocked, in the order of the rules."""
    return list(_Rules(snapshot, control, observed).choices())


def order_by_zone_spread(hosts: Sequence[str], zones: Mapping[str, str]) -> list[str]:
    """Return `hosts` in an order in which each prefix covers as many zones as possible."""

    def earlier_in_zone(host: str) -> int:
        return sum(zones.get(other, "") == zones.get(host) for other in hosts[: hosts.index(host)])

    return sorted(hosts, key=earlier_in_zone)


class _Rules:
    """One evaluation of the rules for a snapshot of the control plane."""

    def __init__(
        self, snapshot: ClusterSnapshot, control: ControlPlane, observed: ObservedHealth
    ) -> None:
        self._snapshot: Final = snapshot
        self._control: Final = control
        self._observed: Final = observed
        self._desired: Final = control.desired
        self._membership: Final[Mapping[str, Member]] = control.membership or {}
        self._members: Final = {} if control.membership is None else control.members
        """The members that may be changed."""
        self._slaves: Final = {
            snapshot.places[names[0]].host: names for names in snapshot.topology.hosts()
        }

    def choices(self) -> Iterator[ControlChange | Wait]:
        """Yield the changes that are due, and the reasons for those that are blocked, in the order of the rules."""
        yield from self._repair_membership()
        if (learner := self._control.learner) and self._control.membership is not None:
            yield self._continue_member_move(learner)
            yield from self._undo_promotion(learner)
            yield from self._repair_master_beside(learner)
            return
        for name, host in (*self._members.items(), *self._control.masters.items()):
            if host in self._desired.leaving and name in self._observed.idle:
                yield Vacate(name)
        member_move, master_move = map(self._best_move, (self._members, self._control.masters))
        if member_move is not None:
            yield self._begin_member_move(member_move)
        if master_move is not None:
            yield self._move_master(master_move)
        for host in self._desired.leaving:
            yield from self._retire(host)
        if member_move is None and master_move is None:
            yield from (
                FinishJoin(host) for host in self._desired.joining if self._has_settled(host)
            )
            yield from self._unplaced()
        for name, host in self._members.items():
            if host in self._control.rebuilding and not self._membership[host].works:
                yield Wait(f"{name} is being rebuilt, but {_UNREACHED}")

    # --- etcd's membership

    def _repair_membership(self) -> Iterator[ControlChange]:
        """Yield the next step of each rebuild, and removals of members that the roster no longer lists (rule 1)."""
        hosts = set(filter(None, self._members.values()))
        for host in self._control.rebuilding:
            rebuild = self._observed.rebuilds.get(host, Rebuild())
            if rebuild.is_overdue and self._control.runs_etcd(host):
                yield RemoveMember(host)  # etcd has room for only one learner
            elif self._membership[host].works:
                yield Promote(host)
        # A stray is a member that the roster doesn't list. Until etcd lists all of the roster's members,
        # a working stray may be one of those, under another address.
        are_all_listed = self._membership.keys() >= hosts
        for host in self._control.strays:
            if not self._membership[host].works or (are_all_listed and self._can_spare(host)):
                yield RemoveMember(host)

    def _begin_member_move(self, move: _Move) -> ControlChange | Wait:
        """Return the change that starts moving an etcd member, or a `Wait` if etcd can't accept a learner yet."""
        learner = Learner(move.name, move.host)
        waits = (step for step in self._blockers(learner) if isinstance(step, Wait))
        return next(waits, None) or BeginMove(learner, move.reason)

    def _continue_member_move(self, learner: Learner) -> ControlChange | Wait:
        """Return the next step in moving an etcd member to the host of `learner`, or what it waits for (rule 2).

        The steps are: add the learner, promote it, remove the old member, and update the roster. An old member that
        is down is removed before the promotion.
        """
        old_host, new = self._members.get(learner.name, ""), self._membership.get(learner.host)
        if new is not None and new.has_vote and old_host not in self._membership:
            return FinishMove(learner)
        if new is not None and new.has_vote and new.works:
            if self._can_spare(old_host):
                return RemoveMember(old_host)
            return Wait(f"etcd would have no majority without the old {learner.name}")
        if abandonment := self._abort_if_due(learner, old_host):
            return abandonment
        if new is None:
            return self._admit(learner)
        if new.works:
            old = self._membership.get(old_host)
            is_down = old is not None and not old.works and learner.name in self._observed.idle
            return RemoveMember(old_host) if is_down else Promote(learner.host)
        if new.has_started:
            return Wait(f"{learner.name} runs on its new host, but {_UNREACHED}")
        if self._control.runs_etcd(learner.host):
            return Wait(f"{learner.name} is starting on its new host")
        return Wait(
            f"start {learner.name} on its new host, with the command that run-host prints there"
        )

    def _undo_promotion(self, learner: Learner) -> Iterator[RemoveMember]:
        """Yield the removal of the new member, if etcd has refused for too long to remove the old one.

        The move is overdue by then, so it is aborted next. Aborting first would stop a member that still votes.
        """
        removal = RemoveMember(self._members.get(learner.name, ""))
        is_overdue = self._observed.refused_ms.get(removal, 0) >= self._timeout_ms(learner)
        are_both_listed = self._membership.keys() >= {removal.host, learner.host}
        if is_overdue and are_both_listed and self._can_spare(learner.host):
            yield RemoveMember(learner.host)

    def _timeout_ms(self, learner: Learner) -> int:
        """Return how long the move of `learner` may take."""
        return LEARNER_MS if self._control.runs_etcd(learner.host) else OPERATORS_LEARNER_MS

    def _admit(self, learner: Learner) -> ControlChange:
        """Return the change that adds `learner` to etcd, or that removes a member which blocks it.

        If the move would have to wait for a member, abort it instead, because no member can rebuild itself during a
        move.
        """
        removals = []
        for step in self._blockers(learner):
            if isinstance(step, Wait):
                return AbandonMove(learner, step.reason, is_host_to_blame=False)
            removals.append(step)
        return removals[0] if removals else AddLearner(learner.host)

    def _abort_if_due(self, learner: Learner, old_host: str) -> AbandonMove | None:
        """Return the change that aborts the move of `learner` if it has timed out or is no longer wanted, or else
        None.
        """
        if error := self._why_overdue(learner):
            return AbandonMove(learner, error, is_host_to_blame=True)
        if learner.host in self._desired.leaving:
            return AbandonMove(learner, "that host is being retired", is_host_to_blame=False)
        new = self._membership.get(learner.host)
        # Once the old member has gone, or the new one votes, finishing is shorter and safer than going back.
        can_stop = old_host in self._membership and not (new and new.has_vote)
        if can_stop and not self._reason_to_move(self._members, learner.name, learner.host):
            return AbandonMove(learner, "the move is no longer needed", is_host_to_blame=False)
        return None

    def _why_overdue(self, learner: Learner) -> str | None:
        """Return the error with which the move of `learner` has timed out, or None if it hasn't."""
        new, age_ms = self._membership.get(learner.host), self._observed.learner_ms
        is_ours = self._control.runs_etcd(learner.host)
        if (
            is_ours
            and new
            and new.has_started
            and not (new.works or new.has_vote)
            and age_ms >= UNREACHED_LEARNER_MS
        ):
            return f"it {_UNREACHED}"
        if age_ms < self._timeout_ms(learner):
            return None
        if RemoveMember(self._members.get(learner.name, "")) in self._observed.refused_ms:
            return "etcd didn't remove the old member in time; the leading master's log has the reason"
        return (
            "it didn't become healthy there in time; read its log, and check that host's firewall"
        )

    def _blockers(self, learner: Learner) -> Iterator[RemoveMember | Wait]:
        """Yield a step for each etcd member that blocks adding `learner`: its removal if it may go, or else a `Wait`.

        etcd accepts one learner at a time. While a voter is down, only the replacement of a vacant or down member may
        proceed, and only if the launchers run all working members.
        """
        launchers, new_host = self._control.launchers, learner.host
        is_repair = not self._members.get(learner.name) or learner.name in self._observed.idle
        working = [host for host, member in self._membership.items() if member.works]
        passes_voters = is_repair and all(map(launchers.get, working))
        names = {host: name for name, host in self._control.voters.items()}
        # A member that rebuilds itself is missing from etcd's list for a moment, and needs the learner's place next.
        rebuilding = dict.fromkeys(() if is_repair else names, Member(has_vote=False, works=False))
        for host, member in {**rebuilding, **self._membership}.items():
            if member.has_vote and (member.works or passes_voters):
                continue
            name = names.get(host, "a learner")
            is_retiring = host in self._desired.leaving and name in self._observed.idle
            if not (is_retiring or self._is_lost(self._members, name, new_host)):
                yield Wait(f"etcd takes no new member until {name} works, or its host is retired")
            elif host in self._membership:
                yield RemoveMember(host)

    def _can_spare(self, host: str) -> bool:
        """Return whether etcd would have a working majority without the member on `host`."""
        others = [
            member
            for other, member in self._membership.items()
            if member.has_vote and other != host
        ]
        return sum(member.works for member in others) >= majority(len(others))

    # --- masters

    def _repair_master_beside(self, learner: Learner) -> Iterator[ControlChange | Wait]:
        """Yield the move of a master that doesn't work, if the move of `learner` is slow, or needs the operator."""
        is_slow = self._observed.learner_ms >= MASTER_REPAIR_MS
        if is_slow or not self._control.runs_etcd(learner.host):
            move = self._best_move(self._control.masters)
            if move and move.name in self._observed.idle:
                yield self._move_master(move)

    def _move_master(self, move: _Move) -> ControlChange | Wait:
        """Return `move` as a change, or a `Wait` if too few other masters work.

        A working master stops before its successor has the chain, so the other masters must suffice meanwhile.
        """
        masters, idle = self._control.masters, self._observed.idle
        others = [name for name, host in masters.items() if host and name != move.name]
        needed = min(majority(len(masters)), max(1, len(others)))
        works = masters[move.name] and move.name not in idle
        if works and sum(name not in idle for name in others) < needed:
            return Wait(f"{move.name} can't move until more of the other masters work")
        return MoveMaster(*move)

    # --- choosing a move; rule 4

    def _best_move(self, places: _Places) -> _Move | None:
        """Return the most urgent move among `places`, the masters or the etcd members, or None if none should move.

        Vacant and down processes come first, then those on retiring hosts. The best target shares the fewest hosts
        and zones with the others.
        """
        control, observed = self._control, self._observed
        # The hosts of the other kind: of the masters for a member's move, and of the members for a master's.
        companions = set(
            (control.masters if places is self._members else control.members).values()
        )

        def rank(move: _Move) -> tuple[object, ...]:
            old_host = places[move.name]
            return (
                bool(old_host) and move.name not in observed.idle,
                old_host not in self._desired.leaving,
                self._sharing({**places, move.name: move.host}),
                not self._is_fit(move.host),
                move.host not in companions,  # a master reaches a member on its own host best
                move.host != control.members.get(move.name.replace("master", "etcd")),
                move.host not in self._desired.joining,
                old_host in companions and places is control.masters,
                old_host == control.masters.get(observed.leader),
            )

        moves = (
            _Move(name, host, reason)
            for host in self._free_hosts(places)
            for name in places
            if (reason := self._reason_to_move(places, name, host))
        )
        return min(moves, key=rank, default=None)

    def _free_hosts(self, places: _Places) -> Iterator[str]:
        """Yield the hosts that can take one of the processes in `places`.

        Only hosts with a slave in the topology count, because the leading master is known to reach them.
        """
        snapshot = self._snapshot
        barred = {*places.values(), *self._desired.leaving, *self._observed.failed_hosts}
        barred |= self._membership.keys() if places is self._members else set()
        for host, names in self._slaves.items():
            is_usable = snapshot.away.isdisjoint(names) and snapshot.fullness(names[0]) < 1
            if is_usable and host in self._control.launchers and host not in barred:
                yield host

    def _reason_to_move(self, places: _Places, name: str, new_host: str) -> str | None:
        """Return why `name` should move to `new_host`, or None if it shouldn't."""
        reserved = self._control.reserved
        # cluster.json still lists a vacant name on its last host, which can't have two of one kind.
        if any(reserved.get(other) == new_host for other in places.keys() - {name}):
            return None
        if not (old_host := places[name]):
            return "it has no host"
        if self._is_lost(places, name, new_host):
            return f"{name} has been down for too long"
        # Each has a host of its own, so only zones could make another place better.
        if not (self._control.zones or old_host in self._desired.leaving):
            return None
        before, after = self._sharing(places), self._sharing({**places, name: new_host})
        if old_host in self._desired.leaving:
            is_allowed = after.is_as_safe_as(before) or self._snapshot.concessions_now.zones
            return "its host is being retired" if is_allowed else None
        if after < before and name not in self._observed.idle and self._is_fit(new_host):
            return "it shares a zone" if self._may_move(places, old_host, new_host) else None
        return None

    def _is_lost(self, places: _Places, name: str, new_host: str) -> bool:
        """Return whether the process `name` has failed, and the autopilot may replace it on `new_host`."""
        observed = self._observed
        return (
            observed.is_on
            and name in observed.lost
            and self._may_move(places, places[name], new_host)
        )

    def _may_move(self, places: _Places, old_host: str, new_host: str) -> bool:
        """Return whether a process in `places` may move from `old_host` to `new_host` without a request to retire.

        It may if `new_host` is joining, or if the autopilot is on. The autopilot moves an etcd member only if the
        launchers run etcd on both hosts.
        """
        runs_both = all(map(self._control.runs_etcd, (old_host, new_host)))
        is_automatic = self._observed.is_on and (runs_both or places is not self._members)
        return is_automatic or new_host in self._desired.joining

    def _is_fit(self, host: str) -> bool:
        """Return whether no slave on `host` is `unfit`, that is, unable to lead or only just connected."""
        return self._snapshot.unfit.isdisjoint(self._slaves.get(host, ()))

    def _sharing(self, places: _Places) -> Sharing:
        """Return how the masters or etcd members in `places` share hosts and zones. Smaller means better spread."""
        zones = self._control.zones
        return sharing(
            [
                SlavePlace(name, host, 0, zones.get(host, ""))
                for name, host in places.items()
                if host
            ]
        )

    # --- the desired state; rule 5

    def _retire(self, host: str) -> Iterator[ControlChange | Wait]:
        """Yield the next steps of retiring `host`, once its slaves have no replicas left."""
        snapshot, slaves = self._snapshot, self._slaves.get(host, ())
        if any(snapshot.counts[name] for name in slaves):
            return
        masters = self._control.masters
        names = [
            name for name, place in (*self._members.items(), *masters.items()) if place == host
        ]
        for name in names:
            others = {other for other, place in masters.items() if place not in ("", host)}
            is_spare = (
                bool(others - self._observed.idle) if name in masters else self._can_spare(host)
            )
            if is_spare and snapshot.concessions_now.hosts:
                yield Vacate(name)
            yield self._why_no_host(f"no other host can take {name} as safely; add one", name)
        if names or host in self._control.strays:
            return
        if not slaves:
            yield FinishRetirement(host)
        elif not snapshot.moves:
            yield DismissSlave(slaves[0])

    def _has_settled(self, host: str) -> bool:
        """Return whether the joining `host` is known, usable and not backing off, so that no move is only delayed."""
        is_known = host in self._slaves and host in self._control.launchers
        return is_known and self._is_fit(host) and host not in self._observed.failed_hosts

    def _unplaced(self) -> Iterator[Wait]:
        """Yield a `Wait` for the vacant or failed processes that can't be placed."""
        places = (*self._control.masters.items(), *self._members.items())
        lost = self._observed.lost if self._observed.is_on else ()
        for name, host in self._members.items():
            if name in lost and not self._control.runs_etcd(host):
                yield Wait(
                    f"you run {name} yourself, so it moves only if you retire or replace its host"
                )
        if names := [name for name, host in places if not host or name in lost]:
            listed = ", ".join(names)
            yield self._why_no_host(f"no host is free for {listed}", listed)

    def _why_no_host(self, reason: str, names: str) -> Wait:
        """Return why the processes `names` can't move: `reason`, unless a host only backs off after a failed move."""
        if self._observed.failed_hosts:
            return Wait(f"the next move of {names} waits, because the last one has failed")
        return Wait(reason)
