"""A journal that records what is read and written.

It names things as locks do (`quarkparsec.wire.borrowing`): a recipient, or recipient ‖ slot. It records more than the
locks cover: also changes that were rolled back, and accounts that the EVM only touched in passing.
"""

from typing import NamedTuple

from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.spreading import part_of
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy


class Access(NamedTuple):
    """What was accessed in one shard."""

    reads: frozenset[bytes]
    """Includes what was written."""
    writes: frozenset[bytes]


class RecordingJournal(Journal):
    """A journal that records accesses."""

    def take_access(self) -> Access:
        """The accesses since the last call."""
        access = Access(frozenset(self.reads | self.writes), frozenset(self.writes))
        self.reads.clear()
        self.writes.clear()
        self.version = object()  # so the interpreter's cache hides no read of the next transaction
        return access

    def __init__(self, accounts, contracts) -> None:
        super().__init__(accounts, contracts)
        self.reads: set[bytes] = set()
        self.writes: set[bytes] = set()

    def entry(self, recipient: Recipient) -> Entry:
        self.reads.add(recipient)
        return super().entry(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        word = super().storage(recipient, slot)
        holder = self._holder_of(recipient, slot)
        self.reads.add(holder + slot)
        if holder != recipient:
            self.reads.add(holder)
        return word

    def set_storage(self, recipient: Recipient, slot: Slot, value: int) -> None:
        super().set_storage(recipient, slot, value)
        self.writes.add(self._holder_of(recipient, slot) + slot)

    def pay(self, sender: Recipient, cost: int, recipient: Recipient, value: int) -> None:
        self.writes |= {sender, recipient}
        super().pay(sender, cost, recipient, value)

    def _holder_of(self, recipient: Recipient, slot: Slot) -> Recipient:
        """The account that has a slot which was just used: a part, if the contract is spread."""
        used = self.contracts.spread_slots
        is_spread = used and part_of(recipient, slot) + slot in used
        return part_of(recipient, slot) if is_spread else recipient

    def _written(self, recipient: Recipient) -> Entry:
        self.writes.add(recipient)
        return super()._written(recipient)


class RecordingState(WorkingState):
    """A working state whose journal records accesses, also those to codes, and what comes back from other shards."""

    def __init__(self, state: ShardState, history=None) -> None:
        super().__init__(state, state.place, history)
        self.journal = RecordingJournal(self.journal.accounts, self.journal.contracts)
        self.spread.contract = self._contract

    def take_back(self, copy: EntryCopy) -> None:
        before = self.shard.row(copy.recipient).to_account()
        super().take_back(copy)
        self.journal.writes.update(copy.recipient + slot for slot, _ in copy.slots)
        if self.shard.row(copy.recipient).to_account() != before:
            self.journal.writes.add(copy.recipient)

    def _contract(self, recipient: Recipient) -> Entry:
        self.journal.reads.add(recipient)
        return self.borrowed.contract(recipient)
