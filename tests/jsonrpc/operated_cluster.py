"""A stub that operators may rearrange.

What may be asked of it is decided by the code of the master itself: the split's rule, the topology, the mover. So are
the words of refusals. Nothing follows from what it grants: shards that begin to move never arrive, whereas a
development chain moves them at once.
"""

from collections.abc import Sequence

from quarkparsec.chain.rules import RuleChange, check_change
from quarkparsec.jsonrpc.node import ShardLoad
from quarkparsec.replication.moves.mover import Mover
from quarkparsec.replication.moves.states import SlaveUp
from quarkparsec.root.blocks import check_split
from quarkparsec.root.topology import Move, SlavePlace, Topology, alone
from quarkparsec.types import Epoch
from quarkparsec.wire.network import HandOverTo, PauseFollowing, PauseStatus
from quarkparsec.wire.operations import (
    AddSlave,
    ClockStatus,
    Moves,
    MoveShard,
    Operation,
    ReadClock,
    RemoveSlave,
    RulesChanged,
)
from quarkparsec.wire.queries import Encoded
from tests.jsonrpc.headers import SHARD_COUNT
from tests.jsonrpc.stub import StubNode

NOW_MS = 1_700_000_000_000


class OperatedCluster(StubNode):
    """An Operator: shard s is on slave s mod 2, and both slaves are there."""

    def __init__(self) -> None:
        super().__init__()
        names = ("slave-0", "slave-1")
        self.topology = Topology(
            version=1,
            slaves=tuple(
                SlavePlace(name, "127.0.0.1", 9000 + number) for number, name in enumerate(names)
            ),
            groups=alone(names[shard_id % 2] for shard_id in range(SHARD_COUNT)),
        )
        self.mover = Mover(1, self.topology)
        for name in names:
            self.mover.step(NOW_MS, SlaveUp(name))
        self.asked: list[Operation] = []
        """The operations that were accepted."""
        self.changes: list[RuleChange] = []
        self.told: Moves | None = None
        """The moves to report, instead of the real ones."""

    def _next_epoch(self) -> Epoch:
        return Epoch(self.head().number + 1)

    async def reshard(self, shard_count: int) -> Epoch:
        check_split(self.head(), shard_count)
        return self._next_epoch()

    async def change_rules(self, change: RuleChange, *, is_dry_run: bool) -> RulesChanged:
        change = change._replace(block=change.block or self._next_epoch() + 1)
        check_change(self.first_rules, change)
        self.changes += [] if is_dry_run else [change]
        return RulesChanged(
            change.block, self.first_rules.encode(), self.first_rules.changed(change).encode()
        )

    async def ask_clock(self, order):
        self.asked.append(order)
        return ClockStatus(9_999, 5_000, "it has jumped" if order == ReadClock() else "")

    async def change_producer(self, order):
        self.asked.append(order)
        if isinstance(order, HandOverTo):
            change = RuleChange(order.block, producer=order.producer)
            return await self.change_rules(change, is_dry_run=order.is_dry_run)
        if isinstance(order, PauseFollowing):
            return PauseStatus(True, 9, b"\x09", [(b"\x07", 8, b"\x08")])
        return Encoded(b"the message")

    async def operate(self, operation: Operation) -> Moves:
        match operation:
            case MoveShard():
                self.mover.begin(NOW_MS, Move(operation.shard_id, operation.slave))
            case AddSlave():
                place = SlavePlace(operation.name, operation.host, operation.port)
                self.topology = self.topology.joined(place)
            case RemoveSlave():
                self.mover.dismiss(NOW_MS, operation.name)
        self.asked.append(operation)
        return self.told or self.mover.view()

    async def clear_pools(self, sender: bytes | None) -> int:
        self.cleared = sender
        return 17

    async def loads(self) -> Sequence[ShardLoad]:
        return [ShardLoad(10 * shard_id, 1_000 * shard_id) for shard_id in range(SHARD_COUNT)]
