"""Rollbacks and reorgs: the chain drops its last blocks, and in a reorg mines as many others.

Both roll back as a revert does, and the new blocks are committed one by one like any others. So a chain that is
killed meanwhile reopens at one of its blocks. As in anvil, the dropped transactions are discarded, and pooled ones
stay.

Only execution shows whether the new transactions are valid. So they run on a scratch copy of the databases first, and
a rejected reorg changes nothing.
"""

from collections.abc import Iterator
from itertools import groupby
from operator import attrgetter

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.crypto.keccak import keccak
from quarkparsec.development.chain import DevChain
from quarkparsec.development.copies import scratch_copy
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.limits import REMOVED_LOG_BYTES_MAX
from quarkparsec.jsonrpc.views.marks import log_count
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.types import Epoch
from quarkparsec.wire.development import NextBlock, Reorg
from quarkparsec.wire.queries import LogRow
from quarkparsec.wire.root_queries import RemovedLogs, notification_bytes


def reorganize(chain: DevChain, clock_ms: int, order: Reorg) -> None:
    """Carry out the rollback or the reorg that `order` describes. Raises Rejected."""
    if chain.head.number - order.depth < (start := chain.genesis.empty_until):
        raise Rejected(f"the chain starts at block {start}, and can't go back further")
    if not order.depth:
        return
    if order.transactions:
        _replace_blocks(scratch_copy(chain), clock_ms, order)
    _replace_blocks(chain, clock_ms, order)


def _replace_blocks(chain: DevChain, clock_ms: int, order: Reorg) -> None:
    """Drop the last `order.depth` blocks, undo the clock's jumps since then, and in a reorg mine the new blocks."""
    head, waiting, blocks = chain.head, chain.waiting(), chain.databases.chain
    kept = Epoch(head.number - order.depth)
    lead_ms = max(0, 1_000 * blocks.require(kept).header.timestamp - clock_ms)
    ahead_ms = min(chain.settings.ahead_ms, lead_ms)
    settings = replace(chain.settings, ahead_ms=ahead_ms, next_time=None)
    # The blocks of a gap depend on its end, so a gap that is cut must be mined again.
    gap = next((found for found in blocks.gaps(kept) if found.first <= kept), None)
    chain.roll_back(Epoch(gap.first - 1) if gap else kept, _removed_logs(chain, kept))
    if gap:
        chain.mine_up_to(clock_ms, kept, gap.interval_s)
    if order.keeps_height:
        # With the usual seed, the same transactions at the same time would give the dropped blocks again.
        chain.reset_settings_and_pools(
            replace(settings, next_block=NextBlock(seed=keccak(head.hash))), ()
        )
        _mine_new_blocks(chain, clock_ms, order)
    chain.reset_settings_and_pools(settings, waiting)


def _mine_new_blocks(chain: DevChain, clock_ms: int, order: Reorg) -> None:
    """Mine `order.depth` blocks, each with the transactions that `order` assigns to it."""
    kept, index_of = chain.head.number, attrgetter("index")
    in_order = groupby(sorted(order.transactions, key=index_of), index_of)
    chosen = {index: [item.submission for item in group] for index, group in in_order}
    for index in sorted({0, *chosen}):
        chain.mine_up_to(clock_ms, kept + index, 1)
        chain.mine_exactly(clock_ms, chosen.get(index, ()))
    chain.mine_up_to(clock_ms, kept + order.depth, 1)


def _removed_logs(chain: DevChain, kept: Epoch) -> list[RemovedLogs]:
    """Collect the logs after block `kept`.

    Stop just past the size that a gateway keeps, so that it notices the cut.
    """
    blocks, size_bytes = chain.databases.chain, 0
    found: list[RemovedLogs] = []
    for number, _ in blocks.rows(kept + 1, chain.head.number + 1):
        if not log_count(block := blocks.require(number)):
            continue
        found.append(RemovedLogs(block.header.encode(), []))
        for row in _logs_of(chain, block):
            found[-1].logs.append(row)
            size_bytes += notification_bytes(row.data)
            if size_bytes > REMOVED_LOG_BYTES_MAX:
                return found
    return found


def _logs_of(chain: DevChain, block: RootBlock) -> Iterator[LogRow]:
    """Yield the logs of `block`, with the indexes that clients see."""
    stores, order = chain.databases.stores, block.order
    stored = {
        shard_id: [*BlockStore(stores[shard_id]).transactions(block.number)]
        for shard_id in order.shards
    }
    logs = (
        (index, keccak(transaction.entry.raw), log)
        for index, transaction in enumerate(order.merge(stored))
        for log in transaction.receipt().logs
    )
    for log_index, (index, transaction_hash, (recipient, topics, data)) in enumerate(logs):
        yield LogRow(block.number, index, log_index, transaction_hash, recipient, [*topics], data)
