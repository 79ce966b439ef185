"""Resubmission of local transactions: a gateway keeps them, because a slave saves its pools only after a moment.

That matters after a crash of a shard's only replica, or of all its replicas: `quarkparsec.replication.txpools` covers
the rest. When a shard takes part in the epochs again, the gateway offers it the latest transactions again.
Those that are in a block by then are refused, which does no harm. What an operator has cleared isn't offered.
"""

from collections import OrderedDict, deque
from collections.abc import Collection, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.limits import RESUBMISSION_MS, RESUBMISSIONS_MAX
from quarkparsec.types import Hash32, Recipient, ShardId
from quarkparsec.wire.operations import PoolsCleared
from quarkparsec.wire.queries import Submission

CLEARINGS_MAX: Final = 1_024
"""The most clearings of the txpools that a master remembers for gateways that were disconnected."""


class _Local(Struct, frozen=True, gc=False):
    raw: bytes
    sender: Recipient
    shard_id: ShardId
    shard_count: int
    """The number of shards when it was accepted."""
    since_ms: int
    """When it was last accepted."""
    first_ms: int
    """When it was first accepted: first_ms ≤ since_ms."""
    offered_ms: int | None
    """When it was first resubmitted; None if it never was."""


class LocalTransactions:
    """The latest transactions of one gateway, in the order in which they were accepted."""

    def __init__(self) -> None:
        self._local: Final[OrderedDict[Hash32, _Local]] = OrderedDict()

    def note(self, now_ms: int, accepted: Mapping[Hash32, Submission], shard_count: int) -> None:
        """Record the transactions that shards have `accepted`, and evict the oldest beyond the limits on number and
        age.
        """
        local = self._local
        for transaction_hash, submission in accepted.items():
            earlier = local.pop(transaction_hash, None)
            first_ms = now_ms if earlier is None else earlier.first_ms
            offered_ms = None if earlier is None else earlier.offered_ms
            local[transaction_hash] = _Local(
                submission.raw,
                submission.sender,
                submission.shard_id,
                shard_count,
                now_ms,
                first_ms,
                offered_ms,
            )
        for _ in range(len(local) - RESUBMISSIONS_MAX):
            local.popitem(last=False)
        while local and now_ms - next(iter(local.values())).since_ms > RESUBMISSION_MS:
            local.popitem(last=False)

    def admitted_ms(self, transaction_hash: Hash32) -> int | None:
        """Return when a shard first accepted a transaction, or None if it isn't recorded."""
        local = self._local.get(transaction_hash)
        return None if local is None else local.first_ms

    def forget(self, transaction_hash: Hash32) -> None:
        """Forget one transaction."""
        self._local.pop(transaction_hash, None)

    def clear(self) -> None:
        """Forget all transactions."""
        self._local.clear()

    def forget_cleared(self, now_ms: int, cleared: PoolsCleared) -> None:
        """Forget the transactions that an operator has `cleared` from the txpools."""
        for transaction_hash, local in list(self._local.items()):
            if (
                cleared.sender in (None, local.sender)
                and local.since_ms <= now_ms - cleared.age_ms
            ):
                del self._local[transaction_hash]

    def forget_expired(self, now_ms: int, lifetime_ms: int) -> None:
        """Forget the transactions that the txpools have expired by now. Resubmitting them would give them a second
        lifetime.
        """
        for transaction_hash, local in list(self._local.items()):
            if now_ms - local.first_ms >= lifetime_ms:
                del self._local[transaction_hash]

    def offer(self, now_ms: int, shards: Collection[ShardId]) -> list[bytes]:
        """Return the transactions to offer to these shards again. A split may have moved some to a new half.

        The offers of a transaction end RESUBMISSION_MS after the first, so they can't outlast a ban for crashes.
        """
        counts = {local.shard_count for local in self._local.values()}
        wanted = {count: {shard_id % count for shard_id in shards} for count in counts}
        offers = []
        for transaction_hash, local in list(self._local.items()):
            if local.shard_id not in wanted[local.shard_count]:
                continue
            if local.offered_ms is None:
                self._local[transaction_hash] = replace(local, offered_ms=now_ms)
            if local.offered_ms is None or now_ms - local.offered_ms < RESUBMISSION_MS:
                offers.append(local.raw)
        return offers


class Clearings:
    """A master's record of the recent clearings of the txpools."""

    def __init__(self) -> None:
        self._done: Final = deque[tuple[Recipient | None, int]](maxlen=CLEARINGS_MAX)

    def note(self, now_ms: int, sender: Recipient | None) -> PoolsCleared:
        """Record a clearing of the transactions of `sender`, or of all. Return the notice for the connected
        gateways.
        """
        self._done.append((sender, now_ms))
        return PoolsCleared(sender)

    def missed(self, now_ms: int) -> list[PoolsCleared]:
        """Return notices of the recent clearings, for a gateway that has just connected."""
        notices = (PoolsCleared(sender, now_ms - then_ms) for sender, then_ms in self._done)
        return [notice for notice in notices if notice.age_ms <= RESUBMISSION_MS]


def recovered_shards(
    before: Collection[ShardId] | None, now: Collection[ShardId], shard_count: int
) -> list[ShardId]:
    """Return the shards that have recovered: those that were unavailable `before`, and aren't `now`.

    `before` is None if the gateway has just connected to the master. Then any shard may have been unavailable.
    """
    suspects = map(ShardId, range(shard_count)) if before is None else before
    return [shard_id for shard_id in suspects if shard_id not in now]
