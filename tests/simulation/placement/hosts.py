"""Whole hosts: the real planner and roster, among launchers that follow it a tick later, and an etcd that refuses.

At every tick, the checker loses each set of hosts and of zones that `status` allows, and looks for a quorum.
"""

from collections import deque
from contextlib import suppress
from dataclasses import replace
from itertools import chain, combinations

from msgspec.structs import replace as with_fields

from cluster.bus.address_book import hosts_of
from cluster.configuration.cluster_file import Endpoint, SlaveConfig
from cluster.hosts.replacing import replaced
from cluster.local.directory.hosts import config_of_hosts
from cluster.local.directory.shape import RpcPorts
from cluster.master.consensus.roster import Change, Roster
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.placement import control_plane as changes
from quarkparsec.replication.placement.cluster_snapshot import ClusterSnapshot
from quarkparsec.replication.placement.control_plane import Member
from quarkparsec.replication.placement.forecast import (
    Cluster,
    forecast_growth,
    forecast_retirement,
)
from quarkparsec.root.health import ProcessId, Site
from quarkparsec.root.survival import majority
from quarkparsec.root.topology import SlavePlace
from quarkparsec.wire.autopilot import AutopilotSettings
from tests.simulation.checker import require
from tests.simulation.placement.etcd import Etcd, Refused
from tests.simulation.placement.world import MB, World

PATIENCE_S = 40


class Hosts(World):
    tick_s = 5

    def __init__(self, zones, *, is_on=True, runs_etcd=True, shards=2):
        """Each letter of `zones` is that of one of the hosts a, b, …; "-" is none."""
        hosts = "abcdefg"[: len(zones)]
        named = {host: zone for host, zone in zip(hosts, zones, strict=True) if zone != "-"}
        self._first = with_fields(config_of_hosts(hosts, 3, RpcPorts(1, 2)), zones=named)
        self.roster = Roster(launchers=dict.fromkeys(hosts, runs_etcd))
        self.etcd = Etcd(hosts[:3], is_strict=not runs_etcd)
        self.leader, self._runs_etcd = "master-0", runs_etcd
        self.masters = {f"master-{index}": host for index, host in enumerate(hosts[:3])}
        """The masters that the launchers have started."""
        self.walled = set()
        """The hosts whose firewalls let nobody in."""
        self.changes, self.concedes, self._later = [], False, deque()
        self.attempts = []
        """The steps of both planners in order, each with why it was refused, or ""."""
        super().__init__(self._first.places(), shards)
        self.sizes = [400 * MB] * shards
        self.switch_autopilot(is_on=is_on)
        self.run(30)

    @property
    def roster(self):
        return self._roster

    @roster.setter
    def roster(self, roster):
        self._roster, self.config = roster, roster.applied_to(self._first)
        self._places, self.replicas = roster.control_plane(self.config), self.config.replicas

    @property
    def is_running(self):
        return self.etcd.has_quorum() and any(
            host not in self.down for host in self.masters.values()
        )

    @property
    def survives(self):
        return self.health.latest.survival

    def has_quorums(self, without=()):
        """Whether every shard could make blocks. This knows nothing of what `status` says."""
        gone = {*self.down, *without}
        hosts = {slave.name: slave.host for slave in self.topology.slaves}
        for shard_id, group in enumerate(self.topology.groups):
            whole = [name for name in group.replicas if (shard_id, name) not in self.detached]
            if sum(hosts[name] not in gone for name in whole) < majority(len(group.replicas)):
                return False
        return self.etcd.has_quorum(gone) and not gone.issuperset(self.masters.values())

    def true_tolerance(self):
        hosts = sorted({*self._hosts(), *self.etcd.entries})
        sizes = (
            size for size in range(3) if all(map(self.has_quorums, combinations(hosts, size)))
        )
        return max(sizes, default=-1)

    # --- what operators do, and what happens to them

    def after(self, seconds, event):
        self._later = deque(
            sorted([*self._later, (self.now_s + seconds, event)], key=lambda pair: pair[0])
        )

    def switch_autopilot(self, *, is_on):
        self.is_on = is_on
        self.rearrange(
            self.topology.with_autopilot(AutopilotSettings(is_on, 0, 1_000 * PATIENCE_S))
        )

    def switch_off(self, host):
        self.down.add(host)
        self.etcd.running.discard(host)

    def add_host(self, host, zone="", *, walled=False):
        if not self.is_running or host in self._hosts():
            return
        gateway = with_fields(
            self._first.gateways[0], name=f"gateway-{host}", host=host, admin=Endpoint(host, 2)
        )
        slave = SlaveConfig(f"slave-{host}", host, 3)
        change = Change(slaves=[slave], gateways=[gateway], zones={host: zone} if zone else {})
        roster = self.roster.changed(self.config, {}, change)
        self.roster = with_fields(roster, desired=roster.desired.with_joining(host))
        if walled:
            self.walled.add(host)
            self.etcd.cut_off.add(host)

    def replace_host(self, lost, host):
        if self.is_running and lost in self._hosts() and host not in self._hosts():
            self.roster = replaced(self.roster, self.config, lost, host, None)

    def retire(self, host, *, yes=False):
        """Returns the forecast, or None if the command refuses."""
        if not self.is_running or host not in self._hosts():
            return None
        config = self.config
        names = tuple(one.name for one in (*config.slaves, *config.gateways) if one.host == host)
        with suppress(Rejected, Unavailable):
            forecast = forecast_retirement(
                self._cluster(self.roster), config.replicas, host, names
            )
            if yes or not forecast.lowers_survival:
                self.roster = with_fields(self.roster, desired=forecast.before.control.desired)
                self.concedes |= self.roster.desired.concessions.hosts
                return forecast
        return None

    def cancel(self, host):
        if self.is_running:
            self.roster = with_fields(self.roster, desired=self.roster.desired.without(host))

    def grow(self):
        if not self.is_running or self.roster.desired.leaving or self.config.replicas == 5:
            return None
        roster = self.roster.changed(self.config, {}, Change(replicas=5))
        with suppress(Rejected):
            forecast, self.roster = forecast_growth(self._cluster(roster), 5), roster
            return forecast
        return None

    def begin(self, step):
        self.attempts.append((step, ""))
        super().begin(step)

    def _hosts(self):
        return {gateway.host for gateway in self.config.gateways}

    def _cluster(self, roster):
        control = roster.control_plane(roster.applied_to(self._first))
        working = {process.name for process in self.health.latest.processes if process.works}
        slaves = self.topology.slaves
        snapshot = ClusterSnapshot(
            self.topology,
            away={slave.name for slave in slaves} - working,
            detached=self.detached.keys(),
            leaving={slave.name for slave in slaves if slave.host in roster.desired.leaving},
        )
        membership = {
            host: Member(True, name in working) for name, host in control.members.items() if host
        }
        control = replace(control, membership=membership, learner=None)
        return Cluster(snapshot, control, {*control.masters, *control.members} - working)

    # --- a tick

    def _tick(self):
        while self._later and self._later[0][0] <= self.now_s:
            self._later.popleft()[1]()
        self._run_launchers()
        if not self.is_running:
            self.leader = ""
            return
        if self.masters.get(self.leader, "") in {"", *self.down}:
            self.leader = min(name for name, host in self.masters.items() if host not in self.down)
            self.change_master()
        self._add_slaves()
        self._control = replace(self._places, membership=self._membership())
        super()._tick()
        self._check_status()
        self._change_control_plane()

    def _run_launchers(self):
        """Without a majority, they can't read the roster, and run what their files say."""
        etcd, places, learner = self.etcd, self._places, self.roster.learner
        if not etcd.has_quorum():
            etcd.running |= etcd.entries.keys() - self.down
            return
        own = {*places.members.values(), learner and learner.host}
        etcd.running = {host for host in self._hosts() - self.down if host in own}
        before, self.masters = (
            self.masters,
            {name: host for name, host in places.masters.items() if host},
        )
        if before.get(self.leader) != self.masters.get(self.leader):
            self.leader = ""
        for host in sorted(self._hosts() - self.down - self.roster.launchers.keys()):
            launchers = {**self.roster.launchers, host: self._runs_etcd}
            self.roster = with_fields(self.roster, launchers=launchers)
        for host in sorted(etcd.running):
            self._start_member(host)

    def _start_member(self, host):
        """What cluster/etcd/member.py does for a member without usable data, one request in each tick."""
        etcd, entry = self.etcd, self.etcd.entries.get(host)
        if entry and etcd.data.get(host) == entry.id:
            return
        if entry and not entry.has_started:
            etcd.start(host)
        elif self.roster.learner:
            return
        elif entry:
            etcd.remove(host)
        elif len(etcd.entries) < len(self.config.etcd.endpoints):
            with suppress(Refused):
                etcd.add_learner(host)

    def _add_slaves(self):
        """Hosts that have joined are added, and a slave that a new machine runs has to copy its replicas."""
        for slave in self.config.slaves:
            place = SlavePlace(slave.name, slave.host, slave.port, self.config.zone_of(slave.host))
            known = self.topology.slave(slave.name)
            if slave.host in {*self.down, *self.walled, *self.roster.desired.leaving}:
                continue
            if known is None:
                self.join(place)
            elif known.host != slave.host:
                self.rearrange(self.topology.readdressed(place))
                self.detached |= {
                    (shard_id, slave.name): int for shard_id in self.topology.held_by(slave.name)
                }
                self.after(10, self.detached.clear)

    def _membership(self):
        return {
            host: Member(entry.has_vote, self.etcd.works(host), entry.has_started)
            for host, entry in self.etcd.entries.items()
        }

    def _other_sites(self):
        sites, hosts = {}, hosts_of(self.config)
        masters = {name: hosts[name] for name in self._places.masters if name in hosts}
        for kind, places in ("master", masters), ("etcd", self._control.voters):
            for name, host in places.items():
                process = ProcessId(kind, name)
                sites[process] = Site(host, self.config.zone_of(host))
                if kind == "master" and self.masters.get(name) == host and host not in self.down:
                    self.health.record_process(process, leads=name == self.leader)
                elif kind == "etcd" and self.etcd.works(host) and host in self.etcd.voters:
                    self.health.record_process(process)
                else:
                    self.health.lose(process)
        return sites

    def _change_control_plane(self):
        due = self.autopilot.poll_control_plane(self._now_ms, self.situation, self._control)
        if due is None:
            return
        (change, words), error, before = due, "", self.true_tolerance()
        try:
            self._make(change)
        except (Refused, Rejected) as refusal:
            error = str(refusal)
        self.attempts.append((change, error))
        if error and not isinstance(change, changes.BeginMove | changes.MoveMaster):
            self.autopilot.refused_control_plane(self._now_ms, change)
            return
        self.autopilot.changed_control_plane(self._now_ms, self.now_s, change, words, error)
        if not error:
            self.changes.append(change)
        self._run_launchers()
        is_kept = self.true_tolerance() >= before or self.concedes
        require(is_kept, "a change lowers what the cluster survives")

    def _make(self, change):
        match change:
            case changes.AddLearner(host):
                self.etcd.add_learner(host)
            case changes.Promote(host):
                self.etcd.promote(host)
            case changes.RemoveMember(host):
                self.etcd.remove(host)
            case changes.DismissSlave(name):
                self._carry_out(self.mover.dismiss(self._now_ms, name, True))
            case changes.BeginMove(changes.Learner(host=host)) | changes.MoveMaster(host=host) if (
                host in self.walled | self.down
            ):
                raise Refused("nothing answers there")
            case _:
                self.roster = self.roster.after(self.config, change)

    def _check_status(self):
        survives, hosts = self.survives, sorted({*self._hosts(), *self.etcd.entries})
        zones = {}
        for host in hosts:
            zones.setdefault(self.config.zone_of(host) or (host,), []).append(host)
        losses = [*combinations(hosts, survives.hosts)] if survives.hosts else []
        if survives.zones:
            losses += [
                [*chain(*chosen)] for chosen in combinations(zones.values(), survives.zones)
            ]
        require(all(map(self.has_quorums, losses)), "status promises too much")
