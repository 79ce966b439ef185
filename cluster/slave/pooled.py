"""Waiting transactions on their way from one slave's pool to another's."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cluster.runtime.driver import now_ms
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.journal import Waiting
from quarkparsec.shard.txpool.stranded import Stranded
from quarkparsec.types import Hash32, Recipient, ShardKey
from quarkparsec.wire.copies import PooledTransaction


def to_pooled(waiting: Waiting) -> PooledTransaction:
    """The form in which a transaction is sent."""
    candidate = waiting.candidate
    return PooledTransaction(
        candidate.transaction.raw,
        candidate.transaction.sender,
        candidate.lasting_key,
        candidate.runs_code,
        candidate.needs,
        waited_ms=now_ms() - waiting.arrived_ms,
        replaced=waiting.replaced,
    )


def to_stranded(pooled: Iterable[PooledTransaction], chain_id: int) -> Sequence[Stranded]:
    """The inverse of `to_pooled`."""
    return [
        Stranded(
            Candidate(
                decode_transaction(each.raw, Recipient(each.sender), cluster=chain_id),
                ShardKey(each.frame_key),
                each.runs_code,
                each.needs,
            ),
            now_ms() - each.waited_ms,
            tuple(map(Hash32, each.replaced)),
        )
        for each in pooled
    ]
