"""Least-attained-service scheduling for transactions that may never pay, and so can offer any tip.

Such a transaction is *ranked*: it keeps missing, or it is heavy, and a heavy call of the same contract keeps missing.
The lowest rank comes first. Ranks grow with each transaction that a block leaves out, which alone would give the
order of arrival. But after an abandoned run, a transaction goes back by one more place for each in line that has had
no more unpaid time. So a call that needs one further run overtakes those that never finish, and none waits for ever.

Ranked transactions get every second place in lane 2 (`lanes.tickets.submitter`). So nobody can stop the users of a
contract by getting them ranked.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator

from quarkparsec.shard.candidate import Candidate, Finding, Kind, kind_of


class Ranking:
    """Gives the ranks of one pool."""

    def __init__(self) -> None:
        self._left_out = 0
        self._unpaid_ms: list[int] = []
        """The unpaid times of the transactions in line, in ascending order."""

    def note_line(self, firsts: Iterable[Candidate]) -> None:
        """The senders' first transactions after a block. The ranked ones are in line."""
        self._unpaid_ms = sorted([each.unpaid_ms for each in firsts if each.is_ranked])

    def note_left_out(self) -> None:
        """A block has tried a transaction, and left it in the pool."""
        self._left_out += 1

    def rank_of(self, candidate: Candidate) -> int:
        """The rank of a transaction that arrives now, or has just had an abandoned run."""
        return self._left_out + bisect_right(self._unpaid_ms, candidate.unpaid_ms)


def ranked_with(learned: Iterable[Candidate], firsts: Iterable[Candidate]) -> Iterator[Candidate]:
    """The first transactions of senders that become ranked because of what a block has learned about others."""
    contracts = {each.transaction.to for each in learned if each.keeps_missing and _is_heavy(each)}
    contracts.discard(None)  # creations have nothing in common
    for each in firsts if contracts else ():
        if not each.is_ranked and each.transaction.to in contracts and _is_heavy(each):
            yield each.after(Finding.KEEPS_MISSING)


def _is_heavy(candidate: Candidate) -> bool:
    return kind_of(candidate.transaction) is Kind.HEAVY
