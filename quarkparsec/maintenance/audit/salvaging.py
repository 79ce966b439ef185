"""Disaster recovery: cuts the databases of one surviving host to the last root block that they all have.

A block is committed once a majority has it, so on any one host the root chain and each shard may end at different
blocks. A shard is rolled forward by its sealed record, if the root chain contains that block, and rolled back by its
history. The transactions of later blocks can be sent again.

The root chain may end with in-doubt blocks: the host's etcd member has their entries, but hasn't recorded whether
they are committed. Clients may have their receipts, so they are kept, unless a replica shows that the chain continued
without them. Keeping an uncommitted block is safe, because a new etcd leader could have committed it.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, PrunedHistory, Rejected
from quarkparsec.maintenance.audit.catching_up import catch_up
from quarkparsec.maintenance.audit.rewinding import shard_batch
from quarkparsec.primitives.store import Store
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.members.certificates import last_certificate
from quarkparsec.root.store import RootStore, forget_signatures_batch, head_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_head, read_place
from quarkparsec.types import Epoch, ShardId


class Salvaged(NamedTuple):
    """The data that was recovered from one host."""

    head: RootBlock
    """The last root block of which the host had all shard blocks."""
    shards: Mapping[ShardId, Store]
    committed: int
    """The last block that the host knows to be committed. If `head` is later, it is in doubt."""
    later: Sequence[bytes]
    """The host's raw transactions of blocks after `head`, committed or not, in block order."""


def salvage(
    genesis: Genesis, root: Store, replicas: Mapping[ShardId, Sequence[Store]], doubtful: int = 0
) -> Salvaged:
    """Cut copies of one host's databases back to the last root block of which it has all shard blocks.

    `root` and each shard's most advanced replica are modified. `doubtful` is the number of blocks at the end of the
    root chain that aren't known to be committed. Raises Rejected if a certified block would be lost, and Corrupt.
    """
    chain = RootStore(root)
    best = {
        shard_id: max(stores, key=lambda store: _last_committed(chain, store))
        for shard_id, stores in replicas.items()
    }
    ends = {shard_id: _last_committed(chain, store) for shard_id, store in best.items()}
    applied = [read_head(store).epoch for stores in replicas.values() for store in stores]
    committed, head = max(chain.head_number() - doubtful, *applied), _last_complete(chain, ends)
    if (certificate := last_certificate(root)) is not None and certificate.number > head.number:
        raise Rejected(
            f"this host has all blocks only up to {head.number}, but the members have certified those up to "
            f"{certificate.number}; back up a member's cluster instead"
        )
    later = [item for store in best.values() for item in _transactions_after(store, head.number)]
    later.sort(key=lambda item: item[0])
    root.write(head_batch(head.number) | forget_signatures_batch(root, head.number), sync=False)
    shards = {shard_id: store for shard_id, store in best.items() if shard_id < head.shard_count}
    for shard_id, store in shards.items():
        _align_shard(genesis, chain, shard_id, store)
    return Salvaged(head, shards, committed, [*dict.fromkeys(raw for _, raw in later)])


def is_overtaken(root: Store, replicas: Mapping[ShardId, Sequence[Store]]) -> bool:
    """Return whether one of the `replicas` has applied a block that contradicts the head of the root chain in `root`.

    If so, that head was never committed, and the chain has continued without it.
    """
    head = RootStore(root).head()
    for shard_id, summary in enumerate(head.summaries):
        named = summary.shard_header()
        for store in replicas[ShardId(shard_id)]:
            blocks = BlockStore(store)
            if blocks.root_hash(head.number) not in (None, head.hash):
                return True
            is_applied = read_head(store).epoch >= head.number
            if is_applied and read_place(store).shard_count == head.shard_count:
                own = blocks.header(head.number)
                if (own and own.hash) != (named.hash if shard_id in head.participants else None):
                    return True
    return False


def _last_committed(chain: RootStore, store: Store) -> int:
    """Return the number of the last block in `store` that is applied, or is sealed and on the root chain."""
    applied, record = read_head(store).epoch, BlockStore(store).sealed_record()
    if record is None or (block := chain.block(record.block.header.number)) is None:
        return applied
    is_committed = any(summary.block_hash == record.block.hash for summary in block.summaries)
    return max(applied, block.number) if is_committed else applied


def _last_complete(chain: RootStore, ends: Mapping[ShardId, int]) -> RootBlock:
    """Return the last root block whose shard blocks are all available. `ends` has each shard's last block."""
    block = chain.head()
    while lacking := [
        (number, shard_id)
        for shard_id, summary in enumerate(block.summaries)
        if (number := summary.shard_header().number) > ends[ShardId(shard_id)]
    ]:
        number, shard_id = min(lacking)
        if number <= chain.oldest():
            raise Rejected(f"shard {shard_id} lacks block {number}, and earlier ones are pruned")
        block = chain.require(number - 1)
    return block


def _transactions_after(store: Store, last: Epoch) -> Iterator[tuple[int, bytes]]:
    """Yield (block number, raw transaction) for the applied and sealed blocks of `store` after block `last`."""
    blocks = BlockStore(store)
    for number in range(last + 1, read_head(store).epoch + 1):
        yield from ((number, entry.raw) for entry in blocks.entries(Epoch(number)) or ())
    if (record := blocks.sealed_record()) is not None and record.block.header.number > last:
        yield from ((record.block.header.number, entry.raw) for entry in record.block.entries)


def _align_shard(genesis: Genesis, chain: RootStore, shard_id: ShardId, store: Store) -> None:
    """Roll the shard in `store` forward or back to the head of `chain`. Raises Rejected, Corrupt."""
    head = chain.head()
    refusal = f"this host has all blocks only up to {head.number}, but shard {shard_id} can't be rewound to it"
    # Until the garbage of a split is collected, later blocks delete rows that no rewind brings back.
    is_ahead = read_head(store).epoch > head.number
    if read_place(store).shard_count > head.shard_count or (is_ahead and not is_swept(head)):
        raise Rejected(f"{refusal}: it has been split or swept since")
    if not catch_up(genesis, chain, shard_id, store, lambda _: None):
        raise Corrupt(f"shard {shard_id} doesn't match root block {head.number}")
    try:
        store.write(shard_batch(genesis, store, shard_id, head), sync=False)
    except PrunedHistory as error:
        raise Rejected(f"{refusal}: {error}") from error
