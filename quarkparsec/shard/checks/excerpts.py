"""Excerpts: the parts of one shard's legs (its record of cross-shard work) that another shard needs to verify them.

With the excerpts, a shard's checks find everything that they would find in the whole legs.

    what                                       goes to                   for the check of
    a borrowed copy                            its lender                what was lent, and what came back
    a write set                                its ticket's executor     what the calls have returned
    an execution leg without its copies        whoever has its ticket    positions, and that tickets are unique
    the credits that were taken                their source              what was sent
    an account without code that was           its home                  that it is a contract, or has got a new nonce
    borrowed away from home, and any that
    was returned there
    a recipient who was paid away from home    its home                  that it is no contract

A follower's shards make the excerpts from their own legs, so they can trust each other's. The master passes them on
without reading them (`root.importing.relay`). If an excerpt's receiver has no block in the epoch, its sender does the
check.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

import msgspec

from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.codec import rlp
from quarkparsec.shard.checks.loans import Loans, away_from_home
from quarkparsec.types import Recipient, ShardId, home_key, shard_of
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.epoch import Excerpts


class _Excerpt(msgspec.Struct, array_like=True):
    """The parts of a shard's legs that one other shard must verify. This travels between slaves, so new fields need
    defaults.
    """

    calls: list[ExecutionLeg] = []
    write_sets: list[WriteSet] = []
    returned_away: list[WriteSet] = []
    """The write sets' accounts whose home is the receiver, without slots and code."""
    credits: list[bytes] = []
    payees: list[Recipient] = []


_encode: Final = msgspec.msgpack.encode
_decode: Final = msgspec.msgpack.Decoder(_Excerpt).decode


class KnownLegs(NamedTuple):
    """What a shard knows of the legs of an epoch: its own, and at least the excerpts of the others."""

    legs: Mapping[ShardId, Legs]
    """The legs of each shard that has a block in the epoch."""
    loans: Loans
    paid_away: Mapping[ShardId, list[Recipient]]
    """By home shard, the recipients that transfers have paid in a shard other than their home."""

    @classmethod
    def whole(cls, legs: Mapping[ShardId, Legs], shard_count: int) -> KnownLegs:
        """Build the view of a shard that has the complete `legs` of all participants. Raises InvalidInput."""
        paid_away = defaultdict[ShardId, list[Recipient]](list)
        for shard_id, own in legs.items():
            for home, recipient in _paid_away(shard_id, own, shard_count):
                paid_away[home].append(recipient)
        return cls(legs, Loans(legs, shard_count), paid_away)


class OwnLegs(NamedTuple):
    """The well-formed legs of one of an epoch's participants."""

    shard_id: ShardId
    legs: Legs
    participants: Collection[ShardId]
    shard_count: int

    def excerpts(self) -> Excerpts:
        """Divide this shard's legs into an excerpt for each other participant that must verify a part of them.

        Write sets, and execution legs without their copies, are listed by ticket instead: the master routes those.
        Raises InvalidInput.
        """
        here, legs, parts = self.shard_id, self.legs, defaultdict[ShardId, _Excerpt](_Excerpt)
        write_sets = [leg for leg in legs.tickets if isinstance(leg, WriteSet)]
        for leg in legs.calls:
            for shard_id, copies in self._by_checker(leg.borrowed).items():
                parts[shard_id].calls.append(leg._replace(borrowed=tuple(copies)))
        for write_set in write_sets:
            for copy in write_set.returned:
                if (home := shard_of(home_key(copy.recipient), self.shard_count)) != here:
                    bare = EntryCopy(copy.recipient, copy.account)
                    parts[home].returned_away.append(write_set._replace(returned=(bare,)))
        for taken in legs.credits:
            parts[taken.source].credits.append(taken.encode())
        for home, recipient in _paid_away(here, legs, self.shard_count):
            parts[home].payees.append(recipient)
        others = sorted((parts.keys() & self.participants) - {here})
        return Excerpts(
            {shard_id: _encode(parts[shard_id]) for shard_id in others},
            [(leg.ticket, _encode(_Excerpt([leg._replace(borrowed=())]))) for leg in legs.calls],
            [(leg.ticket, _encode(_Excerpt([], [leg]))) for leg in write_sets],
        )

    def with_excerpts(self, received: Mapping[ShardId, Iterable[bytes]]) -> KnownLegs:
        """Combine this shard's legs with the excerpts `received` from the others. Raises InvalidInput."""
        legs = dict.fromkeys(sorted(self.participants), Legs()) | {self.shard_id: self.legs}
        executed, payees = {leg.ticket for leg in self.legs.calls}, list[Recipient]()
        for source, encoded in received.items():
            parts = list(map(_decode, encoded))
            calls = [leg for part in parts for leg in part.calls]
            with_copies = {leg.ticket for leg in calls if leg.borrowed}
            away = [leg for part in parts for leg in part.returned_away]
            tickets = (
                *[leg for leg in calls if leg.borrowed or leg.ticket not in with_copies],
                *[leg for part in parts for leg in part.write_sets],
                *[leg for leg in away if leg.ticket not in executed],  # those have come whole
            )
            taken = [rlp.decode(credits_) for part in parts for credits_ in part.credits]
            legs[source] = Legs(tickets, 0, tuple(map(CreditsFrom.from_item, taken)))
            payees += [recipient for part in parts for recipient in part.payees]
        return KnownLegs(legs, Loans(legs, self.shard_count), {self.shard_id: payees})

    def _by_checker(self, borrowed: Iterable[EntryCopy]) -> Mapping[ShardId, list[EntryCopy]]:
        """Group the `borrowed` copies by the shards that must verify them: the lender, and also the home of an
        account without code that was lent by another shard.
        """
        count, copies = self.shard_count, defaultdict[ShardId, list[EntryCopy]](list)
        for copy in borrowed:
            if account := away_from_home(copy, count):
                copies[shard_of(account.shard_key, count)].append(copy)
            if not (account and account.has_code):
                copies[shard_of(home_key(copy.recipient), count)].append(copy)
        return copies


def money_in(legs: Legs) -> Iterator[tuple[ShardId, Credit]]:
    """Yield each payment that a shard has received according to its `legs`, with the shard that sent it."""
    for source, credits_ in legs.credits:
        yield from ((source, credit) for credit in credits_ if isinstance(credit, Credit))


def _paid_away(
    shard_id: ShardId, legs: Legs, shard_count: int
) -> Iterator[tuple[ShardId, Recipient]]:
    """Yield (home shard, recipient) for each payment in the `legs` of `shard_id` whose recipient has its home
    elsewhere.
    """
    for _, credit in money_in(legs):
        if (home := shard_of(home_key(credit.recipient), shard_count)) != shard_id:
            yield home, credit.recipient
