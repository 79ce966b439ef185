"""Planted bugs around spread contracts. Traffic with a spread token must expose them."""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from quarkparsec.state import visibility
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.readers.borrowed import BorrowedReader
from quarkparsec.state.visibility import CodeOf
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import LockType, Recipient, Slot
from quarkparsec.wire.borrowing import EntryCopy
from tests.simulation.sabotage_lanes import Patch


def _omits_slots_of_parts(self: Journal, warm_before: Iterable[bytes]) -> dict[bytes, LockType]:
    """Doesn't say that the run has used slots of parts, so it isn't judged by their locks."""
    found = _TOUCHES(self, warm_before)
    return {
        key: lock_type
        for key, lock_type in found.items()
        if key not in self.contracts.spread_slots
    }


def _keeps_references_without_the_flag(
    self: WorkingState, borrowed: tuple[EntryCopy, ...], **terms
) -> None:
    new = [each.recipient for each in borrowed if not self.shard.row(each.recipient).exists]
    _END_LEG(self, borrowed, **terms)
    for recipient in new:
        self.shard.row(recipient).spread = Spread.NOTHING


def _sweeps_the_flag(account: Account, code_of: CodeOf) -> Account:
    return _REDUCED(account, code_of)._replace(spread=Spread.NOTHING)


def _returns_no_cleared_slots(self: BorrowedReader) -> tuple[EntryCopy, ...]:
    """Takes a word of a part that has become 0 for one that isn't there."""
    return tuple(
        replace(copy, slots=tuple(each for each in copy.slots if each[1]))
        if not self.entries[copy.recipient].has_code
        else copy
        for copy in _RETURNED(self)
    )


def _finds_no_originals(self: Journal, recipient: Recipient, slot: Slot) -> int:
    """Looks for a slot's first word under the contract, and not under its part."""
    return self.originals.get(recipient + slot, self.storage(recipient, slot))


def _deletes_touched_parts(self: Entry) -> bool:
    """Looks only at the words that are loaded."""
    return self.is_empty and not any(self.storage.values())


_TOUCHES: Final = Journal.touches
_END_LEG: Final = WorkingState.end_leg
_RETURNED: Final = BorrowedReader.returned
_REDUCED: Final = visibility._reduced

SPREAD_PATCHES: Final[dict[str, Patch]] = {
    "omits slots of parts": Patch(Journal, "touches", _omits_slots_of_parts),
    "keeps references without the flag": Patch(
        WorkingState, "end_leg", _keeps_references_without_the_flag
    ),
    "sweeps the flag": Patch(visibility, "_reduced", _sweeps_the_flag),
    "returns no cleared slots": Patch(BorrowedReader, "returned", _returns_no_cleared_slots),
    "finds no originals": Patch(Journal, "original_storage", _finds_no_originals),
    "deletes touched parts": Patch(Entry, "is_blank", property(_deletes_touched_parts)),
}
