"""Read-ahead for an escalation: a lender that is asked for slots of one account again and again sends a page of
others, too.

A walk through a list asks for one link after the other. Pages go through the account's storage in the order of its
slots, and each is longer than the last. So a contract with n slots is all there after about √n fetches. In a far
larger contract, they add little to what those fetches cost.

A page only chooses slots. Their words are lent like those that were asked for, so a page that is incomplete, out of
date or lost costs time, and changes no result.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Final

from quarkparsec.types import Recipient, Slot
from quarkparsec.wire.borrowing import Need, is_slot
from quarkparsec.wire.lanes import Needs

UNPAGED_FETCHES: Final = 4
"""This many fetches of an account's slots get no page. Most calls need no more."""

PAGE_GROWTH: Final = 2
"""Each further fetch gets this many slots more than the last."""

PAGE_SLOTS_MAX: Final = 256
"""The most slots in a page. Reading this many takes as long as a few round trips."""

SlotsAfter = Callable[[Recipient, bytes, int], list[Slot]]
"""Returns up to the given number of an account's slots that follow the given slot; with b"", its first slots."""


class Pager:
    """Chooses the additional slots that one shard lends during a lock escalation."""

    def __init__(self, slots_after: SlotsAfter) -> None:
        self._slots_after: Final = slots_after
        self._fetches: Final = Counter[Recipient]()
        self._last: Final[dict[Recipient, Slot]] = {}

    def with_page(self, needs: Needs) -> Needs:
        """Return `needs`, the keys of one fetch, extended by the next page of an account's slots if the fetch asks
        for a single slot of an account that has been asked for often.
        """
        slots = [need for need in needs if is_slot(need.key)]
        if len(slots) != 1 or needs[-1].recipient != slots[0].recipient:
            return needs
        recipient, shard_key = slots[0].recipient, slots[0].shard_key
        self._fetches[recipient] += 1
        count = min(PAGE_SLOTS_MAX, PAGE_GROWTH * (self._fetches[recipient] - UNPAGED_FETCHES))
        page = (
            self._slots_after(recipient, self._last.get(recipient, b""), count)
            if count > 0
            else []
        )
        if page:
            self._last[recipient] = page[-1]
        return (*needs, *[Need(recipient + slot, shard_key) for slot in page])
