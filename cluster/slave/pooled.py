"""Waiting transactions on their way from one slave's pool to another's."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import Recipient, ShardKey
from quarkparsec.wire.copies import PooledTransaction


def to_pooled(candidate: Candidate) -> PooledTransaction:
    """The form in which a candidate is sent."""
    return PooledTransaction(
        candidate.transaction.raw,
        candidate.transaction.sender,
        candidate.frame_key,
        candidate.runs_code,
        candidate.needs,
    )


def to_candidates(pooled: Iterable[PooledTransaction], chain_id: int) -> Sequence[Candidate]:
    """The inverse of `to_pooled`."""
    return [
        Candidate(
            decode_transaction(each.raw, Recipient(each.sender), cluster=chain_id),
            ShardKey(each.frame_key),
            each.runs_code,
            each.needs,
        )
        for each in pooled
    ]
