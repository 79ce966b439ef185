"""Read-ahead: a run that asks other shards for one slot of a contract after another gets pages of further words, too.

A walk through a list can name only its next link. Pages go through the contract's storage in the order of its keys,
so the walk needs no more round trips once they have brought all of it. For a spread contract, each shard's pages go
through all the storage partitions that it has.

A paged word is as current as one that was asked for. So a page that is incomplete or lost costs time, and changes no
result. A shard of release 0.11.0 sends none.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice
from typing import Final

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.spreading import PREFIX_BYTES
from quarkparsec.state.stored import decode_word
from quarkparsec.state.tables import STORAGE
from quarkparsec.types import RECIPIENT_BYTES, Address, Recipient, ShardId, Slot, home_key
from quarkparsec.wire.borrowing import EntryCopy, Page

UNPAGED_FETCHES: Final = 4
"""This many fetches of a contract's slots get no page. Most calls need no more."""

PARTITION_SLOTS_MAX: Final = 512
"""A storage partition with more words shows that its contract has over 130,000. Pages would cost a walk more than
they save it, and take too much memory, so they end."""

PageWords = Callable[[Page], Mapping[bytes, int]]
"""Returns a page of one shard's committed words, by recipient ‖ slot, in that order."""


class Pager:
    """Chooses the pages that one borrower asks for, while the lenders' state doesn't change."""

    def __init__(self, slots_max: int) -> None:
        """Pages double in length up to `slots_max` words."""
        self._slots_max: Final = slots_max
        self._fetches: Final = Counter[bytes]()
        self._cursors: Final[dict[tuple[bytes, ShardId], bytes | None]] = {}
        """By a page's prefix and its lender: the last key that has arrived, or None after the last page."""
        self._words: Final = Counter[Recipient]()
        """How many words of each storage partition have arrived."""
        self._too_large: Final[set[bytes]] = set()

    def next_pages(
        self, holder: Recipient, lenders: Iterable[ShardId], *, is_partition: bool
    ) -> dict[ShardId, Page]:
        """Count the fetch of a single slot of `holder`, and return the pages to ask of `lenders` with it."""
        prefix = holder[:PREFIX_BYTES] if is_partition else holder
        fetches = self._fetches[prefix] = self._fetches[prefix] + 1
        if fetches <= UNPAGED_FETCHES or prefix in self._too_large:
            return {}
        count = min(self._slots_max, 2**fetches)
        return {
            lender: Page(prefix, after, count)
            for lender in lenders
            if (after := self._cursors.get((prefix, lender), b"")) is not None
        }

    def received(self, lender: ShardId, page: Page, copies: Sequence[EntryCopy]) -> None:
        """Record that `lender` has answered `page` with `copies`. A short page is its last."""
        is_full = sum([len(copy.slots) for copy in copies]) == page.count
        last = copies[-1].recipient + copies[-1].slots[-1][0] if is_full else None
        self._cursors[page.prefix, lender] = last
        for copy in copies if len(page.prefix) == PREFIX_BYTES else ():
            self._words[copy.recipient] += len(copy.slots)
            if self._words[copy.recipient] > PARTITION_SLOTS_MAX:
                self._too_large.add(page.prefix)


def scan_page(database: Reader, page: Page) -> dict[bytes, int]:
    """Return the words of `page` as a shard's `database` has them, by recipient ‖ slot."""
    start = STORAGE + max(page.prefix, page.after + b"\0")
    rows = islice(database.scan(start, prefix_stop(STORAGE + page.prefix)), page.count)
    return {key[len(STORAGE) :]: decode_word(word) for key, word in rows}


def lend_page(lender: ShardReader, committed: Mapping[bytes, int]) -> Iterator[EntryCopy]:
    """Yield a copy of each account of `lender` that has any of the `committed` words, with what those slots hold now.

    Rows that a split or a deletion has left behind are skipped.
    """
    for start, keys in groupby(committed, key=lambda key: key[:RECIPIENT_BYTES]):
        holder = Recipient(start)
        copy = lender.lend(Address(holder, home_key(holder)), (), with_code=False)
        row = lender.row(holder)
        if not copy.is_reference and row.storage_root != EMPTY_TRIE_ROOT:
            words = [
                (slot := Slot(key[RECIPIENT_BYTES:]), row.storage.get(slot, committed[key]))
                for key in keys
            ]
            slots = tuple([(slot, scalar_bytes(word)) for slot, word in words])
            yield EntryCopy(holder, copy.account, False, slots, copy.code)
