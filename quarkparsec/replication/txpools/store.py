"""The transactions on one slave: those in its txpools, and copies outside them. Also admits copies to a txpool."""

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
    """An open shard that this slave leads, with its txpool. It may lag behind the topology, or know of a split
    first."""

    @property
    def pool(self) -> Pool: ...

    @property
    def term(self) -> int:
        """The term of the shard's group when the shard was opened."""

    @property
    def epoch(self) -> int: ...

    @property
    def shard_count(self) -> int: ...

    @property
    def has_joined(self) -> bool:
        """Whether the shard has applied every block that an earlier leader has committed."""

    def admit(self, candidates: Sequence[Candidate]) -> list[str]:
        """Add `candidates` to the txpool. Returns for each the reason for its refusal, or "". Raises Unavailable."""


class TxpoolStore:
    """A view of a slave's txpools and copies, indexed by the shards of the latest topology."""

    def __init__(self, led: Mapping[ShardId, LedShard]) -> None:
        self._led: Final = led
        self._shard_count = 1
        self.copies: Final = defaultdict[ShardId, dict[Hash32, TransactionCopy]](dict)
        """The transactions outside txpools: replicas for other leaders, and those that wait for a txpool here.

        Invariant: a copy is filed under `shard_of(copy)`. It may be in a txpool as well.
        """

    def __iter__(self) -> Iterator[Pooled | TransactionCopy]:
        pools = (shard.pool for shard in self._led.values())
        return chain(*pools, *(copies.values() for copies in self.copies.values()))

    def reshard(self, shard_count: int) -> None:
        """File the copies under their new shards if `shard_count` has changed."""
        if shard_count != self._shard_count:
            before, self._shard_count = list(self.copies.values()), shard_count
            self.copies.clear()
            self.keep(copy for copies in before for copy in copies.values())

    def shard_of(self, copy: TransactionCopy) -> ShardId:
        """Return the shard that `copy` belongs to in the latest topology."""
        return shard_of(copy.origin_key, self._shard_count)

    def keep(self, copies: Iterable[TransactionCopy]) -> None:
        """Add `copies`. Each replaces an earlier copy of the same transaction."""
        for copy in copies:
            self.copies[self.shard_of(copy)][copy.hash] = copy

    def of(self, shard_id: ShardId) -> dict[Hash32, TransactionCopy]:
        """Return all transactions of `shard_id`, from txpools and copies, by their hashes."""
        pooled = map(copy_of, chain(*self._pools_of(shard_id)))
        own = {copy.hash: copy for copy in pooled if self.shard_of(copy) == shard_id}
        return own | self.copies[shard_id]

    def find(self, shard_id: ShardId, transaction_hash: Hash32) -> TransactionCopy | None:
        """Return a transaction of `shard_id` from the copies or a txpool, or None."""
        if (copy := self.copies[shard_id].get(transaction_hash)) is not None:
            return copy
        found = (pool.find(transaction_hash) for pool in self._pools_of(shard_id))
        return next(map(copy_of, filter(None, found)), None)

    def lacking(self, shard_id: ShardId, hashes: Iterable[Hash32]) -> list[Hash32]:
        """Return those of `hashes` that are neither among the copies of `shard_id` nor in its txpool."""
        copies = self.copies[shard_id]
        lacking = [wanted for wanted in hashes if wanted not in copies]
        for pool in self._pools_of(shard_id) if lacking else ():
            lacking = [wanted for wanted in lacking if pool.find(wanted) is None]
        return lacking

    def is_pooled(self, transaction_hash: Hash32) -> bool:
        """Return whether the transaction is in the txpool of an open shard."""
        return any(shard.pool.find(transaction_hash) for shard in self._led.values())

    def _pools_of(self, shard_id: ShardId) -> list[Pool]:
        """Return the txpools that may have transactions of `shard_id`. Around a split, those of its parent or its
        halves.
        """
        shard = self._led.get(shard_id)
        if shard is not None and shard.shard_count == self._shard_count:
            return [shard.pool]
        return [
            shard.pool
            for other, shard in self._led.items()
            if not (other - shard_id) % min(shard.shard_count, self._shard_count)
        ]


def admit(shard: LedShard, candidates: Sequence[Candidate], guard: CrashGuard) -> list[str]:
    """Add `candidates` to the txpool of `shard`, except banned ones. Returns each refusal, or "". Raises
    Unavailable."""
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
    """Add `copies` to the txpool of `shard`, which validates them like new transactions. Raises Unavailable.

    This is a generator that yields after each small step. Transactions with the same sender and nonce are added in
    one step, because otherwise a block could include the replaced one.
    """
    pool, new = shard.pool, list[Stranded]()
    for copy in copies:
        if is_new_to(pool, copy):
            new.append(stranded_of(copy, pool.rules.chain_id))
            yield
    calls = calls_among(stranded.candidate for stranded in new)
    if guard.suspect(now_ms, calls, RETURNING_SUSPECT_MS) > guard.recorded:
        raise Unavailable("the crash guard hasn't recorded the calls yet")
    by_nonce = defaultdict[tuple[Recipient, int], list[Stranded]](list)
    for stranded in in_nonce_order(new):
        transaction = stranded.candidate.transaction
        by_nonce[transaction.sender, transaction.nonce].append(stranded)
    for rivals in by_nonce.values():
        for stranded in [rival for rival in rivals if is_new_to(pool, rival)]:
            if (refusal := _readmit_one(now_ms, shard, stranded, guard)) and shard.has_joined:
                pool.refusals.note_invalid(
                    Epoch(shard.epoch + 1), [Invalid(stranded.hash, refusal)]
                )
        yield


def _readmit_one(
    now_ms: int, shard: LedShard, stranded: Stranded, guard: CrashGuard
) -> str | None:
    """Try to add `stranded` to the txpool. Return the refusal to show to clients, if any.

    Returns None if the transaction is admitted, has expired, or may be in a block already.
    """
    pool = shard.pool
    if stranded.arrived_ms <= now_ms - pool.limits.pool_lifetime_ms:
        return None
    if is_superseded(stranded, pool):
        return "replaced by another transaction with the same nonce"
    (refusal,) = admit(shard, [stranded.candidate], guard)
    if not refusal:
        pool.note_past(stranded.hash, stranded.arrived_ms, stranded.replaced)
    return None if not refusal or refusal.startswith("nonce too low") else refusal
