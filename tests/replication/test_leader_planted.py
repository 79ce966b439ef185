"""The simulated group finds each of these mistakes in a scripted scenario, which passes without it."""

from functools import partial
from typing import Any

import pytest

from quarkparsec.errors import InvariantBroken
from quarkparsec.primitives.effects import Tick
from quarkparsec.primitives.store import WriteBatch
from quarkparsec.replication import leader, secondary
from quarkparsec.replication.leader import Leader
from quarkparsec.replication.secondary import Secondary
from quarkparsec.replication.stream import WriteStream
from quarkparsec.wire.replication import Attached, Reached, StreamReport, Write
from tests.plants import SEEDS, Symptom, expect
from tests.replication.group import ATTEMPT_MS, NAMES, Group
from tests.replication.scribe import committed, sealed

NO_MAJORITY = Symptom(r"epoch \d+ is on [01] disks")
LOST_BY_LEADER = Symptom("the leader has lost a committed number")


def a_write_is_safe_on_one_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Leader, "_is_safe", lambda *_: True)


def a_new_leader_keeps_its_sealed_record_to_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    plain = Leader.__init__

    def forgetful(self: Leader, *arguments: Any) -> None:
        machine, shard_id, stream, applied_position, _, *others = arguments
        plain(self, machine, shard_id, stream, applied_position, WriteBatch(), *others)

    monkeypatch.setattr(Leader, "__init__", forgetful)


def a_secondary_attaches_anywhere(monkeypatch: pytest.MonkeyPatch) -> None:
    def attach(self: WriteStream, now_ms: int, slave: str, applied_position: object) -> None:
        self._track(now_ms, slave, self.next)

    monkeypatch.setattr(WriteStream, "_attach", attach)


def a_secondary_confirms_what_it_has_not_written(monkeypatch: pytest.MonkeyPatch) -> None:
    def report(self: Secondary) -> None:
        self._effects.send(
            StreamReport(
                self._shard_id, Reached(self._written.stream, self._next), self._applied_position
            )
        )

    monkeypatch.setattr(Secondary, "_report", report)


def a_secondary_takes_any_sealed_record(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Secondary, "_must_keep_record", lambda *_: False)


def a_restarted_secondary_forgets_its_sealed_record(monkeypatch: pytest.MonkeyPatch) -> None:
    plain = Secondary.__init__

    def forgetful(self: Secondary, *arguments: Any) -> None:
        plain(self, *arguments)
        self._sealed = secondary._round_in(None)

    monkeypatch.setattr(Secondary, "__init__", forgetful)


def anybody_leads(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        Group, "can_lead", lambda self, name: self.replicas[name].machine is not None
    )


def flow(group, *, deaf=(), slow=(), until=lambda: False):
    """Deliver messages and finish writes until nothing is left. Messages to the `deaf` are lost, and the disks of
    the `slow` wait. The master checks the disks after each step."""
    for _ in range(3):  # a secondary repeats its report
        for name in NAMES:
            group.feed(name, Tick())
        while not until():
            group.post = [each for each in group.post if each[0] not in deaf]
            writing = [name for name in NAMES if group.replicas[name].writes and name not in slow]
            if writing:
                group.write(writing[0])
            elif group.post:
                group.deliver()
            else:
                break
            group.check()


def both_secondaries_are_slow_to_write(group):
    group.act()
    flow(group, slow=("bob", "cat"))
    assert all(group.replicas[name].writes for name in ("bob", "cat"))


def the_leader_restarts_with_a_record_that_only_it_has(group):
    group.act()
    flow(group, deaf=("bob", "cat"))
    assert [name for name in NAMES if sealed(group.replicas[name].disk) == (1, 1)] == ["ann"]
    group.start("ann")
    flow(group)
    assert group.head == (1, 1)


def a_secondary_restarts_after_two_attempts_at_an_epoch(group):
    group.act()
    flow(group, deaf=("ann",))
    group.opened_ms = -ATTEMPT_MS
    group.act()
    flow(group, deaf=("cat",), until=lambda: group.head[0])
    assert group.head == (1, 2)
    group.start("bob")
    flow(group, deaf=("cat",), slow=("ann",))


def only_a_replica_without_the_last_block_runs(group):
    group.act()
    flow(group, deaf=("bob",), until=lambda: group.head[0])
    assert group.head == (1, 1)
    group.post.clear()
    for name in ("ann", "cat"):
        group.crash(name)
    for _ in range(3):
        group.act()
    group.start("cat")
    flow(group)


def messages_of_the_leaders_former_start_arrive_late(group):
    group.start("ann")
    group.feed("bob", Tick())
    group.deliver()
    delayed = [each for each in group.post if each[0] == "bob"]
    assert [type(message) for _, message, _ in delayed] == [Attached, Write]
    group.post.clear()
    group.start("ann")
    flow(group)
    group.act()
    flow(group, deaf=("cat",), until=lambda: group.head[0])
    assert (group.head, committed(group.replicas["bob"].disk)) == ((1, 1), (0, 0))
    group.post[:] = delayed
    flow(group, deaf=("ann", "cat"))


FOUND_IN = {
    a_secondary_takes_any_sealed_record: messages_of_the_leaders_former_start_arrive_late,
    a_write_is_safe_on_one_disk: both_secondaries_are_slow_to_write,
    a_secondary_confirms_what_it_has_not_written: both_secondaries_are_slow_to_write,
    a_new_leader_keeps_its_sealed_record_to_itself: the_leader_restarts_with_a_record_that_only_it_has,
    a_secondary_attaches_anywhere: the_leader_restarts_with_a_record_that_only_it_has,
    a_restarted_secondary_forgets_its_sealed_record: a_secondary_restarts_after_two_attempts_at_an_epoch,
    anybody_leads: only_a_replica_without_the_last_block_runs,
}


def play(script, seed):
    group = Group(seed)
    group.is_calm = True
    flow(group)
    assert group.is_ready
    script(group)
    return group


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("plant", FOUND_IN)
def test_a_planted_bug_is_found(plant: Any, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    script = FOUND_IN[plant]
    play(script, seed).run()
    plant(monkeypatch)
    # the checkers must find it themselves
    monkeypatch.setattr(leader, "invariant", lambda *_: None)
    symptom = LOST_BY_LEADER if plant is anybody_leads else NO_MAJORITY
    expect(symptom, partial(play, script), [seed])


def test_a_leader_stops_rather_than_promise_a_write_without_a_quorum(monkeypatch) -> None:
    a_write_is_safe_on_one_disk(monkeypatch)
    with pytest.raises(InvariantBroken, match="replication rule 4"):
        play(both_secondaries_are_slow_to_write, 0)
