"""Transactions that were accepted, and have lost their pool: its process has stopped, or its shard is elsewhere now.

Each is checked like a new one when it enters a pool again. But it counts as older than any transaction that waits
there, so it can't undo a replacement.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import is_raised
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.replication import TransactionCopy


class Stranded(NamedTuple):
    """An accepted transaction on its way back into a pool."""

    candidate: Candidate
    arrived_ms: int
    replaced: tuple[Hash32, ...] = ()
    """Earlier transactions with its nonce that were replaced without a higher price."""

    @property
    def hash(self) -> Hash32:
        return self.candidate.transaction.hash


def copy_of(waiting: Pooled | Stranded) -> TransactionCopy:
    """Convert `waiting` into the form in which transactions are stored outside a pool, and sent to other replicas."""
    candidate = waiting.candidate
    transaction = candidate.transaction
    return TransactionCopy(
        transaction.hash,
        transaction.raw,
        transaction.sender,
        transaction.origin_key,
        candidate.frame_key,
        candidate.runs_code,
        waiting.arrived_ms,
        waiting.replaced,
    )


def stranded_of(copy: TransactionCopy, chain_id: int) -> Stranded:
    """Decode `copy` into a transaction that can re-enter a pool. Its recorded sender is trusted."""
    transaction = decode_transaction(copy.raw, copy.sender, cluster=chain_id)
    candidate = Candidate(transaction, copy.frame_key, copy.runs_code)
    return Stranded(candidate, copy.arrived_ms, copy.replaced)


def in_nonce_order(stranded: Iterable[Stranded]) -> list[Stranded]:
    """Return `stranded` with each sender's transactions sorted by nonce, in the positions that the sender had.

    A replacement arrives after the sender's later nonces. Re-added in order of arrival, those would wait behind a
    gap, and exceed the limit for queued transactions.
    """
    senders: list[Recipient] = []
    by_sender = defaultdict[Recipient, list[Stranded]](list)
    for item in stranded:
        senders.append(item.candidate.transaction.sender)
        by_sender[senders[-1]].append(item)
    for own in by_sender.values():
        own.sort(key=lambda item: -item.candidate.transaction.nonce)
    return [by_sender[sender].pop() for sender in senders]


def is_new_to(pool: Pool, copy: TransactionCopy | Stranded) -> bool:
    """Return whether `pool` neither has the transaction `copy`, nor has recently dropped it. Several slaves may bring
    the same copy.
    """
    return pool.find(copy.hash) is None and pool.refusals.find(copy.hash) is None


def is_superseded(stranded: Stranded, pool: Pool) -> bool:
    """Return whether `pool` has another transaction with the sender and nonce of `stranded`, which should stay.

    It stays unless `stranded` has replaced it before, or outbids it by the price bump.
    """
    transaction = stranded.candidate.transaction
    held = pool.with_nonce(transaction.sender, transaction.nonce)
    if held is None or held.hash in (transaction.hash, *stranded.replaced):
        return False
    return not is_raised(held.transaction, transaction, pool.limits)
