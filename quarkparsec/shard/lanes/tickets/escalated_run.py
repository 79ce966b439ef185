"""Executes the transactions of a lock `escalation`, and chooses how each gets what it lacks of other shards.

A run that lacks a key has two options. It can *wait* for that key, which takes a round trip. Or it can become a
*reconnaissance run*: continue with placeholders (`state.missing`), fetch all that it has lacked in one round trip,
and run again. Nothing changes during an escalation, so reconnaissance finds all reads that don't depend on each
other, however many they are. Waiting is better for a chain of reads, where reconnaissance finds only the next link.

So a transaction begins with reconnaissance, and repeats it for as long as each next run really uses the keys that
were found. Otherwise it waits for some keys before it tries that again, and for more each time. With a long series of
fetches from one contract, it also asks for pages of its storage (`state.paging`), and for a spread contract from all
shards at once.

All shards wait for an escalation, so it is short. Only its first transaction gets more than that time: a fixed number
of fetches and of reconnaissance runs, which are the same on any host.
"""

from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence, Set
from typing import Final

from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.decider import Decider, Decision
from quarkparsec.shard.lanes.tickets.fetching_loan import Copies, FetchingLoan
from quarkparsec.shard.lanes.tickets.loan import Wanted
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.state.missing import Missing
from quarkparsec.state.paging import Pager
from quarkparsec.types import Recipient, ShardId
from quarkparsec.wire.borrowing import PAGE_SLOTS_MAX, Page, is_slot
from quarkparsec.wire.lanes import Needs, Obstacle, Outgoing

FETCHES: Final = 128
"""The fetches that an escalation's first transaction gets even if the time is up."""

RECONNAISSANCE_RUNS: Final = 3
"""The reconnaissance runs that the first transaction gets even if the time is up, plus one for its last fetch. It
gets none once they have found RECONNAISSANCE_KEYS missing keys."""

RECONNAISSANCE_KEYS: Final = 8_192
"""More keys than one run can lack with 2²⁴ gas. So a first run that placeholders have misled leaves room for a
second."""

WAITS_MIN: Final = 8
"""After a useless reconnaissance run, the next run fetches this many keys one by one. Each further time, that number
is multiplied by this."""

KEPT_KEYS_MAX: Final = 1_024
"""The most newly found keys that an unfinished transaction keeps for its next escalation. They take memory in its
txpool."""

TURN_MS_MAX: Final = 20_000
"""No escalation fetches for longer, however slow the network is. The master trusts a working shard three times as
long."""

TOO_MUCH_CODE: Final = "dropped unpaid: it needs more code of other shards than a block can carry"


class Reconnaissance:
    """Decides when the runs of one transaction are reconnaissance runs."""

    def __init__(self) -> None:
        self.runs = 0
        self.keys = 0
        """How many missing keys the reconnaissance runs have found in all."""
        self._found: Set[bytes] = frozenset()
        """The missing keys that the last reconnaissance run has found."""
        self._waits_max = 0
        self._waits = 0
        """How many missing keys the present run has met."""

    def is_due(self, used: Set[bytes]) -> bool:
        """Count a missing key. Return True if the run should continue with placeholders, and False if it should wait
        for the key.

        `used` has the keys that the run has used so far. If too few of them come from the last reconnaissance run,
        that was useless, and more keys are fetched one by one before the next.
        """
        if self._found:
            # In a chain whose links have several keys each, reconnaissance looks useful, too. But not for long.
            is_confirmed = len(self._found & used) > self.runs
            self._waits_max = 0 if is_confirmed else WAITS_MIN * (self._waits_max or 1)
            self._found = frozenset()
        self._waits += 1
        return self._waits > self._waits_max

    def ended(self, lacking: Needs) -> None:
        """Record a reconnaissance run that found the keys in `lacking`."""
        self._found, self._waits = {need.key for need in lacking}, 0
        self.runs += 1
        self.keys += len(lacking)


class EscalatedRun:
    """Executes the transactions of one lock escalation, and fetches what they need from the locked shards."""

    def __init__(
        self,
        decider: Decider,
        lane_router: LaneRouter,
        missing: Missing,
        spread_slots: Container[bytes],
        fetcher: Callable[[Mapping[ShardId, Needs], Mapping[ShardId, Page]], Copies],
        turn_ms: int,
    ) -> None:
        """`missing` is the draft's record of missing keys, and `spread_slots` that of the keys in storage partitions
        that a run has asked for. `fetcher` blocks until the copies have arrived. `turn_ms`: for how long all
        transactions may fetch; only the first may continue after that.
        """
        self._decider: Final = decider
        self._lane_router: Final = lane_router
        self._missing: Final = missing
        self._spread_slots: Final = spread_slots
        self._fetcher: Final = fetcher
        self._pager: Final = Pager(PAGE_SLOTS_MAX)
        self._budget_ms: Final = turn_ms
        self.loan: Final = FetchingLoan(lane_router, self._wait_for)
        self.wounds: Final[list[Outgoing]] = []
        """Messages to the tickets that the runs have wounded."""
        self.took_ms = 0
        """The time from the escalation's beginning to the last answer of a lender."""
        self.steps: Final = Counter[Task]()
        """By transaction that has run, its fetches plus one. The escalation's time is charged in this ratio."""
        self._fetches = 0
        self._is_over = False
        self._reconnaissance = Reconnaissance()
        self._used: Sequence[bytes] | None = None
        """The keys that the present run had used when it got its first placeholder; None until then."""

    def run(self, tasks: Sequence[Task], ticket: int) -> None:
        """Fetch the known needs of `tasks` at once, then execute the tasks in order until the escalation may fetch no
        more.

        If a task isn't executed, its sender's later tasks are skipped.
        """
        wanted = Wanted(self._lane_router)
        for task in tasks:
            if not wanted.is_full:
                wanted.add(task.needs, task.places)
        self._fetch_all(wanted)
        held_back: set[Recipient] = set()
        for task in tasks:
            sender = task.submitted.sender
            if sender not in held_back and self._decider.obstacle_to(task) is None:
                fetches = self._fetches
                self._run_one(task, ticket)
                self.steps[task] = self._fetches - fetches + 1
            if self._is_over:
                return
            if not task.is_executed:
                held_back.add(sender)

    def _run_one(self, task: Task, ticket: int) -> None:
        """Run `task` until it is decided, fetching after each reconnaissance run what that has lacked. Refuse it if
        it can't finish in this escalation.
        """
        known, self._reconnaissance = set(task.needs), Reconnaissance()
        while True:
            task.needs.clear()  # guesses that this run doesn't confirm would pile up
            self._used, self._missing.is_limited = None, True
            decision = self._decider.decide(task, ticket, self.loan, self.wounds)
            self._decider.end_leg(self.loan)
            if decision is not Decision.MISSED or self._missing.is_limited:
                break
            self._reconnaissance.ended(task.lacking)
            wanted = Wanted(self._lane_router)
            wanted.suggest(task.lacking)
            self._fetch_all(wanted)
        self._missing.is_limited = True
        if decision is Decision.MISSED:
            self._put_off(task, known)

    def _put_off(self, task: Task, known: Set[bytes]) -> None:
        """Refuse `task`, whose last run has lacked state of other shards.

        It is invalid if it needs too much code. Otherwise it waits for an unreachable shard, or for another
        escalation. For that, it keeps the keys found so far, and its progress is how many of the previously `known`
        keys it has used.
        """
        if self.loan.has_too_much_code:
            task.refuse(Obstacle.INVALID, TOO_MUCH_CODE)
        elif not self._lane_router.can_reach(task.lacking):
            task.refuse(Obstacle.SHARD_AWAY)
        else:
            used = self._used or ()
            if self._used is not None:
                task.keep_needs(used[: len(known) + KEPT_KEYS_MAX])
            task.refuse(Obstacle.NEEDS_TURN, progress=len(known & set(used)))

    # --- fetching

    def _fetch_all(self, wanted: Wanted) -> None:
        """Fetch all keys in `wanted` in one round trip, and add them to the loan. Call this between two runs."""
        if needs := wanted.by_shard():
            self._fetches += 1
            self.loan.extend(needs, self._fetcher(needs, {}))

    def _wait_for(self, needs: Mapping[ShardId, Needs]) -> Copies | None:
        """Fetch `needs` for the running transaction, and return the copies. Return None if it must continue with
        placeholders: for reconnaissance, or because no fetches are left.
        """
        if self._missing:  # after a placeholder, the run may ask for wrong keys
            return None
        fetches_left = self._fetches_left()
        if fetches_left <= 0:
            self._is_over = True
        elif self._uses_placeholders(is_last_fetch=fetches_left == 1):
            self._missing.is_limited = False
        else:
            self._fetches += 1
            return self._fetch_with_pages(needs)
        self._used = list(self.loan.taken)
        return None

    def _fetch_with_pages(self, needs: Mapping[ShardId, Needs]) -> Copies:
        """Fetch `needs`, the keys of one account, and return its copy. If they end with a slot, add the pages that
        are due to the loan.
        """
        ((lender, (*_, last)),), router = needs.items(), self._lane_router
        if not is_slot(last.key):
            return self._fetcher(needs, {})
        is_partition = last.key in self._spread_slots
        lenders = filter(router.is_other, sorted(router.present)) if is_partition else [lender]
        pages = self._pager.next_pages(last.recipient, lenders, is_partition=is_partition)
        copies = {shard: [*some] for shard, some in self._fetcher(needs, pages).items()}
        asked = copies[lender].pop(0)
        for shard, page in pages.items():
            self._pager.received(shard, page, copies[shard])
            self.loan.add_page(shard, copies[shard])
        return {lender: [asked]}

    def _fetches_left(self) -> int:
        """Return how many more fetches the running transaction may make. Once the time is up, only the escalation's
        first transaction gets any.
        """
        if self.took_ms < self._budget_ms:
            return FETCHES
        # One fetch brings what was known. Without a second one, the escalation would find out nothing.
        owed = 1 + (FETCHES if self.took_ms < TURN_MS_MAX else 1)
        is_first = not self.steps
        return owed - self._fetches if is_first else 0

    def _uses_placeholders(self, *, is_last_fetch: bool) -> bool:
        """Return whether the present run continues with placeholders, instead of waiting for the key that it
        lacks.
        """
        reconnaissance = self._reconnaissance
        is_due = reconnaissance.is_due(self.loan.taken)
        if self.took_ms < self._budget_ms:
            return is_due
        is_owed = is_last_fetch or (is_due and reconnaissance.runs < RECONNAISSANCE_RUNS)
        return is_owed and reconnaissance.keys < RECONNAISSANCE_KEYS
