"""The databases of a small simulated cluster, in memory. Tests tamper with them."""

from collections.abc import Callable, Iterator
from functools import cache
from itertools import count
from random import Random
from typing import Any

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.legs import ExecutionLeg, WriteSet
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.maintenance.audit.findings import Finding
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.root.store import RootStore
from quarkparsec.shard.blocks.rows import HEADER, epoch_of
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_oldest
from quarkparsec.types import Epoch, ShardId
from tests.simulation.disk import Disk
from tests.simulation.faults import Faults
from tests.simulation.halves import small_pieces
from tests.simulation.traffic import draw_traffic
from tests.simulation.world import Machines, World

FIRST_SEED = 467
"""The first seed to try. It finds a suitable run at once, unless the simulator has changed."""


FORGOTTEN = 3
"""The states up to this epoch can't be read any more."""


class ChainDatabases:
    """Copies of all databases. Changes don't affect the originals."""

    def __init__(
        self,
        genesis: Genesis,
        master: MemoryStore,
        shards: dict[ShardId, MemoryStore],
        piece: int,
    ) -> None:
        """`piece`: the number of entries swept at once."""
        self.piece = piece
        self.genesis = genesis
        self.master = master
        self.shards = shards
        self.secondaries: dict[ShardId, dict[str, MemoryStore]] = {}
        """Further replicas, by slave."""

    def copy(self) -> ChainDatabases:
        """A copy that can be changed on its own."""
        shards = {shard_id: store.snapshot() for shard_id, store in self.shards.items()}
        return ChainDatabases(self.genesis, self.master.snapshot(), shards, self.piece)

    @property
    def head(self) -> Epoch:
        return RootStore(self.master).head().number

    @property
    def busy(self) -> ShardId:
        """The shard that made a block in the last epoch."""
        return RootStore(self.master).head().participants[-1]

    @property
    def shard(self) -> MemoryStore:
        """A shard's database."""
        return self.shards[self.busy]

    def audit(
        self,
        first: int | None = None,
        last: int | None = None,
        *,
        replay: bool = False,
        at_rest: bool = True,
    ) -> Auditor:
        """Audit the head, or the given epochs."""
        auditor, last = self.auditor(at_rest=at_rest), self.head if last is None else last
        with small_pieces(self.piece):
            auditor.check(Epoch(last if first is None else first), Epoch(last), replay=replay)
        return auditor

    def auditor(self, *, at_rest: bool = True) -> Auditor:
        replicas = {
            shard_id: {"leader": store, **self.secondaries.get(shard_id, {})}
            for shard_id, store in self.shards.items()
        }
        audited = Databases(
            self.genesis, self.master, replicas, (), at_rest, lambda _: MemoryStore()
        )
        return Auditor(audited, lambda _, epochs: epochs)

    def findings(self, *epochs: int, replay: bool = False) -> list[Finding]:
        return self.audit(*epochs, replay=replay).findings.noted


def sample_databases(*, after_power_cut: bool = False) -> ChainDatabases:
    """A new copy of the same databases each time. Unsynced writes may be lost."""
    world = _quiet_run()
    return databases_of(world, after_power_cut=after_power_cut)


def early_shards() -> dict[ShardId, MemoryStore]:
    """The shards of the same run, before its end."""
    shards = _quiet_run().early
    return {shard_id: store.snapshot() for shard_id, store in shards.items()}


class _Run(World):
    """A run whose disks are also copied in the middle."""

    early: dict[ShardId, MemoryStore]

    def _next(self) -> None:
        """Copy each shard's disk as soon as it has a block."""
        super()._next()
        for shard_id in self.shards.keys() - self.early.keys():
            disk = self.shards[shard_id].disk
            if any(epoch_of(key, HEADER) for key, _ in rows(disk, HEADER)):
                self.early[shard_id] = disk.snapshot()


@cache
def _quiet_run() -> _Run:
    """The first run without faults or splits that has everything that tests tamper with."""
    for seed in count(FIRST_SEED):
        world = _Run(seed, Machines(), Faults(), draw_traffic(Random(seed)))
        if world.genesis.shard_count == 2:
            world.early = {}
            world.run()
            if _is_telling(databases_of(world)):
                return world
    raise AssertionError("there is always one more seed")


def _is_telling(databases: ChainDatabases) -> bool:
    """Whether the databases have legs of every kind, pruned history, and a last epoch in which only one shard made a
    block."""
    head = RootStore(databases.master).head()
    legs = [block.legs for store in databases.shards.values() for block in blocks_of(store)]
    kinds = {type(leg) for each in legs for leg in each.tickets}
    return (
        max(map(read_oldest, databases.shards.values())) > FORGOTTEN
        and len(head.participants) == 1
        and head.summaries[head.participants[0]].transaction_count > 0
        and kinds == {ExecutionLeg, WriteSet}
        and any(each.transfer_count for each in legs)
    )


def databases_of(world: World, *, after_power_cut: bool = False) -> ChainDatabases:
    """The contents of a simulated cluster's disks."""

    def kept(disk: Disk) -> MemoryStore:
        return disk.safe.snapshot() if after_power_cut else disk.snapshot()

    shards = {shard_id: kept(process.disk) for shard_id, process in world.shards.items()}
    return ChainDatabases(world.genesis, kept(world.master.disk), shards, world.piece)


def rows(store: MemoryStore, table: bytes) -> list[tuple[bytes, bytes]]:
    """All rows of a table."""
    return list(store.scan(table, prefix_stop(table)))


def blocks_of(store: MemoryStore) -> Iterator[ShardBlock]:
    """All blocks of a shard."""
    for key, _ in rows(store, HEADER):
        block = BlockStore(store).block(epoch_of(key, HEADER))
        if block is not None:  # the others belong to the shard that it was split from
            yield block


def put(store: MemoryStore, key: bytes, value: bytes | None) -> None:
    store.write({key: value}, sync=False)


def alter(store: MemoryStore, key: bytes, change: Callable[[bytes], Any]) -> None:
    """Replace a value."""
    value = store.get(key)
    assert value is not None
    put(store, key, change(value))
