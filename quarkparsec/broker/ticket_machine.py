"""The ticket machine: gives each broker its tickets, which are unique, increasing numbers.

A ticket's number is its age: a smaller one is older and wins conflicts. Two promises:

1. *No number is given twice*, not even after a restart or a change of term. Numbers are given only below a durable
   bound, and a machine that starts continues at that bound. Numbers that were reserved and not given are skipped:
   gaps do no harm.
2. *No broker is older than another.* Brokers that begin together get interleaved numbers, every n-th number each. If
   each got one block of numbers, the youngest ticket of one broker would be older than the oldest of another.

The bound moves ahead in large steps. `reserve_if_low` says which bound to persist with the next write, and `reserved`
that it is durable. A range belongs to one broker and one term: a master whose term is over gives no more tickets.

Source: PArSEC's ticket machine, whose brokers get blocks of 1,000 numbers each.
"""

from collections.abc import Sequence
from typing import Final

from quarkparsec.errors import Rejected, Unavailable, invariant
from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import Tickets

TICKET_BOUND_MAX: Final = 2**64 - 1
"""Every ticket is below this, so that tickets fit in 64 bits on disk and in messages."""

TICKETS_RESERVED: Final = 2**20
"""Tickets that are made durable at once: full pools of 64 shards. A restart skips about this many, which 64 bits
allow 10^13 times."""

GRANTS_RESERVED: Final = 64
"""Large grants get a reserve for this many of them. Otherwise, each epoch of many shards needs a synced write."""


def numbers(tickets: Tickets) -> range:
    """Return the ticket numbers in the grant `tickets`, the smallest, and so the oldest, first."""
    return range(tickets.first, tickets.first + tickets.step * tickets.count, tickets.step)


class TicketMachine:
    """Gives numbers below a durable bound. Each start of a master makes a new one, from that bound."""

    def __init__(self, term: int, bound: int) -> None:
        self._term = term
        self._next = bound
        """The next number to grant. Invariant: every granted number < _next ≤ _bound ≤ _requested_bound."""
        self._bound = bound
        """The bound below which all numbers are durably reserved."""
        self._requested_bound = bound
        """What the bound will be once the current write is durable."""

    @property
    def left(self) -> int:
        """How many numbers can be given before more are reserved."""
        return self._bound - self._next

    def reserve_if_low(self, needed: int) -> int | None:
        """Return a new bound for the caller to persist if few numbers would be left after granting `needed` more.

        Returns None if enough are reserved, or being reserved. Call `reserved` once the bound is durable. Raises
        Rejected if there are too few 64-bit numbers left.
        """
        if self._next + needed > TICKET_BOUND_MAX:
            raise Rejected("the tickets are exhausted: all 64-bit numbers have been given")
        reserve = max(TICKETS_RESERVED, GRANTS_RESERVED * needed)
        low = self._next + needed + reserve // 2
        if self._requested_bound >= min(low, TICKET_BOUND_MAX):
            return None
        self._requested_bound = min(self._next + needed + reserve, TICKET_BOUND_MAX)
        return self._requested_bound

    def reserved(self, bound: int) -> None:
        """Record that `bound`, which `reserve_if_low` returned, is durable."""
        invariant(
            bound <= self._requested_bound, "only what was asked for is reserved", bound=bound
        )
        self._bound = max(self._bound, bound)

    def grant(
        self, brokers: Sequence[ShardId], term: int, count_each: int
    ) -> dict[ShardId, Tickets]:
        """Give each of `brokers` `count_each` ticket numbers, interleaved so that none has all the older ones.

        Raises Unavailable if too few are reserved, and Rejected if `term` is over.
        """
        if term < self._term:
            raise Rejected(f"term {term} is over; the current term is {self._term}")
        count = len(brokers) * count_each
        if count > self.left:
            raise Unavailable(f"{count} tickets are needed, but only {self.left} are reserved")
        first, self._term, self._next = self._next, term, self._next + count
        return {
            broker: Tickets(first + index, len(brokers), count_each)
            for index, broker in enumerate(brokers)
        }
