"""Verification of borrowed state: copies must match their lenders' state, and write sets the execution's result.

An execution leg has copies of everything that it borrowed, so its shard can run it again alone. Only the lending
shards can tell whether the copies were true. Position and ticket order all execution legs and write sets of an epoch,
whatever their shards, and locks keep what a leg has borrowed unchanged until its place in this order. So when the
block of a lending shard is replayed, its state at each such place must match what it lent there.

Likewise, only the shard of an execution leg can tell which changes the leg has returned. The other shards' write sets
must equal those changes.

Copies are compared by their `Facts`, which are all that a run sees of them. A shard may be asked for another shard's
account, because a failed round had put the account there. It then lends an empty copy.

An account away from its home stands for its address only if it is a contract, and any user can open one with a nonce
or a delegation there. So a lender checks that a delegation comes with its code, which shows the borrower what it is.
A contract without code looks like a user everywhere but at its home, which has a forwarding pointer to it
(`check_homes`).

One fact may be outdated: whether an account has storage, if it got its first words in this epoch. Others write and
clear words without locking the whole account. That fact decides whether a contract can be created at the address, and
whether the account is deleted if it is touched. But only rows and partitions get words without a nonce or code, and
no contract can be created there. So it must be exact only if the leg deletes the account, which locks all of it.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping
from functools import cached_property
from operator import attrgetter
from typing import Final

from msgspec import Struct

from quarkparsec.chain.legs import ExecutionLeg, Legs, TicketLeg, WriteSet
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import ReportFinding
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.copies import Facts, account_of, facts_of, is_plainly_at_home
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Recipient, ShardId, home_key, shard_of
from quarkparsec.wire.borrowing import EntryCopy

NOT_AT_HOME: Final = "borrowed an account of %s that isn't the one at home"


class _Loan(Struct, frozen=True, gc=False):
    """One account that an execution leg has borrowed."""

    leg: ExecutionLeg
    copy: EntryCopy
    borrower: ShardId


class Loans:
    """What the execution legs of one epoch have borrowed and returned."""

    def __init__(self, legs: Mapping[ShardId, Legs], shard_count: int) -> None:
        """`legs` has the legs of all participants of an epoch, or what the shard to be checked must see of them."""
        self._legs: Final = {shard_id: shard_legs.tickets for shard_id, shard_legs in legs.items()}
        self._shard_count: Final = shard_count
        self._loans: Final[dict[ShardId, list[_Loan]]] = defaultdict(list)
        """The borrowed accounts, by lender."""
        self._taken_back: Final[dict[int, list[EntryCopy]]] = defaultdict(list)
        """By ticket, the changed accounts in the write sets of all shards."""
        self._away: Final[list[_Loan]] = []
        """The borrowed accounts without code whose lenders aren't their homes."""
        for shard_id, tickets in self._legs.items():
            for leg in tickets:
                if isinstance(leg, WriteSet):
                    self._taken_back[leg.ticket] += leg.returned
                elif isinstance(leg, ExecutionLeg):
                    self._add_loans(shard_id, leg)

    def _add_loans(self, borrower: ShardId, leg: ExecutionLeg) -> None:
        """Index the copies that `leg` of the shard `borrower` has borrowed, by their lenders."""
        count = self._shard_count
        for copy in filter(_has_content, leg.borrowed):
            loan, account = _Loan(leg, copy, borrower), away_from_home(copy, count)
            key = account.shard_key if account else home_key(copy.recipient)
            self._loans[shard_of(key, count)].append(loan)
            if account and not account.has_code:
                self._away.append(loan)

    def check_homes(self, state: WorkingState, shard_id: ShardId, report: ReportFinding) -> None:
        """Verify that each account which another shard has lent as a contract without code really is a contract.

        If its home is `shard_id`, `state` must have a forwarding pointer to it. Call this after that shard's legs;
        forwarding pointers are never deleted. If `shard_id` is the borrower, the home must have a block in the epoch.
        Violations go to `report`.
        """
        for loan in self._without_code:
            recipient, key = lent_at(loan.copy)
            home = shard_of(home_key(recipient), state.shard_count)
            if home == shard_id:
                row = state.shard.row(recipient)
                if not (state.shard.is_reference(row) and row.shard_key == key):
                    report(NOT_AT_HOME % recipient.hex())
            elif home not in self._legs and shard_id == loan.borrower:
                report(f"{NOT_AT_HOME % recipient.hex()}: shard {home} took no part")

    @cached_property
    def _without_code(self) -> list[_Loan]:
        """The accounts without code that were lent away from their homes and have kept their nonces, and so must be
        contracts. A user's account there would have paid for a transaction.
        """
        return [
            loan
            for loan in self._away
            if not has_new_nonce(loan.copy, self._taken_back.get(loan.leg.ticket, ()))
        ]

    def of_shard(
        self, shard_id: ShardId, report: ReportFinding, *, checks_places: bool = True
    ) -> ShardLoans:
        """Return the verifier of what `shard_id` has lent and returned, for one replay of its block.

        Also `report` if that shard has borrowed from a shard without a block in the epoch.
        """
        for absent in sorted(self._loans.keys() - self._legs.keys()):
            if own := [loan.leg for loan in self._loans[absent] if loan.borrower == shard_id]:
                report(f"ticket {own[0].ticket} borrowed from shard {absent}, which took no part")
        order = [_place(leg) for leg in self._legs[shard_id]]
        due: dict[int, list[_Loan]] = defaultdict(list)
        for loan in self._loans.get(shard_id, ()):
            due[bisect_left(order, _place(loan.leg))].append(loan)
        return ShardLoans(due, self._taken_back, report, checks_places=checks_places)


class ShardLoans:
    """Verifies what one shard has lent and returned, while its block is replayed."""

    def __init__(
        self,
        due: Mapping[int, list[_Loan]],
        taken_back: Mapping[int, list[EntryCopy]],
        report: ReportFinding,
        *,
        checks_places: bool,
    ) -> None:
        """`due`: the loans to check, by the number of the shard's own legs before them."""
        self._due: Final = due
        self._taken_back: Final = taken_back
        self._report: Final = report
        self._checks_places: Final = checks_places
        self._legs_seen = 0
        loans = [loan for some in due.values() for loan in some]
        self._awaiting_words = {loan.copy.recipient for loan in loans if _has_new_words(loan.copy)}
        """Accounts whose lent copies claim storage that was first written in this epoch, for which the replay hasn't
        seen any word yet."""

    def watch(self, state: WorkingState, leg: TicketLeg | None) -> None:
        """Verify what `leg` has returned, and the copies that this shard has lent between `leg` and its next one.

        `state` is the state after `leg`. The first call, with None, comes after lane 1.
        """
        if leg is not None:
            self._legs_seen += 1
        if isinstance(leg, ExecutionLeg):
            self._check_returned(state, leg.ticket)
        self._awaiting_words -= {
            recipient for recipient in self._awaiting_words if _has_words(state, recipient)
        }
        for loan in self._due.get(self._legs_seen, ()):
            self._check_lent(state, loan)

    def _check_returned(self, state: WorkingState, ticket: int) -> None:
        """Report if the changes that the execution leg of `ticket` has just made to borrowed accounts differ from the
        lenders' write sets.
        """
        taken_back = sorted(self._taken_back.get(ticket, ()), key=attrgetter("recipient"))
        if tuple(taken_back) != state.borrowed.returned():
            self._report(
                f"the call under ticket {ticket} returned changes that differ from the lenders' write sets"
            )

    def _check_lent(self, state: WorkingState, loan: _Loan) -> None:
        """Report if the borrowed copy in `loan` differs from what this shard would lend from `state`, or hides the
        account's delegation (EIP-7702).
        """
        slots = [slot for slot, _ in loan.copy.slots]
        here = state.shard.lend(lent_at(loan.copy), slots, with_code=False)
        if here == loan.copy:
            return
        if facts_of(here) != facts_of(loan.copy) and not self._is_only_outdated(loan, here):
            recipient, ticket = loan.copy.recipient.hex(), loan.leg.ticket
            self._report(
                f"ticket {ticket} borrowed account {recipient} in a state that its lender never had"
            )
        hides_code = self._checks_places and here.code and here.code != loan.copy.code
        if hides_code and not state.shard.is_resident(state.shard.row(here.recipient)):
            self._report(f"{NOT_AT_HOME % here.recipient.hex()}, and hid its delegation")

    def _is_only_outdated(self, loan: _Loan, here: EntryCopy) -> bool:
        """Return whether the copy in `loan` differs from the lender's own copy `here` only in a harmless way.

        The only such difference is whether the account has storage, if it got its first words in this epoch: other
        tickets write and clear words without locking the account. It isn't harmless if the leg deletes the account.
        """
        copy, recipient = loan.copy, loan.copy.recipient
        if _without_storage(facts_of(copy)) != _without_storage(facts_of(here)):
            return False
        if _has_new_words(copy):
            return recipient not in self._awaiting_words
        returned = self._taken_back.get(loan.leg.ticket, ())
        is_deleted = any(
            returned_copy.recipient == recipient and not returned_copy.account
            for returned_copy in returned
        )
        return _has_new_words(here) and not is_deleted


def lent_at(copy: EntryCopy) -> Address:
    """Return the address and shard key under which `copy` was borrowed. For a forwarding pointer, or an account that
    doesn't exist, that is the home key.
    """
    account = _maybe_away(copy)
    return Address(copy.recipient, account.shard_key if account else home_key(copy.recipient))


def lender_of(copy: EntryCopy, shard_count: int) -> ShardId:
    """Return the shard that has lent `copy`."""
    account = _maybe_away(copy)
    return shard_of(account.shard_key if account else home_key(copy.recipient), shard_count)


def away_from_home(copy: EntryCopy, shard_count: int) -> Account | None:
    """Return the account in `copy` if a shard other than its home has lent it; otherwise None."""
    account = _maybe_away(copy)
    is_away = account and (account.shard_key - home_key(copy.recipient)) % shard_count
    return account if is_away else None


def has_new_nonce(copy: EntryCopy, returned: Iterable[EntryCopy]) -> bool:
    """Return whether the borrowed account `copy` has another nonce in `returned`, the changes that its
    leg sent back.
    """
    before = account_of(copy)
    after = [
        account_of(returned_copy)
        for returned_copy in returned
        if returned_copy.recipient == copy.recipient
    ]
    return any(account and before and account.nonce != before.nonce for account in after)


def _maybe_away(copy: EntryCopy) -> Account | None:
    """Decode the account in `copy`. Return None if the copy is empty or a forwarding pointer, or was obviously lent
    under its home key.
    """
    return None if copy.is_reference or is_plainly_at_home(copy) else account_of(copy)


def _has_content(copy: EntryCopy) -> bool:
    return bool(copy.account) or not copy.is_reference


def _place(leg: TicketLeg) -> tuple[int, int]:
    return leg.position, leg.ticket


def _has_new_words(copy: EntryCopy) -> bool:
    """Return whether `copy` shows storage that was first written in this epoch, on an account for which that matters:
    nothing else would prevent a contract's creation at its address.
    """
    account = account_of(copy) if copy.account.count(UNSEALED_ROOT) else None
    is_new = account is not None and account.storage_root == UNSEALED_ROOT
    return is_new and facts_of(copy).account == account


def _has_words(state: WorkingState, recipient: Recipient) -> bool:
    entry = state.journal.entries.get(recipient)
    return entry is not None and any(entry.storage.values())


def _without_storage(facts: Facts) -> Facts:
    account = facts.account and facts.account._replace(storage_root=EMPTY_TRIE_ROOT)
    return facts._replace(account=account)
