"""The simulated group finds each of these mistakes."""

from __future__ import annotations

from typing import Any

import pytest

from quarkparsec.errors import InvariantBroken
from quarkparsec.replication import backup_replica, leader
from quarkparsec.replication.backup_replica import BackupReplica
from quarkparsec.replication.leader import Leader
from quarkparsec.replication.stream import WriteStream
from quarkparsec.store import WriteBatch
from quarkparsec.wire.replication import Reached, StreamReport
from tests.plants import Symptom, expect
from tests.replication.group import Group

SEEDS = 60

NO_MAJORITY = Symptom(r"epoch \d+ is on [01] disks")


def a_write_is_safe_on_one_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Leader, "_is_safe", lambda *_: True)


def a_new_leader_keeps_its_sealed_record_to_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    plain = Leader.__init__

    def forgetful(self: Leader, *arguments: Any) -> None:
        machine, shard_id, stream, applied_position, _, *others = arguments
        plain(self, machine, shard_id, stream, applied_position, WriteBatch(), *others)

    monkeypatch.setattr(Leader, "__init__", forgetful)


def a_backup_replica_attaches_anywhere(monkeypatch: pytest.MonkeyPatch) -> None:
    def attach(self: WriteStream, now_ms: int, slave: str, applied_position: object) -> None:
        self._follow(now_ms, slave, self.next)

    monkeypatch.setattr(WriteStream, "_attach", attach)


def a_backup_replica_confirms_what_it_has_not_written(monkeypatch: pytest.MonkeyPatch) -> None:
    def report(self: BackupReplica) -> None:
        self._effects.send(
            StreamReport(
                self._shard_id, Reached(self._written.stream, self._next), self._applied_position
            )
        )

    monkeypatch.setattr(BackupReplica, "_report", report)


def a_backup_replica_begins_the_stream_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backup_replica, "read_reached", lambda _: Reached(None, 0))


def anybody_leads(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        Group, "can_lead", lambda self, name: self.replicas[name].machine is not None
    )


SYMPTOMS = {
    a_write_is_safe_on_one_disk: NO_MAJORITY,
    a_new_leader_keeps_its_sealed_record_to_itself: NO_MAJORITY,
    a_backup_replica_attaches_anywhere: NO_MAJORITY,
    a_backup_replica_confirms_what_it_has_not_written: NO_MAJORITY,
    a_backup_replica_begins_the_stream_again: NO_MAJORITY,
    anybody_leads: Symptom("the leader has lost a committed number"),
}


@pytest.mark.parametrize("plant", SYMPTOMS)
def test_a_planted_bug_is_found(plant: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    plant(monkeypatch)
    monkeypatch.setattr(
        leader, "invariant", lambda *_: None
    )  # the checkers must find it themselves
    expect(SYMPTOMS[plant], lambda seed: Group(seed).run(), range(SEEDS))


def test_a_leader_stops_rather_than_promise_a_write_without_a_quorum(monkeypatch) -> None:
    a_write_is_safe_on_one_disk(monkeypatch)
    expect(
        Symptom("replication rule 4", InvariantBroken),
        lambda seed: Group(seed).run(),
        range(SEEDS),
    )
