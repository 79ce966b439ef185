"""Cross-shard consistency check: the blocks of an epoch must agree about the transactions between their shards.

*Lane 3*: the credits that a shard sent are those that the destination took from it, in the same order. Money comes
from its transfers, and row credits are listed in its block.

*Lane 2*: each write set belongs to an execution leg in another shard, with the same ticket and the same position in
the serial order. It returns accounts that the leg has borrowed, and each lives in the shard that took it back. There
is one exception: if the leg created a contract that lives in its own shard, the address's home gets a forwarding
pointer to it. (`loans` checks what was lent and returned, which needs a replay.)
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from itertools import pairwise
from typing import Final, NamedTuple

from quarkparsec.chain.legs import Credit, ExecutionLeg, Legs, WriteSet
from quarkparsec.errors import ReportFinding
from quarkparsec.shard.checks.loans import lender_of
from quarkparsec.state.copies import account_of
from quarkparsec.types import Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.borrowing import EntryCopy, RowCredit


class Executed(NamedTuple):
    """An execution leg, and the shard that executed it."""

    shard_id: ShardId
    leg: ExecutionLeg

    @property
    def lent(self) -> Mapping[Recipient, EntryCopy]:
        """The copies that the leg has borrowed, by recipient, except for forwarding pointers."""
        return {copy.recipient: copy for copy in self.leg.borrowed if not copy.is_reference}


class _TakenBack(NamedTuple):
    """A write set, and the shard that it changed."""

    shard_id: ShardId
    leg: WriteSet


class LegAgreement:
    """Checks that shards agree about one epoch's cross-shard credits and write sets, given their legs or excerpts of
    them.
    """

    def __init__(
        self,
        legs: Mapping[ShardId, Legs],
        transfers: Mapping[ShardId, Iterable[Credit]],
        shard_count: int,
    ) -> None:
        """`transfers`: the money that each shard sent in lane 3. Only these shards are checked."""
        self._legs: Final = legs
        self._checked: Final = transfers.keys()
        self._shard_count: Final = shard_count
        self._executed: Final = {
            leg.ticket: Executed(shard_id, leg)
            for shard_id, shard_legs in legs.items()
            for leg in shard_legs.calls
        }
        self._write_sets: Final = [
            _TakenBack(shard_id, leg)
            for shard_id in transfers
            for leg in legs[shard_id].tickets
            if isinstance(leg, WriteSet)
        ]
        self._shipped: Final = defaultdict[tuple[ShardId, ShardId], list[Credit | RowCredit]](list)
        """The credits that were sent, by source and destination."""
        for shard_id, credits_ in transfers.items():
            for credit in credits_:
                self._shipped[shard_id, self._shard_of(credit.shard_key)].append(credit)
            for addition in legs[shard_id].row_credits:
                destination = self._shard_of(addition.need.shard_key)
                self._shipped[shard_id, destination].append(addition)

    def check(self, report: ReportFinding) -> None:
        """Call `report` for everything on which two shards disagree."""
        self._check_credits(report)
        self._check_order(report)
        for taken_back in self._write_sets:
            self._check_write_set(taken_back, report)

    def _check_credits(self, report: ReportFinding) -> None:
        """Report each pair of shards for which the credits sent differ from the credits received."""
        taken = {
            (arrived.source, shard_id): list(arrived.credits)
            for shard_id, legs in self._legs.items()
            for arrived in legs.credits
            if arrived.source in self._checked or arrived.source not in self._legs
        }
        for pair in sorted(taken.keys() | self._shipped.keys()):
            if taken.get(pair, []) != self._shipped.get(pair, []):
                report(f"shard {pair[0]} shipped other credits than shard {pair[1]} took")

    def _check_order(self, report: ReportFinding) -> None:
        """Report legs that overlap or are out of their serial order, and tickets that were used for several execution
        legs.
        """
        for shard_id in self._checked:
            order = [(leg.position, leg.ticket) for leg in self._legs[shard_id].tickets]
            pairs = pairwise(self._legs[shard_id].calls)
            overlap = any(
                later.position < earlier.position + earlier.size for earlier, later in pairs
            )
            if overlap or any(later <= earlier for earlier, later in pairwise(order)):
                report(f"the legs of shard {shard_id} aren't in their serial order")
        count = sum(len(legs.calls) for legs in self._legs.values())
        if count != len(self._executed):
            report(f"{count} calls were executed under {len(self._executed)} tickets")

    def _check_write_set(self, taken_back: _TakenBack, report: ReportFinding) -> None:
        """Report a write set that matches no execution leg of another shard, or that changes an account which its
        shard hasn't lent or doesn't own.
        """
        shard_id, leg = taken_back
        executed = self._executed.get(leg.ticket)
        if executed is None or executed.shard_id == shard_id:
            report(
                f"shard {shard_id} has a leg of ticket {leg.ticket}, which no other shard executed"
            )
            return
        if executed.leg.position != leg.position:
            report(f"the legs of ticket {leg.ticket} have different positions")
        lent = executed.lent
        for copy in leg.returned:
            before = lent.get(copy.recipient)
            if before is None or lender_of(before, self._shard_count) != shard_id:
                report(f"{_name(leg, copy)} wasn't borrowed from shard {shard_id}")
            elif not (self._lives_in(shard_id, copy) or self._refers(shard_id, copy, executed)):
                report(f"{_name(leg, copy)} doesn't live in shard {shard_id}")

    def _lives_in(self, shard_id: ShardId, copy: EntryCopy) -> bool:
        """Return whether the account in `copy` belongs to `shard_id`. An account that doesn't exist belongs to any
        shard.
        """
        account = account_of(copy)
        return account is None or self._shard_of(account.shard_key) == shard_id

    def _refers(self, shard_id: ShardId, copy: EntryCopy, executed: Executed) -> bool:
        """Return whether `copy` is a forwarding pointer for its home `shard_id`, to a contract that the leg
        `executed` has created in its own shard.
        """
        account = account_of(copy)
        return (
            account is not None
            and (account.nonce, account.balance) == (1, 0)
            and self._shard_of(account.shard_key) == executed.shard_id
            and self._shard_of(home_key(copy.recipient)) == shard_id
        )

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self._shard_count)


def _name(leg: WriteSet, copy: EntryCopy) -> str:
    return f"account {copy.recipient.hex()}, which ticket {leg.ticket} returned,"
