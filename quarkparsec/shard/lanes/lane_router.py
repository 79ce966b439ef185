"""Lane router: which lane a transaction takes, given the shards that are present in a round.

    destination                                              lane
    this shard                                               1
    this shard, but it needs something of another one        2
    another shard, and it may run code there                 2
    another shard, and it runs no code there                 3
    this shard, but only another one knows it to be a user   3

A transaction that needs an absent shard waits in the pool.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.permissions import USUAL_PERMISSIONS, Permissions
from quarkparsec.runners.permits import role_needs
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import LockType, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.borrowing import Need


class LaneRouter(NamedTuple):
    """One shard's view of the shards of a round, from which it chooses each transaction's lane."""

    shard_id: ShardId
    shard_count: int
    present: frozenset[ShardId]
    asks_homes: bool = False
    """Whether money under an explicit key needs confirmation from its payee's home (`runners.named_targets`)."""
    permissions: Permissions = USUAL_PERMISSIONS

    def shard_of_key(self, key: ShardKey) -> ShardId:
        """Return the shard that holds a shard key."""
        return shard_of(key, self.shard_count)

    def destination_of(self, candidate: Candidate) -> ShardId:
        """Return the shard that executes a transaction or receives its money."""
        return shard_of(candidate.frame_key, self.shard_count)

    def can_serve(self, candidate: Candidate) -> bool:
        """Return whether all shards are present that the transaction is known to need."""
        if len(self.present) == self.shard_count:
            return True
        is_there = self.destination_of(candidate) in self.present
        return is_there and self.can_reach(self.needs_of(candidate))

    def can_reach(self, needs: Iterable[Need]) -> bool:
        """Return whether all shards that own `needs` are present."""
        return all(self.shard_of_key(need.shard_key) in self.present for need in needs)

    def elsewhere(self, needs: Iterable[Need]) -> tuple[Need, ...]:
        """Return the `needs` that other present shards own. No transaction waits for an absent shard because of a
        guess.
        """
        return tuple([need for need in needs if self.is_other(self.shard_of_key(need.shard_key))])

    def is_other(self, shard_id: ShardId) -> bool:
        """Return whether a shard is present, and isn't this one."""
        return shard_id != self.shard_id and shard_id in self.present

    def is_local(self, candidate: Candidate) -> bool:
        """Return whether lane 1 can try the transaction."""
        here = self.destination_of(candidate) == self.shard_id
        return here and not self.needs_of(candidate)

    def is_transfer(self, candidate: Candidate) -> bool:
        """Return whether the transaction only moves money, as far as this shard knows. Lane 3 asks the
        destination.

        One with data may be a call, unless it is for another account of its sender.
        """
        transaction = candidate.transaction
        return not (
            transaction.to is None
            or candidate.runs_code
            or (transaction.data and transaction.to != transaction.sender)
            or transaction.authorizations
        )

    def crosses(self, candidate: Candidate) -> bool:
        """Return whether the transaction is a transfer for which lane 3 needs another shard."""
        is_far = self.destination_of(candidate) != self.shard_id
        return (is_far or self.home_to_ask(candidate) is not None) and self.is_transfer(candidate)

    def home_to_ask(self, candidate: Candidate) -> ShardId | None:
        """Return the shard besides its destination that has to confirm that a transfer's payee is no contract."""
        transaction = candidate.transaction
        to = transaction.to
        if transaction.to_key is None or to is None or to == transaction.sender:
            return None
        home = self.shard_of_key(home_key(to))
        return home if self.asks_homes and home != self.destination_of(candidate) else None

    def may_follow_transfer(self, candidate: Candidate) -> bool:
        """Return whether lane 3 can take the transaction after a transfer of the same sender.

        If it needs no other shard, only a payment to a home account qualifies. That must be somebody else's, because
        the sender's next transaction wouldn't see the credit yet.
        """
        transaction = candidate.transaction
        is_for_home = transaction.to_key is None and not candidate.needs
        if is_for_home and transaction.to != transaction.sender:
            return self.is_transfer(candidate)
        return self.crosses(candidate)

    def needs_of(self, candidate: Candidate) -> tuple[Need, ...]:
        """Return what the transaction needs outside the shard that executes it, as far as this shard knows."""
        if not candidate.needs:
            return self.first_needs_of(candidate)
        destination = self.destination_of(candidate)
        known = [
            need for need in candidate.needs if self.shard_of_key(need.shard_key) != destination
        ]
        return (*known, *self.first_needs_of(candidate))

    def first_needs_of(self, candidate: Candidate) -> tuple[Need, ...]:
        """Return what a transaction needs outside the shard that executes it, whatever it does there."""
        transaction, destination = candidate.transaction, self.destination_of(candidate)
        origin, needs = transaction.origin_key, tuple[Need, ...]()
        if self.shard_of_key(origin) != destination:
            needs += (Need(transaction.sender, origin, LockType.WRITE),)
        for need in role_needs(transaction, self.permissions):
            if self.shard_of_key(need.shard_key) != destination:
                needs += (need,)
        if transaction.to is None:
            contract = create_address(transaction.sender, transaction.nonce)
            home = home_key(contract)
            if self.shard_of_key(home) != destination:
                needs += (Need(contract, home, LockType.WRITE),)
        return needs
