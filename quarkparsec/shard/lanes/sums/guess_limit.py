"""Lets only a few similar calls of a leg run on guesses, while the others wait for what those find.

Calls of a layout without a pattern wait until one of them has run without guesses, and can be studied. Calls of a
group without a reliable pattern wait for the group's words, which another leg may have changed.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

from quarkparsec.shard.lanes.predictor import UNPREDICTED_CALLS_MAX, layout_of
from quarkparsec.shard.lanes.sums.call import Call
from quarkparsec.types import Recipient
from quarkparsec.wire.sums import Standing

FIRST_CALLS_OF_GROUP: Final = UNPREDICTED_CALLS_MAX // 2
"""How many calls of a group without a reliable pattern run before the others, to fetch the group's words."""


class GuessLimit:
    """Chooses which calls of one leg run on guesses, and which wait for them."""

    def __init__(self) -> None:
        self.senders: Final = defaultdict[bytes, list[Recipient]](list)
        """By unknown layout, the senders of its calls in this pass."""
        self.known_layouts: Final[set[bytes]] = set()
        """The layouts of which a call has run without guesses, or was barred."""
        self.has_failed = False
        """Whether a group's call has failed on guesses in the first pass, and so hasn't found the group's keys."""
        self._group_calls: Final = Counter[int]()
        """By group, how many calls without a reliable pattern have asked for their first run."""
        self._is_first_pass = self._groups_wait = True

    def begin_pass(self, standings: Sequence[Standing], *, is_first: bool) -> None:
        """Begin a pass, after an exchange in which all legs had these `standings`."""
        self.senders.clear()
        self._is_first_pass, self.has_failed = is_first, False
        # A standing says `is_scouting` for `has_failed`. Such a leg changes its sums once more, and waiting for that
        # is quicker than running all groups again.
        self._groups_wait = is_first or any(leg.is_scouting for leg in standings)

    def is_unknown(self, call: Call) -> bool:
        """Return whether `call` has no access pattern, and no call of its layout has run without guesses yet."""
        return call.pattern is None and layout_of(call.transaction) not in self.known_layouts

    def waits_for_layout(self, call: Call) -> bool:
        """Count `call`, which `is_unknown`, and return whether it waits in this pass. Only one call of each
        sender may run.
        """
        senders = self.senders[layout_of(call.transaction)]
        senders.append(call.transaction.sender)
        return len(senders) > UNPREDICTED_CALLS_MAX or senders.count(call.transaction.sender) > 1

    def is_in_waiting_group(self, call: Call) -> bool:
        """Return whether only the first calls of the group of `call` run in this pass."""
        is_unreliable = call.pattern is not None and not call.pattern.is_reliable
        return self._groups_wait and is_unreliable and call.group >= 0

    def waits_for_group(self, call: Call) -> bool:
        """Count `call`, which hasn't run yet, and return whether it waits for its group's first calls."""
        if not self.is_in_waiting_group(call):
            return False
        self._group_calls[call.group] += 1
        return self._group_calls[call.group] > FIRST_CALLS_OF_GROUP

    def note_failure(self, call: Call) -> None:
        """Record that a run of `call` has failed on guesses."""
        self.has_failed |= self._is_first_pass and self.is_in_waiting_group(call)
