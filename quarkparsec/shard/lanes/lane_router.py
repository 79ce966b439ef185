"""Lane router: which lane a transaction takes, given the shards that are present in a round.

    destination                                              lane
    this shard                                               1
    this shard, but it needs something of another one        2
    another shard, and it may run code there                 2
    another shard, and it runs no code there                 3
    this shard, but only another one knows it to be a user   3

A transaction that needs an absent shard waits in the pool.
"""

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
    """Whether a transfer under an explicit shard key needs its recipient's home to confirm that the recipient is no
    contract (`runners.named_targets`)."""
    permissions: Permissions = USUAL_PERMISSIONS

    def shard_of_key(self, key: ShardKey) -> ShardId:
        """Return the shard that holds a shard key."""
        return shard_of(key, self.shard_count)

    def destination_of(self, candidate: Candidate) -> ShardId:
        """Return the shard that executes a transaction or receives its money."""
        return shard_of(candidate.frame_key, self.shard_count)

    def can_serve(self, candidate: Candidate) -> bool:
        """Return whether all shards that `candidate` is known to need are present in this round."""
        if len(self.present) == self.shard_count:
            return True
        is_there = self.destination_of(candidate) in self.present
        return is_there and self.can_reach(self.needs_of(candidate))

    def can_reach(self, needs: Iterable[Need]) -> bool:
        """Return whether all shards that own `needs` are present."""
        return all(self.shard_of_key(need.shard_key) in self.present for need in needs)

    def elsewhere(self, needs: Iterable[Need]) -> tuple[Need, ...]:
        """Return the `needs` that belong to other shards which are present.

        Those of absent shards are dropped: no transaction should wait for an absent shard because of a guess.
        """
        return tuple([need for need in needs if self.is_other(self.shard_of_key(need.shard_key))])

    def is_other(self, shard_id: ShardId) -> bool:
        """Return whether `shard_id` is present in this round, and isn't this shard."""
        return shard_id != self.shard_id and shard_id in self.present

    def is_local(self, candidate: Candidate) -> bool:
        """Return whether `candidate` runs in this shard and is not known to need any other, so that lane 1 can try
        it.
        """
        here = self.destination_of(candidate) == self.shard_id
        return here and not self.needs_of(candidate)

    def is_transfer(self, candidate: Candidate) -> bool:
        """Return whether `candidate` only moves money, as far as this shard knows. In lane 3, the destination
        confirms that.

        A transaction with data may be a call, so it only counts if it pays another account of its own sender.
        """
        transaction = candidate.transaction
        return not (
            transaction.to is None
            or candidate.runs_code
            or (transaction.data and transaction.to != transaction.sender)
            or transaction.authorizations
        )

    def crosses(self, candidate: Candidate) -> bool:
        """Return whether `candidate` is a plain transfer that involves another shard: its destination, or its
        recipient's home.
        """
        is_far = self.destination_of(candidate) != self.shard_id
        return (is_far or self.home_to_ask(candidate) is not None) and self.is_transfer(candidate)

    def home_to_ask(self, candidate: Candidate) -> ShardId | None:
        """Return the recipient's home shard, if that must confirm that the recipient of the transfer `candidate` is
        no contract.

        That is needed if the transfer names an explicit shard key in another shard than the home. Otherwise return
        None.
        """
        transaction = candidate.transaction
        to = transaction.to
        if transaction.to_key is None or to is None or to == transaction.sender:
            return None
        home = self.shard_of_key(home_key(to))
        return home if self.asks_homes and home != self.destination_of(candidate) else None

    def may_follow_transfer(self, candidate: Candidate) -> bool:
        """Return whether lane 3 can take `candidate` after a transfer of the same sender.

        It can take transfers that involve another shard, and local payments to somebody else's home account. A
        payment to the sender itself doesn't qualify, because the sender's next transaction wouldn't see the credit
        yet.
        """
        transaction = candidate.transaction
        is_for_home = transaction.to_key is None and not candidate.needs
        if is_for_home and transaction.to != transaction.sender:
            return self.is_transfer(candidate)
        return self.crosses(candidate)

    def needs_of(self, candidate: Candidate) -> tuple[Need, ...]:
        """Return the keys that `candidate` is known to need outside the shard that executes it: those found by
        earlier runs, and `first_needs_of`.
        """
        if not candidate.needs:
            return self.first_needs_of(candidate)
        destination = self.destination_of(candidate)
        known = [
            need for need in candidate.needs if self.shard_of_key(need.shard_key) != destination
        ]
        return (*known, *self.first_needs_of(candidate))

    def first_needs_of(self, candidate: Candidate) -> tuple[Need, ...]:
        """Return the keys outside its executing shard that `candidate` needs whatever its code does: the sender's
        account, the sender's roles, and for a creation the entry at the new contract's home.
        """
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
