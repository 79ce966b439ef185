"""A change of a shard's leader, in two steps: which replicas the master asks, and what it does with their answers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from quarkparsec.root.failover.eligibility import Eligibility
from quarkparsec.root.failover.failure_detector import FailureDetector
from quarkparsec.root.failover.shard_failover import next_leader, with_unable_leaders
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.topology import ShardGroup
from quarkparsec.types import ShardId
from quarkparsec.wire.replication import ReplicaState


class Inquiry(NamedTuple):
    """A shard that may need another leader."""

    shard_id: ShardId
    group: ShardGroup
    slaves: tuple[str, ...]
    """The slaves that are asked what their replicas have."""
    deposes: bool
    """Whether the shard takes part in the epochs, with a leader that is unable."""


class LeaderChanges:
    """What one leading master knows to choose the shards' leaders."""

    def __init__(self, now_ms: int, machine: RootMachine, eligibility: Eligibility) -> None:
        self.detector: Final = FailureDetector(now_ms, machine.members)
        self._machine: Final = machine
        self._eligibility: Final = eligibility

    @property
    def able(self) -> frozenset[str]:
        """The slaves that can lead."""
        return self._eligibility.able(self._machine.topology.groups)

    def inquiries(self, now_ms: int) -> list[Inquiry]:
        """The shards that have been away for long enough, and those with unable leaders.

        For the latter, only able slaves are asked. The others may be slow, and the answers are soon outdated.
        """
        members, groups, able = self._machine.members, self._machine.topology.groups, self.able
        found = [
            Inquiry(each, groups[each], groups[each].replicas, deposes=False)
            for each in self.detector.tick(now_ms, members)
            if len(groups[each].replicas) > 1
        ]
        for each in with_unable_leaders(groups, able):
            if members[each].joined:
                slaves = tuple(name for name in groups[each].replicas if name in able)
                found.append(Inquiry(each, groups[each], slaves, deposes=True))
        return found

    def choose(
        self, now_ms: int, inquiry: Inquiry, replicas: Mapping[str, ReplicaState]
    ) -> str | None:
        """The new leader by the answers that have come; None if the shard keeps its leader."""
        shard_id, group, *_ = inquiry
        if self._machine.topology.groups[shard_id] != group:
            return None
        return next_leader(
            group,
            self._machine.head.summaries[shard_id].block_hash,
            replicas,
            self.able,
            are_linked=self._eligibility.are_linked,
            is_stuck=self.detector.is_stuck(now_ms, shard_id),
        )
