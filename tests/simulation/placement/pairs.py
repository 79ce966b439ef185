"""All pairs of operations on hosts and of their faults. The second begins at each step of the first."""

from copy import deepcopy
from functools import cache, partial
from itertools import combinations
from typing import NamedTuple

from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    BeginMove,
    MembershipChange,
)
from quarkparsec.root.survival import majority
from tests.simulation.checker import require
from tests.simulation.placement.hosts import PATIENCE_S, Hosts

QUIET_S = 2 * PATIENCE_S + 40
"""Longer than a host may be away, and then has to stay, and than a new member has to start."""


class Layout(NamedTuple):
    zones: str
    is_on: bool = True
    runs_etcd: bool = True


def away_for(seconds, host, world):
    world.switch_off(host)
    world.after(seconds, partial(world.down.discard, host))


def lose(host, world):
    world.switch_off(host)
    world.after(0, partial(world.gone.add, host))


def replace(host, new_host, world):
    lose(host, world)
    world.after(5, partial(world.replace_host, host, new_host))


def start_from_snapshot(host, world):
    world.etcd.data[host] = 0


def rebuild_for_ever(host, world):
    start_from_snapshot(host, world)
    world.etcd.lagging.add(host)


def cut_off_etcd(host, world):
    world.etcd.cut_off.add(host)


def join_with_ports_of_etcd_closed(world):
    """The host's firewall rejects instead of dropping, so the ports look as if nothing listened yet."""
    world.add_host("w", "v")
    world.etcd.cut_off.add("w")


def retire(host, world, *, yes=False):
    world.promise = world.retire(host, yes=yes) or world.promise


def retire_and_cancel(host, world):
    world.retire(host)
    world.after(15, partial(world.cancel, host))


def grow(world):
    world.promise = world.grow() or world.promise


def crash_leading_master(world):
    world.leader = ""


FAULTS = {
    "lose the leading master's host": partial(lose, "a"),
    "lose another member's host": partial(lose, "c"),
    "lose a host without a member": partial(lose, "d"),
    "reboot a member's host": partial(away_for, 20, "b"),
    "reboot a host without a member": partial(away_for, 20, "d"),
    "a host returns after it was given up": partial(away_for, PATIENCE_S + 15, "c"),
    "a host starts from a snapshot": partial(start_from_snapshot, "b"),
    "a rebuilt member never catches up": partial(rebuild_for_ever, "c"),
    "a member is cut off": partial(cut_off_etcd, "c"),
    "the leading master crashes": crash_leading_master,
}
OPERATIONS = {
    "join in a new zone": lambda world: world.add_host("j", "v"),
    "join in an old zone": lambda world: world.add_host("k", "x"),
    "join behind a closed firewall": lambda world: world.add_host("f", "v", walled=True),
    "join with etcd's ports closed": join_with_ports_of_etcd_closed,
    "retire the leading master's host": partial(retire, "a"),
    "retire another member's host": partial(retire, "b"),
    "retire a host without a member": partial(retire, "d"),
    "retire at any price": partial(retire, "c", yes=True),
    "retire and cancel": partial(retire_and_cancel, "c"),
    "replace a host": partial(replace, "c", "r"),
    "go to five replicas": grow,
    "pause": lambda world: world.switch_autopilot(is_on=False),
}
EVENTS = FAULTS | OPERATIONS


class Trial(Hosts):
    def __init__(self, layout):
        self.gone, self.promise = set(), None
        """The hosts that never return, and the forecast of the last wish."""
        super().__init__(layout.zones, is_on=layout.is_on, runs_etcd=layout.runs_etcd)
        self.settle()

    @property
    def _hopeless(self):
        return self.etcd.cut_off | self.etcd.lagging

    def settle(self):
        """Run until nothing happens any more. Returns after how many seconds something has."""
        began_s, moments = self.now_s, [0]
        while self.now_s < began_s + moments[-1] + QUIET_S:
            before = self._fingerprint()
            self.run(self.tick_s)
            self.down |= self.gone
            if self._fingerprint() != before:
                moments.append(self.now_s - began_s)
            require(moments[-1] < 900, "the cluster doesn't settle")
        return moments

    def _fingerprint(self):
        """Attempts on a host that lets nobody in, or never catches up, are repeated for ever, but ever less often."""
        roster, entries, hopeless = self.roster, self.etcd.entries, self._hopeless
        reached = {host: entry.has_vote for host, entry in entries.items() if host not in hopeless}
        learner = (
            roster.learner if roster.learner and roster.learner.host not in hopeless else None
        )
        attempts = sum(isinstance(change, BeginMove | AbandonMove) for change in self.changes)
        moves = len(self.fetched), self.topology.version, min(attempts, 4)
        return (
            roster.history,
            roster.changes,
            roster.desired,
            learner,
            reached,
            moves,
            {*self.down},
        )

    def check_end(self, events):
        if not self.has_quorums():
            require(
                len(self.gone | self.etcd.cut_off | self._harmed(events)) > 1,
                "one fault stops the chain",
            )
            return
        for lost in combinations(sorted(self._hosts()), self.survives.hosts):
            require(self.has_quorums(lost), "status promises too much")
        is_undisturbed = not (self.gone or self._hopeless or "retire and cancel" in events)
        if is_undisturbed:
            require(not self.roster.desired.leaving, "a retirement doesn't end")
            require(self.survives.hosts == self.true_tolerance(), "status promises too little")
        if is_undisturbed and self.promise:
            require(
                self.survives.hosts >= self.promise.after.survival.hosts,
                "a forecast promises too much",
            )
        if self.is_on and self._runs_etcd:
            self._check_healed()
        elif not self._runs_etcd and {*events} <= FAULTS.keys() - {
            "a host starts from a snapshot",
            "a rebuilt member never catches up",
        }:
            touched = [change for change in self.changes if isinstance(change, MembershipChange)]
            require(not touched, "the operator's etcd is changed")

    def _harmed(self, events):
        """The hosts whose members can't help to regain a majority, although those hosts run."""
        harms = {"a host starts from a snapshot": "b", "a host returns after it was given up": "c"}
        harms["a rebuilt member never catches up"] = "c"
        return {harms[event] for event in events if event in harms}

    def _check_healed(self):
        usable = self._hosts() - self.gone - self._hopeless - self.roster.desired.leaving.keys()
        wanted = self.config.replicas
        if len(usable) >= wanted:
            require(self.survives.hosts == wanted - majority(wanted), "the cluster doesn't heal")
        zones = {self.config.zone_of(host) for host in usable}
        if wanted == 3 and len(zones - {""}) >= 3:
            require(self.survives.zones == 1, "the zones aren't used")


@cache
def _settled(layout):
    return Trial(layout)


@cache
def steps_of(layout, event):
    """The seconds after `event` at which something changes."""
    trial = deepcopy(_settled(layout))
    EVENTS[event](trial)
    return trial.settle()


def try_pair(layout, first, second, after_s):
    trial = deepcopy(_settled(layout))
    EVENTS[first](trial)
    trial.after(after_s + 1, partial(EVENTS[second], trial))
    trial.run(after_s + trial.tick_s)
    trial.settle()
    trial.check_end((first, second))
    return trial
