"""Set reconciliation: what a leader knows of another slave's copies, and the requests that make them right."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.replication.txpools.crash_guard import CrashGuard
from quarkparsec.replication.txpools.holdings import Holdings
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.replication import (
    Ban,
    OpenSync,
    Placed,
    Synced,
    SyncPools,
    TransactionCopy,
)

KEPT_BYTES_MAX: Final = 2**20
"""A request with so many bytes of transactions takes no further one. Blocks are copied over the same connection."""

WANTED_MAX: Final = 200
"""Transactions that a leader asks for at once: at most 25 MB, usually 30 kB."""

HASHES_MAX: Final = 16_384
"""Hashes in one message: under a megabyte."""

SAME_ARRIVAL_MS: Final = 1_000
"""If two copies differ more in their ages, the transaction was sent again, and the younger one counts. A smaller
difference comes from the time that messages take."""


def by_own_clock(copies: Iterable[TransactionCopy], ahead_ms: int) -> list[TransactionCopy]:
    """Another slave's copies. `ahead_ms`: this slave's clock minus the other one's."""
    return [replace(each, arrived_ms=each.arrived_ms + ahead_ms) for each in copies]


def take_bans(now_ms: int, guard: CrashGuard, untold: list[Hash32]) -> tuple[Ban, ...]:
    """Remove as many hashes from `untold` as fit into a message, and return their bans."""
    if not untold:
        return ()
    bans = guard.bans_to_tell(now_ms, untold[:HASHES_MAX])
    del untold[:HASHES_MAX]
    return bans


class SyncSession:
    """A leader's end of its session with one slave."""

    def __init__(
        self,
        now_ms: int,
        holdings: Holdings,
        guard: CrashGuard,
        replicated: Iterable[ShardId],
        opening: OpenSync,
    ) -> None:
        """`replicated`: those of the leader's shards of which the slave has a replica."""
        self._holdings: Final = holdings
        self._guard: Final = guard
        self.untold_bans: Final = guard.banned
        self.asked: OpenSync | SyncPools | None = opening
        """The open request."""
        self._asked_ms, self._round_trip_ms = now_ms, 0
        self._number: int | None = None
        self.started_ms = 0
        """When the slave's process has started."""
        self.must_ask = True
        """Whether the slave may have more to list."""
        self.is_collected = False
        """Whether the leader has got all that the slave had at the beginning."""
        self.is_swept = False
        """Whether the slave was told to forget all that had left the pools when this was last reset."""
        self._unsent: Final = {each: holdings.of(each) for each in replicated}
        self._has: Final = defaultdict[ShardId, dict[Hash32, None]](dict)
        """What the slave has, once the open request is done."""
        self.wanted: Final[list[Placed]] = []
        self.heard_at = 0
        """The leader's version that includes all that the slave has brought."""
        self.confirmed = -1
        """The latest version of which the slave has every transaction that still waits."""
        self._sent = -1

    @property
    def surplus(self) -> list[ShardId]:
        """The shards of which the slave has transactions, but no replica."""
        return [each for each, some in self._has.items() if some and each not in self._unsent]

    def delay_ms(self, now_ms: int) -> int:
        """How long the last request has taken, or the open one if that is longer already."""
        return max(self._round_trip_ms, 0 if self.asked is None else now_ms - self._asked_ms)

    def add(self, shard_id: ShardId, copies: dict[Hash32, TransactionCopy]) -> None:
        """The leader has further transactions."""
        if (unsent := self._unsent.get(shard_id)) is not None:
            unsent.update(copies)

    def hear(self, now_ms: int, answer: Synced) -> None:
        """Take the answer to the open request."""
        ahead_ms, self._round_trip_ms = now_ms - answer.now_ms, now_ms - self._asked_ms
        if isinstance(self.asked, SyncPools):
            del self.wanted[: len(self.asked.wanted)]
        self._number, self.started_ms = answer.session, answer.started_ms + ahead_ms
        self.asked, self.confirmed, self.must_ask = None, self._sent, answer.lists_more
        for shard_id, transaction_hash, arrived_ms in answer.listed:
            self._has[shard_id][transaction_hash] = None
            self._compare(shard_id, transaction_hash, arrived_ms + ahead_ms)
        self.is_collected |= not (self.must_ask or self.wanted)

    def request(
        self, now_ms: int, version: int, safe: Collection[ShardId], *, is_awaited: bool
    ) -> SyncPools | None:
        """The next request, if one is needed. `safe`: shards whose transactions don't depend on this slave.

        Unless the slave's confirmation `is_awaited`, new transactions wait for the next sweep. Many are mined first.
        """
        is_due = is_awaited or safe or self.wanted or self.must_ask or not self.is_swept
        if not is_due or self.asked is not None or self._number is None:
            return None
        keep = list(self._take_unsent())
        forget: list[Placed] = []
        # A transaction is only forgotten once its replacement is there.
        if not any(self._unsent.values()):
            self._sent = version
            if self.is_collected and not self.wanted:
                forget = self._take_unneeded(safe)
        bans = take_bans(now_ms, self._guard, self.untold_bans)
        if keep or forget or self.wanted or self.must_ask or bans:
            wanted = self.wanted[:WANTED_MAX]
            self.asked = SyncPools(self._number, now_ms, keep, forget, wanted, bans)
            self._asked_ms = now_ms
            return self.asked
        self.confirmed = self._sent
        return None

    def _compare(self, shard_id: ShardId, transaction_hash: Hash32, arrived_ms: int) -> None:
        own = self._holdings.find(shard_id, transaction_hash)
        if own is None or arrived_ms - own.arrived_ms > SAME_ARRIVAL_MS:
            self.wanted.append((shard_id, transaction_hash))
        elif own.arrived_ms - arrived_ms <= SAME_ARRIVAL_MS:
            self._unsent.get(shard_id, {}).pop(transaction_hash, None)

    def _take_unsent(self) -> Iterator[TransactionCopy]:
        """Whatever has left the pools meanwhile is skipped, so a slow slave doesn't fall behind for ever."""
        size_bytes = 0
        for shard_id, unsent in self._unsent.items():
            for transaction_hash in self._holdings.lacking(shard_id, unsent) if unsent else ():
                del unsent[transaction_hash]
            for each in list(unsent.values()):
                if size_bytes >= KEPT_BYTES_MAX:
                    break
                size_bytes += len(each.raw)
                self._has[shard_id][each.hash] = None
                yield unsent.pop(each.hash)

    def _take_unneeded(self, safe: Iterable[ShardId]) -> list[Placed]:
        unneeded = {each: list(self._has[each]) for each in safe}
        if not self.is_swept:
            for each in self._unsent:
                unneeded[each] = self._holdings.lacking(each, self._has[each])
        placed = ((shard_id, each) for shard_id, some in unneeded.items() for each in some)
        taken = list(islice(placed, HASHES_MAX))
        for shard_id, transaction_hash in taken:
            del self._has[shard_id][transaction_hash]
        self.is_swept = len(taken) < HASHES_MAX
        return taken
