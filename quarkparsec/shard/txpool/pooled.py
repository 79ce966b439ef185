"""A waiting transaction. Lane 1 orders and executes it in the same form."""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.transaction import Transaction
from quarkparsec.ordering.messages import TransactionCandidate
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.labels import label_of
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.types import Epoch, Hash32

NO_RANK: Final = 2**62
"""Behind every place in line."""


class Pooled(TransactionCandidate, frozen=True, gc=False):
    """A transaction with what the pool and the ordering machine need to know."""

    candidate: Candidate
    transaction: Transaction
    """The candidate's."""
    cost: int
    """The most it can take from its sender, in wei."""
    arrived_ms: int
    sequence: int
    """The number of its arrival, or of its last abandoned run. It breaks every tie, so the order of a block is
    deterministic."""
    arrival: int
    """The sequence number with which it entered the pool."""
    epoch: Epoch
    """The first epoch that can include it."""
    replaced: tuple[Hash32, ...] = ()
    """Earlier transactions with its nonce that were replaced without a higher price."""
    rank: int = NO_RANK
    """The place in line with which a block is offered it, if it is ranked and its sender's first one (`ranking`)."""

    @classmethod
    def of(
        cls,
        candidate: Candidate,
        rules: AdmissionRules,
        arrived_ms: int,
        sequence: int,
        epoch: Epoch,
        rank: int = NO_RANK,
    ) -> Pooled:
        """Add to a candidate the label for its first run."""
        transaction = candidate.transaction
        return cls(
            transaction.hash,
            transaction.sender,
            transaction.nonce,
            label_of(candidate, rules),
            candidate,
            transaction,
            transaction.gas_limit * transaction.max_fee_per_gas + transaction.value,
            arrived_ms,
            sequence,
            sequence,
            epoch,
            (),
            rank,
        )

    @property
    def entry(self) -> BodyEntry:
        """The transaction as an entry of a block's body."""
        transaction = self.transaction
        return BodyEntry(transaction.raw, transaction.sender, self.candidate.frame_key)
