"""Atomic commit and rollback across the root chain and the shards of a development chain.

A block is written to the shards first, and is committed once the root chain has it. A rollback writes the root chain
first. So after a crash, shards can only be ahead, and `align` rolls them back.

Writes aren't synced, because a test would wait for each. After a power cut, `align` rolls back to the last block that
all databases have. Garbage collection can't be undone, so the blocks of a split are durable, and are sealed first as
on any other chain.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final, Protocol

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.genesis import Genesis
from quarkparsec.development.amendments import later_amendment_keys
from quarkparsec.development.record import read_record
from quarkparsec.development.sequencer import Sealed
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.maintenance.audit.catching_up import catch_up
from quarkparsec.primitives.cache import Cache
from quarkparsec.primitives.store import Store, WriteBatch
from quarkparsec.root import store as root_rows
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.directory import Directory
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.rewinding import rewind_shard
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.shard.blocks.splitting import collect
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.shard_state import ShardState, is_created
from quarkparsec.state.stored import StateHead, read_head, read_place
from quarkparsec.state.tables import CODE
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire.epoch import Round

RECENT_BLOCKS: Final = 64
"""The root blocks that are cached in memory, so that reverting a few of them needs no decoding."""


class Disks(Protocol):
    """Provides the stores of a development chain."""

    @property
    def root(self) -> Store:
        """The root chain, which has at least block 0."""

    def shards(self, topology: Topology) -> Sequence[Store]:
        """Open the stores of all shards. A split's new half starts as a copy of its parent, and a new shard empty."""


class DevDatabases:
    """All databases of one development chain. Between calls, they are all at the block `head`."""

    def __init__(self, genesis: Genesis, disks: Disks) -> None:
        """Open the databases, or create them. Raises Corrupt."""
        self._genesis, self._disks = genesis, disks
        self.root: Final = disks.root
        self.chain: Final = RootStore(self.root)
        self.directory: Final = Directory(self.root, genesis)
        self.open()

    def open(self) -> None:
        """Open the shards of the stored topology, and complete an unfinished split."""
        self.topology = self.chain.topology()
        self.stores = self._disks.shards(self.topology)
        self.states = align(
            self._genesis,
            self.root,
            dict(zip(map(ShardId, range(len(self.stores))), self.stores, strict=True)),
        )
        for state in self.states:
            state.share_memory(len(self.states))
        self.head = self.chain.head()
        self._recent = Cache[Epoch, RootBlock](RECENT_BLOCKS)
        self._recent.put(self.head.number, self.head)

    def commit(self, sealed: Sealed, extra: WriteBatch) -> None:
        """Commit `sealed` as the new head. `extra` is written to the root chain in the same batch."""
        block = sealed.root
        batch = root_rows.block_batch(block) | self.directory.take(block) | extra
        splits = block.shard_count != len(self.states)
        if splits or not is_swept(self.head):
            self._commit_durably(
                sealed,
                batch | root_rows.topology_batch(self.topology.divided()) if splits else batch,
            )
        else:
            self._apply(sealed)
            self.root.write(batch, sync=False)
        self.head = block
        self._recent.put(block.number, block)
        if splits:
            self.open()

    def roll_back(self, epoch: Epoch, amendments: int, extra: WriteBatch) -> None:
        """Roll back to block `epoch`, keeping its first `amendments`. `extra` is written with it. Raises Rejected."""
        block = self._block(epoch)
        if block.shard_count != self.head.shard_count or not is_swept(block):
            raise Rejected(
                f"the shards have been split since block {epoch}, and can't be rolled back to it"
            )
        batch = _root_rollback_batch(self.directory, self.root, self._block, epoch, amendments)
        self.root.write(batch | extra, sync=False)
        self.head = block
        self._recent = Cache(RECENT_BLOCKS)
        self._recent.put(epoch, block)
        for store, state, summary in zip(self.stores, self.states, block.summaries, strict=True):
            _rewind(store, state, summary, epoch)

    def rearrange(self, topology: Topology) -> None:
        """Store the new `topology`, and reopen the shards in the locations that it gives."""
        self.sync()
        self.root.write(root_rows.topology_batch(topology), sync=True)
        self.open()

    def sync(self) -> None:
        """Flush all databases to disk."""
        for store in (*self.stores, self.root):
            store.write({}, sync=True)

    def _block(self, number: Epoch) -> RootBlock:
        return self._recent.get(number) or self.chain.require(number)

    def _commit_durably(self, sealed: Sealed, batch: WriteBatch) -> None:
        """Commit in two phases: sync the shards' sealed records, sync the root `batch`, and then apply the blocks."""
        for shard_id, built in sealed.shards.items():
            record = SealedRecord(Round(sealed.root.number, 0, 0), built.block, built.summary, b"")
            self.stores[shard_id].write(rows.sealed_batch(record), sync=False)
        self.sync()
        self.root.write(batch, sync=True)
        self._apply(sealed)

    def _apply(self, sealed: Sealed) -> None:
        """Write the shard blocks of `sealed` and their state changes, without syncing."""
        for shard_id, built in sealed.shards.items():
            store = self.stores[shard_id]
            batch = built.state.batch | rows.block_batch(built)
            if len(self.states) > self._genesis.shard_count:
                batch = collect(store) | batch | rows.born_batch(store, sealed.root.number)
            store.write(batch, sync=False)
            self.states[shard_id].commit(built.state)


def align(genesis: Genesis, root: Store, shards: Mapping[ShardId, Store]) -> list[ShardState]:
    """Recover the databases to the last block that they all have, and return the shards' states. Raises Corrupt."""
    chain, directory = RootStore(root), Directory(root, genesis)
    for block in directory.missing(chain):
        root.write(directory.take(block), sync=False)
    for shard_id, store in shards.items():
        if not is_created(store) or not read_head(store).epoch:
            # A crash may have prevented block 0 from being written.
            open_shard(
                store, genesis, read_place(store).shard_id if is_created(store) else shard_id
            )
        catch_up(genesis, chain, shard_id, store, lambda _: None)
    head = block = chain.head()
    while lacking := [
        summary for summary in block.summaries if not _has_block(shards[summary.shard_id], summary)
    ]:
        number = min(summary.shard_header().number for summary in lacking) - 1
        block = chain.require(max(0, number))
        if number < 0 or block.shard_count != head.shard_count or not is_swept(block):
            raise Corrupt(
                f"shard {lacking[0].shard_id} lacks blocks that the root chain has committed"
            )
    if block is not head:
        record = read_record(root).up_to(block.number)
        root.write(
            _root_rollback_batch(directory, root, chain.require, block.number, 0) | record.batch(),
            sync=True,
        )
    states = [open_shard(store, genesis, shard_id) for shard_id, store in sorted(shards.items())]
    for state, summary in zip(states, block.summaries, strict=True):
        _rewind(shards[state.shard_id], state, summary, block.number)
    return states


def _has_block(store: Store, summary: ShardSummary) -> bool:
    """Return whether `store` has the shard block that `summary` describes."""
    header = summary.shard_header()
    try:
        return (
            BlockStore(store).last_header(StateHead(Epoch(header.number), header.state_root))
            == header
        )
    except Corrupt:
        return False


def _root_rollback_batch(
    directory: Directory,
    root: Store,
    block_at: Callable[[Epoch], RootBlock],
    epoch: Epoch,
    amendments: int,
) -> WriteBatch:
    """Build the batch that deletes the root blocks after `epoch`, and all but its first `amendments`."""
    chain = RootStore(root)
    batch = root_rows.head_batch(epoch) | root_rows.forget_gaps_batch(root, epoch)
    for number, _ in chain.rows(epoch + 1, chain.head_number() + 1):
        block = block_at(number)
        batch |= root_rows.forget_batch(block) | directory.forget(block, epoch)
    return batch | dict.fromkeys(later_amendment_keys(root, epoch, amendments))


def _rewind(store: Store, state: ShardState, summary: ShardSummary, epoch: Epoch) -> None:
    if batch := rewind_shard(store, state, summary, epoch):
        store.write(batch, sync=False)
        state.rewound(Hash32(key[len(CODE) :]) for key in batch if key.startswith(CODE))
