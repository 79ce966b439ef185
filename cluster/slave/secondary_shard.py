"""A shard's replica that follows its leader, with its database and its thread. It also answers queries."""

from collections.abc import Callable
from typing import Any, Final

from cluster.disk.leveldb import LevelDBStore
from cluster.runtime.driver import Driver
from cluster.slave.open_shard import OpenShard
from quarkparsec.chain.genesis import Genesis
from quarkparsec.replication.lifecycle import HalfMade
from quarkparsec.replication.secondary import FellBehind, Secondary
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.events import SplitDatabase
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.types import ShardId
from quarkparsec.wire.replication import StreamReport


class SecondaryShard(OpenShard):
    """An open shard whose leader is on another slave."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        store: LevelDBStore,
        term: int,
        notify_leader: Callable[[StreamReport], None],
        announce: Callable[[FellBehind | HalfMade], None],
    ) -> None:
        """`term`: the term of the leader. Raises Corrupt."""
        super().__init__(genesis, shard_id, store)
        open_shard(store, genesis, shard_id)  # a new chain begins with the genesis file
        self._announce: Final = announce
        self.machine: Final = Secondary(shard_id, store, term)
        self.driver = Driver(
            f"the secondary of shard {shard_id}",
            self.machine,
            store,
            self._thread,
            send=notify_leader,
            announce=self._announced,
            stepped=self._wake,
            is_quick=store.is_quick,
        )

    @property
    def epoch(self) -> int:
        return self.machine.applied.epoch

    @property
    def shard_count(self) -> int:
        return self.machine.applied.shard_count

    def shard(self, shard_count: int) -> Shard:
        return Shard(self._genesis, self.shard_id, None, self.store, shard_count)

    def _announced(self, effect: Any) -> None:
        if isinstance(effect, FellBehind):
            self._announce(effect)
        elif isinstance(effect, SplitDatabase):
            self._make_half(effect, lambda half: self._announce(HalfMade(half)))
