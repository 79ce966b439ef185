"""Operations on hosts and their faults overlap in pairs. The cluster heals, and `status` never promises too much."""

from itertools import count

import pytest

from quarkparsec.replication.placement import control_pilot, control_planner
from quarkparsec.replication.placement.control_plane import AddLearner, ControlPlane, RemoveMember
from tests.settings import amount
from tests.simulation.checker import Violation
from tests.simulation.placement.pairs import EVENTS, Layout, steps_of, try_pair

pytestmark = pytest.mark.slow

FIVE = Layout("-----")
LAYOUTS = {
    "five hosts": (FIVE, 1),
    "four hosts in three zones": (Layout("xyzx"), 4),
    "three hosts in two zones": (Layout("xyy"), 4),
    "paused": (Layout("xyzxy", is_on=False), 4),
    "the operator runs etcd": (Layout("-----", runs_etcd=False), 4),
}
"""Each with how many overlaps there are to one that is tried, unless all are."""

THINNING = amount("HOST_PAIRS_THINNING", 1, quick=23)
"""With 0, all overlaps are tried in all layouts."""


@pytest.mark.parametrize("first", EVENTS)
@pytest.mark.parametrize("name", LAYOUTS)
def test_every_other_event_may_come_at_any_step(name, first):
    layout, thinning = LAYOUTS[name]
    numbers = count([*EVENTS].index(first))
    try_pair(layout, first, first, 0)
    for after_s in steps_of(layout, first):
        for second in EVENTS:
            if next(numbers) % (thinning * THINNING or 1) == 0:
                try:
                    try_pair(layout, first, second, after_s)
                except Violation as violation:
                    raise Violation(f"{violation}: {second}, after {after_s} s") from violation


def remove_the_old_member_first(snapshot, control, now):
    change = control_planner.next_change(snapshot, control, now)
    is_early = isinstance(change, AddLearner)
    return RemoveMember(control.members[control.learner.name]) if is_early else change


ROSTER_ONLY = property(lambda self: {name: host for name, host in self.members.items() if host})
RULES = control_planner._Rules
RETIRE = "retire another member's host"
PLANTED = {
    "a change lowers what the cluster survives": (
        (control_pilot, "next_change", remove_the_old_member_first),
        (FIVE, RETIRE, "pause", 0),
    ),
    "status promises too much": (
        (ControlPlane, "voters", ROSTER_ONLY),
        (FIVE, RETIRE, "lose a host without a member", 15),
    ),
    "the cluster doesn't heal": (
        (RULES, "_is_lost", lambda *_: False),
        (FIVE, "lose another member's host", "the leading master crashes", 50),
    ),
    "the zones aren't used": (
        (RULES, "_may_move", lambda *_: False),
        (Layout("xyy"), "join in a new zone", "reboot a member's host", 0),
    ),
    "the operator's etcd is changed": (
        (ControlPlane, "runs_etcd", lambda *_: True),
        (
            Layout("-----", runs_etcd=False),
            "lose another member's host",
            "the leading master crashes",
            0,
        ),
    ),
    "a retirement doesn't end": (
        (control_pilot, "next_change", lambda *_: None),
        (FIVE, "retire a host without a member", "the leading master crashes", 0),
    ),
}


@pytest.mark.parametrize("violation", PLANTED)
def test_a_planted_bug_is_found(violation, monkeypatch):
    patch, pair = PLANTED[violation]
    try_pair(*pair)
    monkeypatch.setattr(*patch)
    with pytest.raises(Violation, match=violation):
        try_pair(*pair)
