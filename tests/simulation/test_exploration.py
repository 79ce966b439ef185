"""In all states of small scopes, a committed block is on a majority, and every replica can attach again.

With `-rP`, pytest shows the size of each scope.
"""

import pytest

from quarkparsec.replication import leader
from quarkparsec.replication.leader import Leader
from quarkparsec.replication.lifecycle import Lifecycle
from quarkparsec.replication.moves import mover
from quarkparsec.replication.moves.states import AwaitingHold
from quarkparsec.replication.secondary import FellBehind, Secondary
from quarkparsec.root import machine
from quarkparsec.root.failover import shard_failover
from quarkparsec.root.rearrangement import Rearrangement
from quarkparsec.root.states import Held
from tests.plants import Symptom, expect
from tests.simulation.exploring.cluster import Cluster
from tests.simulation.exploring.scopes import LARGE, SMALL, after_block, empty, pay
from tests.simulation.exploring.search import Scope, explore

MINORITY = Symptom("a committed block is on a minority of its replicas")
LOST = Symptom("a committed block is lost")
LACKING = Symptom("a leader lacks a committed block")
DETACHED = Symptom("a replica can't attach again")


@pytest.mark.parametrize("name", SMALL)
def test_all_states_of_a_small_scope_are_safe_and_can_heal(name):
    print(f"{explore(SMALL[name]):,} states")  # noqa: T201


@pytest.mark.parametrize("name", LARGE)
def test_all_states_of_a_large_scope_are_safe_and_can_heal(name):
    print(f"{explore(LARGE[name]):,} states")  # noqa: T201


def a_leader_counts_only_itself(patch):
    patch.setattr(Leader, "_is_safe", lambda *_: True)
    patch.setattr(leader, "invariant", lambda *_: None)


def the_first_write_lacks_the_sealed_record(patch):
    start = Leader.start
    patch.setattr(
        Leader, "start", lambda self, now_ms: self._sealed.clear() or start(self, now_ms)
    )


def a_replica_takes_any_sealed_record(patch):
    patch.setattr(Secondary, "_must_keep_record", lambda *_: False)


def a_replica_skips_a_write(patch):
    step = Secondary.step

    def skipping(self, now_ms, event):
        self._next = max(self._next, getattr(event, "number", 0))
        return step(self, now_ms, event)

    patch.setattr(Secondary, "step", skipping)


def a_replica_never_catches_up(patch):
    step = Lifecycle.step
    patch.setattr(
        Lifecycle,
        "step",
        lambda self, now_ms, it: [] if isinstance(it, FellBehind) else step(self, now_ms, it),
    )


def any_replica_is_promoted(patch):
    for module in (machine, shard_failover):
        patch.setattr(module, "has_block", lambda replica, _: replica is not None)


def a_promotion_ignores_the_round(patch):
    def lead(self, now_ms, shard_id, slave, *_):
        return self.request(now_ms, self._rearrangement.lead, shard_id, slave)

    patch.setattr(machine.RootMachine, "lead", lead)


def a_group_changes_before_the_copy_is_whole(patch):
    patch.setitem(mover.TRANSITIONS[Held], AwaitingHold, mover.Mover._write_topology)


def a_round_overtakes_the_topology(patch):
    patch.setattr(Cluster, "_learn_first", lambda *_: None)


def an_earlier_change_ends_the_hold(patch):
    written = Rearrangement.written

    def hasty(self, now_ms, token):
        self._moved = dict.fromkeys([token] * len(self._moved), self._shards[0])
        written(self, now_ms, token)

    patch.setattr(Rearrangement, "written", hasty)


def a_group_shrinks_to_any_leader(patch):
    patch.setattr(
        Rearrangement, "remove_secondaries", lambda self, it: self._write(self._latest.alone(it))
    )


PLANTED = {
    a_leader_counts_only_itself: ("two blocks, late messages", MINORITY),
    a_replica_skips_a_write: ("two blocks, late messages", MINORITY),
    the_first_write_lacks_the_sealed_record: ("restarts, late messages", MINORITY),
    a_replica_takes_any_sealed_record: ("restarts, late messages", MINORITY),
    a_replica_never_catches_up: ("a short stream", DETACHED),
    any_replica_is_promoted: ("a lost leader", LACKING),
    a_promotion_ignores_the_round: ("a lost leader", LACKING),
    a_group_changes_before_the_copy_is_whole: ("two moves of an idle shard", MINORITY),
    a_round_overtakes_the_topology: ("growth", MINORITY),
    an_earlier_change_ends_the_hold: ("a move beside another change", MINORITY),
    a_group_shrinks_to_any_leader: ("shrinking", LOST),
}


@pytest.mark.parametrize("plant", PLANTED)
def test_a_small_scope_finds(plant, monkeypatch):
    name, symptom = PLANTED[plant]
    plant(monkeypatch)
    expect(symptom, lambda _: explore(SMALL[name], heals=symptom is DETACHED), [0])


def test_a_small_scope_finds_that_two_emptied_disks_are_too_many():
    scope = Scope(((pay(), after_block(empty("bob")), empty("ann")),), "")
    expect(LOST, lambda _: explore(scope, heals=False), [0])
