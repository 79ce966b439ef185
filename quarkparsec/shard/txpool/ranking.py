"""Fair queuing for transactions whose runs may keep being undone without a fee, and so can offer any tip.

Such a transaction is *ranked*. Nothing tells it from an honest one before it has run, so a heavy call that keeps
missing gets all heavy calls of its pool ranked. Three orders alternate in filling the line:

- *by contract*: one call of each contract, first that of the contract with the least debt (`debts`). So a flood
  of calls to a few contracts gets only a few places, however large it is;
- *oldest first*: no call waits for ever, and a flood that comes after a call doesn't hold it up;
- *newest first*: nor does a flood that has come before it, whichever contracts it calls.

A block may have time for only one call. So an order keeps the first place until the call in that place is served,
and then the next order leads. Calls that want an escalation have a line of their own, because escalations are rarer
than batches.

A call's wait beside a flood therefore depends on the smallest of three numbers: the contracts in its line times its
position among its own contract's calls, the calls that came after it, and those that came before it. It only grows
with the flood if the call arrives amid it, and the flood uses either the call's own contract or a new one each time.
A call is always amid a flood that keeps sending.

Ranked transactions get every second place in lane 2 (`lanes.tickets.submitter`), so they can't shut out the others.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from itertools import chain, count
from typing import Final

from quarkparsec.shard.candidate import Candidate, Finding, Kind, kind_of
from quarkparsec.shard.txpool.debts import Debts
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Hash32, Recipient


class Line:
    """The order of ranked transactions that wait for the same thing: a batch, or an escalation."""

    def __init__(self) -> None:
        self._lead = 0
        """The index of the order that fills the first place."""
        self._first: Hash32 | None = None

    def arrange(self, waiting: Iterable[Pooled], debts: Debts) -> list[Hash32]:
        """Return the hashes of `waiting` in the order in which the next block should try them.

        That interleaves three orders: round-robin by contract, newest first, and oldest first.
        """
        orders = self._orders(sorted(waiting, key=lambda item: item.arrival), debts)
        rows = zip(*orders[self._lead :], *orders[: self._lead], strict=True)
        line = list(dict.fromkeys([item.hash for item in chain.from_iterable(rows)]))
        self._first = line[0] if line else None
        return line

    def note_served(self, item: Pooled) -> None:
        """Record that `item` has had a run or has left this line. If it was first, the next order takes the lead."""
        if item.hash == self._first:
            self._lead, self._first = (self._lead + 1) % 3, None

    def _orders(self, oldest_first: Sequence[Pooled], debts: Debts) -> list[Sequence[Pooled]]:
        seen = Counter[Recipient | None]()

        def share(item: Pooled) -> tuple[int, tuple[float, float], int]:
            """Return the sort key for round-robin by contract. Among equal debts, the lowest gas limit comes
            first.
            """
            call = item.transaction
            seen[call.to] += 1
            # An ordinary call misses once, too, and its fee repays that as soon as it runs again.
            owed_ms = (0, 0) if item.candidate.misses == 1 else debts.of(call)
            return seen[call.to], owed_ms, call.gas_limit

        return [sorted(oldest_first, key=share), oldest_first[::-1], oldest_first]


class Ranking:
    """Assigns the fair-queue priorities of one pool's ranked transactions."""

    def __init__(self) -> None:
        self._lines: Final = {False: Line(), True: Line()}
        """By whether their transactions want an escalation."""

    def ranks(
        self, ranked: Collection[Pooled], stuck: Set[Hash32], debts: Debts
    ) -> dict[Hash32, int]:
        """Return the priority of each of `ranked` in its line, by hash; 0 is first.

        The `stuck` transactions, which wait for an unreachable shard, come last. Otherwise they would keep the first
        place.
        """
        ranks = {item.hash: len(ranked) for item in ranked}
        free = [item for item in ranked if item.hash not in stuck]
        for wants_turn, line in self._lines.items():
            waiting = [item for item in free if item.candidate.wants_turn == wants_turn]
            ranks.update(zip(line.arrange(waiting, debts), count()))
        return ranks

    def note_served(self, item: Pooled) -> None:
        """Record that the ranked transaction `item` has had a run, or has left its line."""
        self._lines[item.candidate.wants_turn].note_served(item)


def ranked_with(learned: Iterable[Candidate], firsts: Iterable[Candidate]) -> Iterator[Candidate]:
    """Yield the heavy calls among `firsts`, the senders' next transactions, moved to the fair queue, if any heavy
    call in `learned` keeps missing or wants a lock escalation.

    Before a run, nothing distinguishes them from that call.
    """
    if any(
        _is_heavy(candidate) and (candidate.keeps_missing or candidate.wants_turn)
        for candidate in learned
    ):
        for first in firsts:
            if not first.is_ranked and _is_heavy(first):
                yield first.after(Finding.KEEPS_MISSING)


def _is_heavy(candidate: Candidate) -> bool:
    return kind_of(candidate.transaction) is Kind.HEAVY
