"""Set reconciliation: a leader's record of another slave's copies, and the requests that bring them up to date."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import Final

from msgspec.structs import replace

from quarkparsec.replication.txpools.crash_guard import CrashGuard
from quarkparsec.replication.txpools.store import TxpoolStore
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
    """Return another slave's `copies` with arrival times on this slave's clock, which is `ahead_ms` ahead of the
    other's.
    """
    return [replace(copy, arrived_ms=copy.arrived_ms + ahead_ms) for copy in copies]


def take_bans(now_ms: int, guard: CrashGuard, unsent: list[Hash32]) -> tuple[Ban, ...]:
    """Remove as many hashes from `unsent` as fit into one message, and return their bans."""
    if not unsent:
        return ()
    bans = guard.bans_to_send(now_ms, unsent[:HASHES_MAX])
    del unsent[:HASHES_MAX]
    return bans


class SyncSession:
    """A leader's end of its session with one slave. At most one request is in flight.

    Versions are values of the replicator's logical clock, and play the role of log indexes in Raft. Invariant:

    `-1 <= match_version <= _sent_version <= the leader's version`

    While no request is in flight, `match_version == _sent_version`.
    """

    def __init__(
        self,
        now_ms: int,
        store: TxpoolStore,
        guard: CrashGuard,
        replicated: Iterable[ShardId],
        opening: OpenSync,
    ) -> None:
        """`replicated`: the leader's shards of which the slave has a replica. `opening`: the first request."""
        self._store: Final = store
        self._guard: Final = guard
        self.unsent_bans: Final = guard.banned
        self.in_flight: OpenSync | SyncPools | None = opening
        """The request that is in flight, if any."""
        self._sent_ms, self._round_trip_ms = now_ms, 0
        self._number: int | None = None
        """The session's number, which the slave assigns in its first response."""
        self.started_ms = 0
        """When the slave's process started, on the leader's clock."""
        self.must_poll = True
        """Whether the slave may have more to list."""
        self.is_collected = False
        """Whether the leader has fetched all that the slave had when the session began. It never turns false again.
        """
        self.is_reconciled = False
        """Whether, since the last tick or `clear`, the slave was told to forget all that has left the txpools."""
        self._unsent: Final = {shard_id: store.of(shard_id) for shard_id in replicated}
        """The transactions still to send. The keys are exactly the shards of which the slave has a replica."""
        self._slave_hashes: Final = defaultdict[ShardId, dict[Hash32, None]](dict)
        """The hashes that the slave has once the request in flight is done: all listed or sent, minus all forgotten.
        """
        self.wanted: Final[list[Placed]] = []
        """The listed transactions that the leader lacks, or has only in an older copy, and still has to fetch."""
        self.collected_version = 0
        """The leader's version after it last merged transactions from this slave.

        The slave may forget a `surplus` shard only once some replica has `match_version >= collected_version`.
        """
        self.match_version = -1
        """Like etcd's `Match`: the slave has every transaction of its shards up to this version that is still
        pending.
        """
        self._sent_version = -1
        """Like etcd's `Next` - 1: the last version at which `_unsent` was emptied. The response makes it
        `match_version`.
        """

    @property
    def surplus(self) -> list[ShardId]:
        """The shards of which the slave has transactions, but no replica."""
        return [
            shard_id
            for shard_id, hashes in self._slave_hashes.items()
            if hashes and shard_id not in self._unsent
        ]

    def delay_ms(self, now_ms: int) -> int:
        """Return the last round trip time, or the age of the request in flight if that is greater."""
        return max(self._round_trip_ms, 0 if self.in_flight is None else now_ms - self._sent_ms)

    def add(self, shard_id: ShardId, copies: dict[Hash32, TransactionCopy]) -> None:
        """Queue `copies` for the slave, if it has a replica of `shard_id`."""
        if (unsent := self._unsent.get(shard_id)) is not None:
            unsent.update(copies)

    def handle_response(self, now_ms: int, answer: Synced) -> None:
        """Handle the `answer` to the request in flight: advance `match_version`, and compare what the slave lists."""
        ahead_ms, self._round_trip_ms = now_ms - answer.now_ms, now_ms - self._sent_ms
        if isinstance(self.in_flight, SyncPools):
            del self.wanted[: len(self.in_flight.wanted)]
        self._number, self.started_ms = answer.session, answer.started_ms + ahead_ms
        self.in_flight, self.match_version, self.must_poll = (
            None,
            self._sent_version,
            answer.lists_more,
        )
        for shard_id, transaction_hash, arrived_ms in answer.listed:
            self._slave_hashes[shard_id][transaction_hash] = None
            self._compare(shard_id, transaction_hash, arrived_ms + ahead_ms)
        self.is_collected |= not (self.must_poll or self.wanted)

    def request(
        self, now_ms: int, version: int, safe: Collection[ShardId], *, is_awaited: bool
    ) -> SyncPools | None:
        """Build the next request that tells the slave which transactions to keep, to forget and to send back.

        Returns None if none is needed or one is in flight. `version` is the leader's, and `safe` are the `surplus`
        shards that the slave may forget. Unless the slave's confirmation `is_awaited`, new transactions wait for the
        next tick, by which many of them are mined.
        """
        is_due = is_awaited or safe or self.wanted or self.must_poll or not self.is_reconciled
        if not is_due or self.in_flight is not None or self._number is None:
            return None
        keep = list(self._take_unsent())
        forget: list[Placed] = []
        # A transaction is only forgotten once its replacement is there.
        if not any(self._unsent.values()):
            self._sent_version = version
            if self.is_collected and not self.wanted:
                forget = self._take_unneeded(safe)
        bans = take_bans(now_ms, self._guard, self.unsent_bans)
        if keep or forget or self.wanted or self.must_poll or bans:
            wanted = self.wanted[:WANTED_MAX]
            self.in_flight = SyncPools(self._number, now_ms, keep, forget, wanted, bans)
            self._sent_ms = now_ms
            return self.in_flight
        self.match_version = self._sent_version
        return None

    def _compare(self, shard_id: ShardId, transaction_hash: Hash32, arrived_ms: int) -> None:
        """Compare a transaction that the slave has listed with the leader's copy, by their arrival times.

        It is fetched if the leader's is missing or older. If both are equally old, the leader's needn't be sent.
        """
        own = self._store.find(shard_id, transaction_hash)
        if own is None or arrived_ms - own.arrived_ms > SAME_ARRIVAL_MS:
            self.wanted.append((shard_id, transaction_hash))
        elif own.arrived_ms - arrived_ms <= SAME_ARRIVAL_MS:
            self._unsent.get(shard_id, {}).pop(transaction_hash, None)

    def _take_unsent(self) -> Iterator[TransactionCopy]:
        """Yield and dequeue the transactions for one request.

        Those that have left the txpools meanwhile are dropped, so that a slow slave doesn't fall behind for ever.
        """
        size_bytes = 0
        for shard_id, unsent in self._unsent.items():
            for transaction_hash in self._store.lacking(shard_id, unsent) if unsent else ():
                del unsent[transaction_hash]
            for copy in list(unsent.values()):
                if size_bytes >= KEPT_BYTES_MAX:
                    break
                size_bytes += len(copy.raw)
                self._slave_hashes[shard_id][copy.hash] = None
                yield unsent.pop(copy.hash)

    def _take_unneeded(self, safe: Iterable[ShardId]) -> list[Placed]:
        """Return the transactions that the slave should forget, as many as fit into a request, and stop tracking
        them.

        These are all of the `safe` shards, and once per tick those that have left the leader's txpools.
        """
        unneeded = {shard_id: list(self._slave_hashes[shard_id]) for shard_id in safe}
        if not self.is_reconciled:
            for shard_id in self._unsent:
                unneeded[shard_id] = self._store.lacking(shard_id, self._slave_hashes[shard_id])
        placed = (
            (shard_id, unneeded_hash)
            for shard_id, hashes in unneeded.items()
            for unneeded_hash in hashes
        )
        taken = list(islice(placed, HASHES_MAX))
        for shard_id, transaction_hash in taken:
            del self._slave_hashes[shard_id][transaction_hash]
        self.is_reconciled = len(taken) < HASHES_MAX
        return taken
