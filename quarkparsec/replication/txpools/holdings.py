"""The waiting transactions that one slave has: those in its pools, and copies outside them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Final, Protocol

from quarkparsec.errors import Unavailable
from quarkparsec.replication.txpools.crash_guard import (
    BANNED,
    RETURNING_SUSPECT_MS,
    CrashGuard,
    calls_among,
)
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.stranded import (
    Stranded,
    copy_of,
    in_nonce_order,
    is_new_to,
    is_superseded,
    stranded_of,
)
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, shard_of
from quarkparsec.wire.replication import TransactionCopy


class LedShard(Protocol):
    """An open shard with its pool. It may lag behind the topology, or know of a split first."""

    @property
    def pool(self) -> Pool: ...

    @property
    def term(self) -> int:
        """The term of its group in which it was opened."""

    @property
    def epoch(self) -> int: ...

    @property
    def shard_count(self) -> int: ...

    @property
    def has_joined(self) -> bool:
        """Whether it has applied every block that an earlier leader has committed."""

    def admit(self, candidates: Sequence[Candidate]) -> list[str]:
        """Put transactions into the pool. Returns for each why it is refused, or else "". Raises Unavailable."""


class Holdings:
    """Finds a slave's transactions by the shards of the latest topology."""

    def __init__(self, led: Mapping[ShardId, LedShard]) -> None:
        self._led: Final = led
        self._shard_count = 1
        self.copies: Final = defaultdict[ShardId, dict[Hash32, TransactionCopy]](dict)

    def __iter__(self) -> Iterator[Pooled | TransactionCopy]:
        pools = (shard.pool for shard in self._led.values())
        return chain(*pools, *(some.values() for some in self.copies.values()))

    def divide(self, shard_count: int) -> None:
        """Sort the copies by this number of shards."""
        if shard_count != self._shard_count:
            before, self._shard_count = list(self.copies.values()), shard_count
            self.copies.clear()
            self.keep(each for some in before for each in some.values())

    def shard_of(self, copy: TransactionCopy) -> ShardId:
        return shard_of(copy.origin_key, self._shard_count)

    def keep(self, copies: Iterable[TransactionCopy]) -> None:
        for each in copies:
            self.copies[self.shard_of(each)][each.hash] = each

    def of(self, shard_id: ShardId) -> dict[Hash32, TransactionCopy]:
        """All transactions of a shard."""
        pooled = map(copy_of, chain(*self._pools_of(shard_id)))
        own = {each.hash: each for each in pooled if self.shard_of(each) == shard_id}
        return own | self.copies[shard_id]

    def find(self, shard_id: ShardId, transaction_hash: Hash32) -> TransactionCopy | None:
        if (copy := self.copies[shard_id].get(transaction_hash)) is not None:
            return copy
        found = (pool.find(transaction_hash) for pool in self._pools_of(shard_id))
        return next(map(copy_of, filter(None, found)), None)

    def lacking(self, shard_id: ShardId, hashes: Iterable[Hash32]) -> list[Hash32]:
        """The hashes of a shard's transactions that aren't here."""
        copies = self.copies[shard_id]
        lacking = [each for each in hashes if each not in copies]
        for pool in self._pools_of(shard_id) if lacking else ():
            lacking = [each for each in lacking if pool.find(each) is None]
        return lacking

    def is_pooled(self, transaction_hash: Hash32) -> bool:
        """Whether a transaction is in the pool of an open shard."""
        return any(shard.pool.find(transaction_hash) for shard in self._led.values())

    def _pools_of(self, shard_id: ShardId) -> list[Pool]:
        shard = self._led.get(shard_id)
        if shard is not None and shard.shard_count == self._shard_count:
            return [shard.pool]
        return [
            shard.pool
            for other, shard in self._led.items()
            if not (other - shard_id) % min(shard.shard_count, self._shard_count)
        ]


def admit(shard: LedShard, candidates: Sequence[Candidate], guard: CrashGuard) -> list[str]:
    """Offer transactions to a pool, except banned ones. Returns each one's refusal, or "". Raises Unavailable."""
    allowed = [offer for offer in candidates if not guard.is_banned(offer.transaction.hash)]
    refusals = shard.admit(allowed)
    if len(allowed) < len(candidates):
        for position, offer in enumerate(candidates):
            if guard.is_banned(offer.transaction.hash):
                refusals.insert(position, BANNED)
    return refusals


def readmit(
    now_ms: int, shard: LedShard, copies: Iterable[TransactionCopy], guard: CrashGuard
) -> Iterator[None]:
    """Offer copies to a pool, which checks them like new transactions. Raises Unavailable.

    It yields after each small step. Transactions with one nonce share one, or a block could take the replaced one.
    """
    pool, new = shard.pool, list[Stranded]()
    for copy in copies:
        if is_new_to(pool, copy):
            new.append(stranded_of(copy, pool.rules.chain_id))
            yield
    calls = calls_among(stranded.candidate for stranded in new)
    if guard.suspect(now_ms, calls, RETURNING_SUSPECT_MS) > guard.recorded:
        raise Unavailable("the calls aren't on record yet")
    by_nonce = defaultdict[tuple[Recipient, int], list[Stranded]](list)
    for each in in_nonce_order(new):
        transaction = each.candidate.transaction
        by_nonce[transaction.sender, transaction.nonce].append(each)
    for rivals in by_nonce.values():
        for each in [each for each in rivals if is_new_to(pool, each)]:
            if (refusal := _refusal(now_ms, shard, each, guard)) and shard.has_joined:
                pool.refusals.note_invalid(Epoch(shard.epoch + 1), [Invalid(each.hash, refusal)])
        yield


def _refusal(now_ms: int, shard: LedShard, stranded: Stranded, guard: CrashGuard) -> str:
    """Why the pool refuses a transaction; "" if it doesn't, or a block may have it."""
    pool = shard.pool
    if stranded.arrived_ms <= now_ms - pool.limits.pool_lifetime_ms:
        return ""
    if is_superseded(stranded, pool):
        return "replaced by another transaction with the same nonce"
    (refusal,) = admit(shard, [stranded.candidate], guard)
    if not refusal:
        pool.note_past(stranded.hash, stranded.arrived_ms, stranded.replaced)
    return "" if refusal.startswith("nonce too low") else refusal
