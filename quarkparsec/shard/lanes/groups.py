"""Transactions that need the same entries of other shards borrow them together.

If each took the locks itself, a popular entry would be locked, sent, changed and returned for every transaction, some
ten messages each time, while all others wait. So the shard of execution forms *groups*:

- The first transaction that needs an entry *leads*: its agent takes the locks, as usual.
- Transactions that come later and need the same entry *join*. They couldn't get their locks anyway. So they release
  their sender's account, too, and wait here without any lock. That way, nobody ever waits for them.
- When the leader has been executed, the oldest of those that wait leads them as a group. It borrows what all of them
  need. Then they run one after the other, and its commit returns what they have changed.

Only transactions that are in each other's way share a group, and readers aren't.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.lanes.participant import copies
from quarkparsec.state.account import Account
from quarkparsec.state.journal import Journal
from quarkparsec.state.place import Place
from quarkparsec.types import Hash32, LockType, Recipient, ShardId, Slot, shard_of
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.lanes import Execute, MemberWrites, Needs

GROUP_MAX: Final = 64
"""Transactions that join a leader, who borrows for all of them: enough to make a loan cheap, few enough to run in a
fraction of an epoch."""


class Borrower(NamedTuple):
    """A transaction that needs entries of other shards."""

    source: ShardId
    """The shard of its agent."""
    item: Execute
    needs: Needs
    """Its sender's account, and what it will probably need."""


class LoanGroup(NamedTuple):
    """Transactions that share a loan."""

    leader: Borrower
    members: tuple[Borrower, ...]
    """The others, the oldest first."""

    @property
    def for_others(self) -> Needs:
        """What the leader borrows for the others."""
        return tuple(sorted({need for member in self.members for need in member.needs}))


class Groups:
    """The groups of one shard, and the transactions that wait for the next one."""

    def __init__(self) -> None:
        self._groups: Final[dict[int, LoanGroup]] = {}
        """By the leader's ticket."""
        self._waiting: Final[dict[int, Borrower]] = {}
        self._borrowed: Final = _Keys()
        """What all groups are borrowing."""
        self._has_ended = False
        """Whether a group has ended since the last one was formed."""

    def enter(self, member: Borrower) -> LoanGroup | None:
        """Let a transaction lead at once, or wait if a group is borrowing something that it needs."""
        if not self._borrowed.are_in_the_way_of(member.needs):
            return self._begin(member, ())
        self._waiting[member.item.ticket] = member
        return None

    def next(self) -> LoanGroup | None:
        """Form a group of transactions that needn't wait any longer, if there are any."""
        if not self._has_ended:
            return None
        free = [
            member
            for _, member in sorted(self._waiting.items())
            if not self._borrowed.are_in_the_way_of(member.needs)
        ]
        if not free:
            self._has_ended = False
            return None
        leader, *others = free
        members, wanted = list[Borrower](), _Keys()
        wanted.count(leader.needs)
        for member in others:
            if len(members) < GROUP_MAX and wanted.are_in_the_way_of(member.needs):
                wanted.count(member.needs)
                members.append(member)
        return self._begin(leader, tuple(members))

    def end(self, leader: int) -> tuple[Borrower, ...]:
        """End the group that a ticket leads, if there is one. Returns the others."""
        group = self._groups.pop(leader, None)
        if group is None:
            return ()
        self._has_ended = True
        self._count(group, -1)
        return group.members

    def disband(self, leader: int) -> None:
        """End a group whose leader hasn't been executed. The others wait again."""
        self._waiting.update({member.item.ticket: member for member in self.end(leader)})

    def leave(self, ticket: int) -> bool:
        """Let a transaction go that has waited for too long. Returns whether it was waiting.

        The leader may be lost, so its group ends, too.
        """
        for leader, group in list(self._groups.items()):
            if any(member.item.ticket == ticket for member in group.members):
                self.disband(leader)
        return self._waiting.pop(ticket, None) is not None

    def leave_all(self) -> list[Borrower]:
        """Let all transactions go that wait."""
        for leader in list(self._groups):
            self.disband(leader)
        members = list(self._waiting.values())
        self._waiting.clear()
        return members

    @property
    def has_waiting(self) -> bool:
        """Whether a transaction waits here."""
        return bool(self._waiting) or any(group.members for group in self._groups.values())

    def _begin(self, leader: Borrower, members: tuple[Borrower, ...]) -> LoanGroup:
        group = self._groups[leader.item.ticket] = LoanGroup(leader, members)
        for member in (leader, *members):
            self._waiting.pop(member.item.ticket, None)
        self._count(group, 1)
        return group

    def _count(self, group: LoanGroup, change: int) -> None:
        self._borrowed.count((*group.leader.needs, *group.for_others), change)


class _Keys:
    """How often keys are borrowed, to read or to write them."""

    def __init__(self) -> None:
        self._read: Final[Counter[bytes]] = Counter()
        self._written: Final[Counter[bytes]] = Counter()

    def count(self, needs: Iterable[Need], change: int = 1) -> None:
        for need in needs:
            counter = self._written if need.lock_type is LockType.WRITE else self._read
            counter[need.key] += change

    def are_in_the_way_of(self, needs: Iterable[Need]) -> bool:
        """Whether these needs can't be shared with those that were counted."""
        return any(
            self._written[need.key] or (need.lock_type is LockType.WRITE and self._read[need.key])
            for need in needs
        )


class Loan:
    """What a leader has borrowed. The others of its group use it one after the other.

    It has a small journal for each lender, which lends and takes back entries just as the lender itself does.
    """

    def __init__(self, item: Execute, shard_count: int) -> None:
        """`item`: the order to execute the leader's transaction."""
        self.writes: Final[list[MemberWrites]] = []
        """What the others have changed."""
        self._shard_count: Final = shard_count
        self._places: Final = {need.recipient: need.shard_key for need in item.needs}
        """Where the leader has borrowed each account."""
        lent: dict[ShardId, list[EntryCopy]] = defaultdict(list)
        for copy in item.borrowed:
            lent[self._lender_of(copy.recipient)].append(copy)
        self._lenders: Final = {
            shard_id: Journal(_Lent(some), Place(shard_id, shard_count))
            for shard_id, some in lent.items()
        }

    def lend_to(self, member: Borrower) -> Execute:
        """The order to execute a transaction with everything that it needs.

        It may have guessed wrongly where an account lives. What isn't in the loan lives in this shard.
        """
        places = self._places
        needs = sorted(
            replace(need, shard_key=places[need.recipient])
            for need in member.needs
            if need.recipient in places
        )
        lent: list[EntryCopy] = []
        for shard_id, lender in self._lenders.items():
            some = [need for need in needs if self._lender_of(need.recipient) == shard_id]
            lent += copies(lender, tuple(some))
        return replace(member.item, needs=tuple(needs), borrowed=tuple(lent))

    def take_back(self, returned: Iterable[EntryCopy]) -> None:
        """Adopt what the leader's transaction has changed."""
        for copy in returned:
            self._lenders[self._lender_of(copy.recipient)].take_back(copy)

    def settle(self, position: int, ticket: int, returned: tuple[EntryCopy, ...]) -> None:
        """Adopt what another transaction has changed, and remember it for the leader's commit."""
        self.take_back(returned)
        self.writes.append(MemberWrites(position, ticket, returned))

    def _lender_of(self, recipient: Recipient) -> ShardId:
        return shard_of(self._places[recipient], self._shard_count)


class _Lent:
    """The state below a journal that consists of copies."""

    def __init__(self, some: Iterable[EntryCopy]) -> None:
        self._copies: Final = {copy.recipient: copy for copy in some}

    def account(self, recipient: Recipient) -> Account | None:
        encoded = self._copies[recipient].account
        return Account.decode(encoded) if encoded else None

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return int.from_bytes(dict(self._copies[recipient].slots)[slot], "big")

    def code(self, code_hash: Hash32) -> bytes | None:
        """A code that came with a copy. The shard of execution knows the others itself."""
        codes = (copy.code for copy in self._copies.values() if copy.code)
        return next((code for code in codes if keccak(code) == code_hash), None)
