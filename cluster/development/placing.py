"""Moves of shards, and slaves that join and leave, on a development chain. Each is done at once."""

from __future__ import annotations

from collections import deque
from typing import Final

from cluster.runtime.driver import now_ms
from quarkparsec.development.databases import DevDatabases
from quarkparsec.errors import Rejected
from quarkparsec.root.topology import Move, SlavePlace
from quarkparsec.types import ShardId
from quarkparsec.wire.moves import MoveStage
from quarkparsec.wire.operations import (
    AddSlave,
    DrainView,
    Moves,
    MoveShard,
    MoveView,
    Operation,
    RemoveSlave,
)

MOVES_SHOWN: Final = 16
"""The latest moves, of which an operator is told."""


class Placing:
    """Which slave's folder has which shard."""

    def __init__(self, databases: DevDatabases) -> None:
        self._databases: Final = databases
        self._moves: Final = deque[MoveView](maxlen=MOVES_SHOWN)
        self._drain: DrainView | None = None

    def apply(self, operation: Operation) -> Moves:
        """Carry out an operation. Raises Rejected."""
        databases = self._databases
        match operation:
            case MoveShard():
                self._move(operation.shard_id, operation.slave)
            case AddSlave():
                place = SlavePlace(operation.name, operation.host, operation.port)
                databases.rearrange(databases.topology.joined(place))
            case RemoveSlave():
                self._remove(operation.name)
        return Moves(list(self._moves), self._drain)

    def _move(self, shard_id: ShardId, target: str) -> None:
        before = self._databases.topology
        self._databases.rearrange(before.moved(Move(shard_id, target)))
        size, now = self._databases.stores[shard_id].size_bytes(), now_ms()
        source = before.holder(shard_id)
        self._moves.append(
            MoveView(shard_id, source, target, MoveStage.DONE, "", 0, size, size, now, now)
        )

    def _remove(self, name: str) -> None:
        databases = self._databases
        others = [each.name for each in databases.topology.slaves if each.name != name]
        if not others:
            raise Rejected(f"{name} is the only slave")
        for shard_id in databases.topology.held_by(name):
            self._move(
                shard_id, min(others, key=lambda each: len(databases.topology.held_by(each)))
            )
        databases.rearrange(databases.topology.left(name))
        self._drain = DrainView(name, True, "")
