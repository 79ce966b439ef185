"""What subscribers are told, encoded once for all of them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

import orjson

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.limits import LOG_RESULTS_MAX
from quarkparsec.jsonrpc.methods.qp import get_cluster
from quarkparsec.jsonrpc.methods.qp_transactions import get_transaction_status
from quarkparsec.jsonrpc.news.log_index import LogIndex
from quarkparsec.jsonrpc.node import NewArrivals, Node
from quarkparsec.jsonrpc.views.block import header_view
from quarkparsec.jsonrpc.views.offsets import BlockMark, Offsets, log_count, mark, offsets
from quarkparsec.jsonrpc.views.receipt import log_view
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.questions.blocks import ReadBlock, ReadReceipts
from quarkparsec.types import Hash32

_PROGRESS: Final = frozenset(
    {"epoch", "supply", "feesPending", "sweptPercent", "processes", "replicas"}
)
"""Members of qp_getCluster's answer that change all the time."""

_FINAL_STAGES: Final = frozenset({"committed", "refused"})


def head_report(block: RootBlock) -> bytes:
    """A block's header."""
    return orjson.dumps(header_view(block.header))


async def log_reports(
    node: Node, block: RootBlock, filters: Collection[LogFilter]
) -> dict[LogFilter, list[bytes]]:
    """The logs of a block that match each filter, if any do. The shards are only asked once.

    A list that is longer than `LOG_RESULTS_MAX` isn't complete.
    """
    starts = [each for each in offsets(block) if block.summaries[each[0]].log_count]
    if not starts or not filters:
        return {}
    blocks = await node.ask_all([ReadBlock(shard, block.number) for shard, _ in starts])
    receipts = await node.ask_all([ReadReceipts(shard, block.number) for shard, _ in starts])

    def matching() -> dict[LogFilter, list[bytes]]:
        parts = zip([start for _, start in starts], blocks, receipts, strict=True)
        return _matching(filters, mark(block), (log for part in parts for log in _logs(*part)))

    return await node.make(log_count(block), matching)


def incoming_views(new: NewArrivals, *, full: bool) -> list[Any]:
    """The hash of each transaction that the pools have accepted, or the whole transaction."""
    if not full:
        return [data(keccak(raw)) for raw, _ in new.entries]
    return [
        pending_transaction_view(decode_transaction(raw, sender)) for raw, sender in new.entries
    ]


class Report(NamedTuple):
    """How something is at present."""

    encoded: bytes
    is_final: bool = False
    """Whether it won't change any more."""


async def course_report(node: Node, transaction_hash: Hash32) -> Report:
    """The present stage of a transaction."""
    status = await get_transaction_status(node, transaction_hash)
    is_final = status is not None and status["stage"] in _FINAL_STAGES
    return Report(orjson.dumps(status), is_final)


async def cluster_report(node: Node) -> Report:
    """The shards and slaves, without what changes all the time."""
    view = _without_progress(await get_cluster(node))
    view["shards"] = [_without_progress(shard) for shard in view["shards"]]
    return Report(orjson.dumps(view))


def _without_progress(view: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in view.items() if name not in _PROGRESS}


class _PlacedLog(NamedTuple):
    """A log and its place in the block."""

    log: Log
    transaction_hash: str
    transaction_index: str
    log_index: int


def _logs(start: Offsets, block: ShardBlock, receipts: Sequence[Receipt]) -> Iterator[_PlacedLog]:
    """The logs of a shard's block."""
    log_index = start.logs
    pairs = zip(block.entries, receipts, strict=True)
    for index, (entry, receipt) in enumerate(pairs, start.transactions):
        if receipt.logs:
            transaction_hash, position = data(keccak(entry.raw)), quantity(index)
            for log in receipt.logs:
                yield _PlacedLog(log, transaction_hash, position, log_index)
                log_index += 1


def _matching(
    filters: Collection[LogFilter], block: BlockMark, logs: Iterable[_PlacedLog]
) -> dict[LogFilter, list[bytes]]:
    index, found = _index(tuple(filters)), defaultdict[LogFilter, list[bytes]](list)
    for log, transaction_hash, position, log_index in logs:
        wanted = [each for each in index.matching(log) if len(found[each]) <= LOG_RESULTS_MAX]
        if wanted:
            report = orjson.dumps(log_view(log, block, transaction_hash, position, log_index))
            for each in wanted:
                found[each].append(report)
    return found


@lru_cache(maxsize=1)
def _index(filters: tuple[LogFilter, ...]) -> LogIndex:
    """The index of the current filters, which seldom change between two blocks."""
    return LogIndex(filters)
