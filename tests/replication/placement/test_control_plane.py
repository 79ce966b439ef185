"""A change that would harm etcd is stopped, whatever the planner's rules say."""

import pytest

from quarkparsec.errors import InvariantBroken
from quarkparsec.replication.placement import control_pilot
from quarkparsec.replication.placement.control_plane import (
    AddLearner,
    ControlPlane,
    FinishMove,
    Learner,
    Member,
    Promote,
    RemoveMember,
    check_change,
)
from tests.simulation.placement.hosts import Hosts

KINDS = {
    "V": Member(True, True),
    "v": Member(True, False),
    "L": Member(False, True),
    "l": Member(False, False),
}
"""A voter and a learner, in capitals if it works."""
FINISH = FinishMove(Learner("etcd-0", "d"))


def control_of(letters):
    listed = zip("abcdef", letters, strict=False)
    membership = {host: KINDS[letter] for host, letter in listed if letter != "-"}
    return ControlPlane(members={"etcd-0": "a"}, membership=membership)


@pytest.mark.parametrize(
    ("change", "allowed", "harmful", "why"),
    [
        (RemoveMember("a"), "VVV", "VVv", "a working majority"),
        (RemoveMember("a"), "VVVVv", "VVVvv", "a working majority"),
        (RemoveMember("a"), "vVV", "VVvL", "a working majority"),
        (RemoveMember("a"), "VV", "V", "a working majority"),
        (RemoveMember("a"), "lVV", "-VV", "only a listed"),
        (AddLearner("d"), "VVV", "VVl", "one learner at a time"),
        (AddLearner("d"), "VVv", "VVVV", "has none yet"),
        (Promote("d"), "VVvL", "VVvl", "only a learner that works"),
        (FINISH, "-VVV", "VVVV", "only the new etcd member votes"),
        (FINISH, "-VVv", "-VVL", "only the new etcd member votes"),
    ],
)
def test_a_harmful_change_breaks_an_invariant(change, allowed, harmful, why):
    check_change(control_of(allowed), change)
    with pytest.raises(InvariantBroken, match=why):
        check_change(control_of(harmful), change)


def test_a_planner_that_removes_a_needed_member_changes_nothing(monkeypatch):
    world = Hosts("---")
    world.switch_off("c")
    monkeypatch.setattr(control_pilot, "next_change", lambda *_: RemoveMember("b"))
    with pytest.raises(InvariantBroken, match="a working majority"):
        world.run(5)
    assert world.etcd.voters == ["a", "b", "c"]
