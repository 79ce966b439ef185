"""Did the shards lend the truth, and did they take back what became of it?

A call's leg has copies of everything that the call borrowed, so its shard can run it again alone. Only the lending
shards can tell whether the copies were true. Position and ticket order all calls and write sets of an epoch, whatever
their shards, and locks keep what a call has borrowed unchanged until its place in this order. So while the block of a
lending shard runs again, the shard must have at each place exactly what it lent there.

Likewise, only the shard of a call can tell what the call returned. The other shards' write sets must be exactly that.

Three things aren't compared. Code is known by its hash. The storage root of a copy only says whether the account had
storage then; others may write a first word without touching the rest of the account. And a shard that was asked for
an account of others, after a round that moved it there had failed, lends a copy that says nothing.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Mapping
from operator import attrgetter
from typing import Final, NamedTuple

from quarkparsec.chain.legs import Call, Legs, TicketLeg, WriteSet
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import ReportFinding
from quarkparsec.state.borrowed_accounts import account_of
from quarkparsec.state.journal import Journal
from quarkparsec.types import Address, ShardId, home_key, shard_of
from quarkparsec.wire.borrowing import EntryCopy


class _Loan(NamedTuple):
    """One account that a call has borrowed."""

    call: Call
    copy: EntryCopy

    @property
    def address(self) -> Address:
        """Where it was borrowed: references and accounts that don't exist, at home."""
        account = account_of(self.copy)
        is_there = account is not None and not self.copy.is_reference
        key = account.shard_key if account and is_there else home_key(self.copy.recipient)
        return Address(self.copy.recipient, key)


class Loans:
    """What the calls of one epoch have borrowed and returned."""

    def __init__(self, legs: Mapping[ShardId, Legs], shard_count: int) -> None:
        """`legs` has the legs of all participants of an epoch."""
        self._legs: Final = {shard_id: each.tickets for shard_id, each in legs.items()}
        self._loans: Final[dict[ShardId, list[_Loan]]] = defaultdict(list)
        """The borrowed accounts, by lender."""
        self._taken_back: Final[dict[int, list[EntryCopy]]] = defaultdict(list)
        """By ticket, what all write sets together say."""
        for leg in (leg for some in self._legs.values() for leg in some):
            if isinstance(leg, WriteSet):
                self._taken_back[leg.ticket] += leg.returned
            elif isinstance(leg, Call):
                for loan in (_Loan(leg, copy) for copy in leg.borrowed if _says_something(copy)):
                    self._loans[shard_of(loan.address.shard_key, shard_count)].append(loan)

    def of_shard(self, shard_id: ShardId, report: ReportFinding) -> ShardLoans:
        """The check of one shard, for one replay of its block."""
        if shard_id == min(self._legs):  # one shard reports what concerns none
            for absent in sorted(self._loans.keys() - self._legs.keys()):
                ticket = self._loans[absent][0].call.ticket
                report(f"ticket {ticket} borrowed from shard {absent}, which took no part")
        order = [_place(leg) for leg in self._legs[shard_id]]
        due: dict[int, list[_Loan]] = defaultdict(list)
        for loan in self._loans.get(shard_id, ()):
            due[bisect_left(order, _place(loan.call))].append(loan)
        return ShardLoans(due, self._taken_back, report)


class ShardLoans:
    """Watches a shard while its block runs again."""

    def __init__(
        self,
        due: Mapping[int, list[_Loan]],
        taken_back: Mapping[int, list[EntryCopy]],
        report: ReportFinding,
    ) -> None:
        """`due`: the loans to check, by the number of the shard's own legs before them."""
        self._due: Final = due
        self._taken_back: Final = taken_back
        self._report: Final = report
        self._legs_seen = 0

    def watch(self, journal: Journal, leg: TicketLeg | None) -> None:
        """Look at the state after a leg, and first of all after lane 1."""
        if leg is not None:
            self._legs_seen += 1
        if isinstance(leg, Call):
            self._check_returned(journal, leg.ticket)
        for loan in self._due.get(self._legs_seen, ()):
            self._check_lent(journal, loan)

    def _check_returned(self, journal: Journal, ticket: int) -> None:
        taken_back = sorted(self._taken_back.get(ticket, ()), key=attrgetter("recipient"))
        if tuple(taken_back) != journal.returned():
            self._report(
                f"the call under ticket {ticket} returned something else than was taken back"
            )

    def _check_lent(self, journal: Journal, loan: _Loan) -> None:
        slots = [slot for slot, _ in loan.copy.slots]
        here = journal.lend(loan.address, slots, with_code=False)
        if _facts(here) != _facts(loan.copy):
            recipient, ticket = loan.copy.recipient.hex(), loan.call.ticket
            self._report(f"ticket {ticket} borrowed account {recipient} as it never was here")


def _says_something(copy: EntryCopy) -> bool:
    return bool(copy.account) or not copy.is_reference


def _place(leg: TicketLeg) -> tuple[int, int]:
    return leg.position, leg.ticket


def _facts(copy: EntryCopy) -> EntryCopy:
    """A copy without code and storage root."""
    account = account_of(copy)
    bare = account._replace(storage_root=EMPTY_TRIE_ROOT).encode() if account else b""
    return EntryCopy(copy.recipient, bare, copy.is_reference, copy.slots)
