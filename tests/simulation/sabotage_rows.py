"""Planted bugs around rows. Traffic with tokens must expose them."""

from typing import Any, Final

from quarkparsec.shard.lanes import run as lane_run
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Recipient, ShardId, Slot
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import RowCredit
from quarkparsec.wire.lanes import Outgoing
from tests.simulation.sabotage_lanes import Patch


def _adds_repeated_credits(
    self: TransferLane, source: ShardId, item: lanes.Credits
) -> list[Outgoing]:
    """Adds the row credits of each version to those of the earlier ones."""
    before = [each for each in self._draft.credits.get(source, ()) if isinstance(each, RowCredit)]
    said = _TAKE_CREDITS(self, source, item)
    self._draft.credits[source] = (*self._draft.credits[source], *before)
    return said


def _keeps_credits_of_failed_calls(
    self: Journal, recipient: Recipient, slot: Slot, amount: int
) -> None:
    _CREDIT_WORD(self, recipient, slot, amount)
    self.undo[:] = [each for each in self.undo if each[0] is not self.row_credits]


def _deletes_touched_rows(self: Entry) -> bool:
    """Deletes accounts without money, whether they have rows or not."""
    return self.is_empty


def _loses_rows(working: WorkingState, credit: RowCredit) -> None:
    """Accepts row credits, but doesn't add them."""


def _wants_no_lane(open_round: Any) -> set[int]:
    """Forgets that row credits need lane 3."""
    draft: BlockDraft = open_round.draft
    sent, draft._row_credits = dict(draft._row_credits), {}  # type: ignore[misc]
    try:
        return _WANTED(open_round)
    finally:
        draft._row_credits = sent  # type: ignore[misc]


_TAKE_CREDITS: Final = TransferLane._take_credits
_CREDIT_WORD: Final = Journal.credit_word_later
_WANTED: Final = lane_run._wanted_lanes

ROW_PATCHES: Final[dict[str, Patch]] = {
    "adds repeated credits": Patch(TransferLane, "_take_credits", _adds_repeated_credits),
    "keeps credits of failed calls": Patch(
        Journal, "credit_word_later", _keeps_credits_of_failed_calls
    ),
    "deletes touched rows": Patch(Entry, "is_blank", property(_deletes_touched_rows)),
    "loses rows": Patch(WorkingState, "credit_row", _loses_rows),
    "wants no lane": Patch(lane_run, "_wanted_lanes", _wants_no_lane),
}
