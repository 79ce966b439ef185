"""The search for logs in the blocks of one shard (eth_getLogs).

The search scans the BLOOM rows of the range. Only blocks with logs have one, and only blocks with a matching filter
are decoded. The search stops when a page is full, even in the middle of a block, and returns the place where the next
page begins. So every answer fits in a message, and a search with too many results ends after a few pages.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import PrunedHistory
from quarkparsec.limits import LOG_PAGE_BYTES
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.rows import StoredTransaction, TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.stored import read_first_kept
from quarkparsec.store import Reader
from quarkparsec.types import Epoch, Hash32


class LogPlace(NamedTuple):
    """The place of a log."""

    epoch: Epoch
    position: int = 0
    """The position among the logs of its shard block."""


class MatchingLog(NamedTuple):
    """A log and its place."""

    log: Log
    place: TransactionPlace
    transaction_hash: Hash32
    position: int
    """The position among the logs of its shard block."""


class LogPage(NamedTuple):
    """A part of the results."""

    logs: list[MatchingLog]
    size_bytes: int
    """The approximate size of the logs in JSON."""
    next: LogPlace | None
    """Where the next page begins; None after the last one."""


def find_logs(reader: Reader, first: LogPlace, last: Epoch, wanted: LogFilter) -> LogPage:
    """Matching logs from `first` to the end of block `last`, in order, until a page is full.

    Raises PrunedHistory.
    """
    if last and max(1, first.epoch) < read_first_kept(reader):
        raise PrunedHistory(f"the logs of block {first.epoch} are no longer kept")
    found: list[MatchingLog] = []
    page_bytes = size_bytes = 0
    for one in _search(BlockStore(reader), reader, first, last, wanted):
        page_bytes += 100 + 32 * len(one.log.topics) + len(one.log.data)
        if found and page_bytes > LOG_PAGE_BYTES:
            return LogPage(found, size_bytes, LogPlace(one.place.epoch, one.position))
        found.append(one)
        size_bytes += _json_bytes(one.log)
    return LogPage(found, size_bytes, None)


def _search(
    store: BlockStore, reader: Reader, first: LogPlace, last: Epoch, wanted: LogFilter
) -> Iterator[MatchingLog]:
    start, stop = rows.epoch_key(rows.BLOOM, first.epoch), rows.epoch_key(rows.BLOOM, last + 1)
    for key, bloom in reader.scan(start, stop):
        if wanted.may_match(bloom):
            epoch = rows.epoch_of(key, rows.BLOOM)
            for one in _search_block(store, epoch, wanted):
                if epoch > first.epoch or one.position >= first.position:
                    yield one


def _search_block(store: BlockStore, epoch: Epoch, wanted: LogFilter) -> Iterator[MatchingLog]:
    for position, transaction in enumerate(store.transactions(epoch)):
        yield from _search_transaction(transaction, TransactionPlace(epoch, position), wanted)


def _search_transaction(
    transaction: StoredTransaction, place: TransactionPlace, wanted: LogFilter
) -> Iterator[MatchingLog]:
    transaction_hash = keccak(transaction.entry.raw)
    for offset, log in enumerate(transaction.receipt().logs):
        if wanted.matches(log):
            yield MatchingLog(log, place, transaction_hash, transaction.logs_before + offset)


def _json_bytes(log: Log) -> int:
    """The approximate size of a log in JSON: 69 bytes for a topic, two digits for a byte, and its place."""
    return 450 + 69 * len(log.topics) + 2 * len(log.data)
