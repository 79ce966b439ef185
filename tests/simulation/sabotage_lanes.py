"""Planted bugs that replace single functions, most of them in lanes 2 and 3."""

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

import pytest
from msgspec.structs import replace

from quarkparsec.broker.agent import Agent, AgentStage
from quarkparsec.broker.lock_table import LockTable, Verdict
from quarkparsec.broker.ticket_states import Granted, Reply, TicketState
from quarkparsec.chain.legs import WriteSet
from quarkparsec.root.store import RootStore
from quarkparsec.runners.outcome import Done, NeedKeys
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.legs import apply_write_set, run_in_leg
from quarkparsec.shard.lanes.tickets import decider as deciders
from quarkparsec.shard.lanes.tickets import loan as loans
from quarkparsec.shard.lanes.tickets import participant as participants
from quarkparsec.shard.lanes.tickets.batcher import Batcher
from quarkparsec.shard.lanes.tickets.decider import Decider, Decision
from quarkparsec.shard.lanes.tickets.loan import Loan, Wanted
from quarkparsec.shard.lanes.tickets.participant import Participant, copies
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.state.account import Account
from quarkparsec.state.entry import Entry
from quarkparsec.state.missing import Missing
from quarkparsec.state.readers.borrowed import BorrowedReader
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import LockType, Recipient, ShardId, Slot, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need, is_slot
from quarkparsec.wire.lanes import Outgoing


class Patch(NamedTuple):
    """An attribute or a table entry, and its replacement."""

    target: Any
    name: Any
    """The name of an attribute, or a key of a table."""
    replacement: Any

    def plant(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Replace it."""
        plant = monkeypatch.setitem if isinstance(self.target, dict) else monkeypatch.setattr
        plant(self.target, self.name, self.replacement)


def _never(*_: object, **__: object) -> None:
    """Does nothing."""


def _doesnt_judge(*_: object) -> tuple[Verdict, tuple[Reply, ...]]:
    return Verdict.PROCEED, ()


def _always_waits(self: LockTable, ticket: int, accessed: Any) -> Verdict:
    is_free = not list(self._conflicting_holders(ticket, accessed))
    return Verdict.PROCEED if is_free else Verdict.WAIT


def _forgets_positions(
    self: Participant, source: ShardId, item: lanes.TicketCommand
) -> list[Outgoing]:
    before = self.locks.position
    said = _HEAR_AGENT(self, source, item)
    self.locks.position = before
    return said


def _votes_without_a_position(
    self: Participant, source: ShardId, item: lanes.TicketCommand
) -> list[Outgoing]:
    return [
        (shard, replace(said, position=0) if isinstance(said, lanes.Prepared) else said)
        for shard, said in _HEAR_AGENT(self, source, item)
    ]


def _commits_twice(
    self: Participant, source: ShardId, item: lanes.TicketCommand
) -> list[Outgoing]:
    self._committed.discard(item.ticket)
    return _HEAR_AGENT(self, source, item)


def _loses_writes(self: Participant, source: ShardId, item: lanes.TicketCommand) -> list[Outgoing]:
    if isinstance(item, lanes.CommitTicket):
        calls = [replace(each, returned=each.returned[1:]) for each in item.by_calls]
        item = replace(item, by_calls=tuple(calls))
    return _HEAR_AGENT(self, source, item)


def _lends_stale_copies(lender: ShardReader, needs: lanes.Needs) -> Iterator[EntryCopy]:
    """Lends everybody what it has lent first."""
    lent = lender.__dict__.setdefault("lent", {})
    for copy in _COPIES(lender, needs):
        slots = [slot for slot, _ in copy.slots]
        yield lent.setdefault((copy.recipient, *slots), copy)


def _locks_only_for_reading(self: Wanted, key: bytes, _: LockType) -> None:
    _LOCK(self, key, LockType.READ)


def _returns_only_the_first_writes(self: Loan, *arguments: Any) -> None:
    """Gives each lender back only what one call of the batch has changed."""
    _SETTLE(self, *arguments)
    for writes in self.writes.values():
        del writes[1:]


def _leaves_words_out_of_legs(self: Loan, recipient: Recipient, slot: Slot) -> int | None:
    """Gives a word without noting that the transaction has taken it."""
    return self._lent[recipient].words.get(slot)


def _commits_runs_on_stale_copies(self: Decider, *arguments: Any) -> Any:
    """Doesn't note the words that a run has taken from stale copies, so that run counts."""
    missing = self._draft.state.borrowed.missing

    def note(*needs: Need) -> None:
        if not all(is_slot(need.key) for need in needs):
            Missing.note(missing, *[need for need in needs if not is_slot(need.key)])

    missing.note = note  # type: ignore[method-assign]
    try:
        return _RUN(self, *arguments)
    finally:
        del missing.note


def _tells_readers_no_position(self: Agent, *arguments: Any) -> list[Outgoing]:
    """Tells the batch's last position only to the lenders that get something back."""
    for shard, commit in _COMMIT(self, *arguments):
        if not any(each.returned for each in commit.by_calls):
            self._awaited[shard] = replace(commit, position=0, by_calls=())
    return self.repeat(self.sent_ms)


def _needs_no_locks(*_: object) -> tuple[Need, ...]:
    """Lets transactions change what they have only locked for reading."""
    return ()


def _knows_contracts_too_early(self: WorkingState, copy: EntryCopy) -> None:
    """Knows where contracts live before their creation is committed, and even if it never is."""
    _TAKE_BACK(self, copy)
    if copy.account and not self.shard.owns(Account.decode(copy.account).shard_key):
        self.shard.source._accounts.put(copy.recipient, Account.decode(copy.account))  # type: ignore[attr-defined]


def _gives_stand_ins_the_home_key(self: BorrowedReader, recipient: Recipient, *slot: Any) -> Entry:
    """Gives a stand-in the home key, although a borrowed reference says where the contract lives."""
    entry = _FIND(self, recipient, *slot)
    if self.is_placeholder(recipient) and recipient in self._references:
        entry.shard_key = home_key(recipient)
    return entry


def _releases_when_prepared(
    self: Participant, source: ShardId, item: lanes.TicketCommand
) -> list[Outgoing]:
    said = _HEAR_AGENT(self, source, item)
    if not isinstance(item, lanes.Prepare):
        return said
    for key in [key for key, lock in self.locks._locks.items() if item.ticket in lock.holders]:
        del self.locks._locks[key].holders[item.ticket]
        self.locks._advance_queue(key)
        self.locks._tickets[item.ticket].held.clear()
    return said


def _grants_every_lock(
    self: Participant, source: ShardId, item: lanes.TicketCommand
) -> list[Outgoing]:
    said = _HEAR_AGENT(self, source, item)
    if said or not isinstance(item, lanes.TryLock):
        return said
    return self.answers([Granted(item.ticket, item.attempt, item.needs)])


def _leaves_no_references(draft: BlockDraft, leg: WriteSet) -> None:
    """Forgets where the contracts live whose addresses are at home here."""
    own = [
        copy
        for copy in leg.returned
        if not copy.account or draft.state.shard.owns(Account.decode(copy.account).shard_key)
    ]
    _APPLY_WRITE_SET(draft, leg._replace(returned=tuple(own)))
    draft.ticket_legs[-1] = leg


def _omits_legs(draft: BlockDraft, leg: WriteSet) -> None:
    _APPLY_WRITE_SET(draft, leg)
    draft.ticket_legs.pop()


def _executes_repeated_submissions(
    self: Batcher, now_ms: int, source: ShardId, item: lanes.Submit
) -> list[Outgoing]:
    self._answers.pop((source, item.number), None)
    return _HEAR_SUBMISSION(self, now_ms, source, item)


def _answers_before_commits_arrive(self: Batcher) -> list[Outgoing]:
    for submission in self._open:
        submission.commits.clear()
    return _ANSWER(self)


def _never_rolls_back(self: Decider, *arguments: Any) -> Decision:
    """Doesn't roll back a run that isn't committed."""
    journal = self._draft.journal
    rollback, journal.rollback = journal.rollback, _never  # type: ignore[method-assign]
    try:
        return _JUDGE(self, *arguments)
    finally:
        journal.rollback = rollback  # type: ignore[method-assign]


def _asks_no_homes(*arguments: Any, **options: Any) -> Any:
    """Creates contracts without asking their home shards."""
    outcome = _RUN_IN_LEG(*arguments, **options)
    if not isinstance(outcome, NeedKeys):
        return outcome
    unasked = {need.recipient for need in outcome.needs}
    if any(need.key not in unasked for need in outcome.needs):
        return outcome
    draft, borrowed, *rest = arguments
    free = [EntryCopy(need.recipient, b"") for need in outcome.needs]
    outcome = _RUN_IN_LEG(draft, (*borrowed, *free), *rest, **options)
    for recipient in unasked if isinstance(outcome, Done) else ():
        _keep_from_home(draft.state.borrowed, recipient)
    return outcome


def _keep_from_home(borrowed: BorrowedReader, recipient: Recipient) -> None:
    returned = borrowed.returned
    borrowed.returned = lambda: tuple(each for each in returned() if each.recipient != recipient)


def _prepares_too_early(self: Agent, source: ShardId, item: lanes.Locked) -> list[Outgoing]:
    self._awaited.clear()
    return _LOCKED(self, source, item)


def _ignores_wounds(self: Agent, source: ShardId, _: lanes.Wounded) -> list[Outgoing]:
    return self._execute() if self._record_answer(source) else []


def _wounds_prepared_tickets(self: LockTable, victim: Any, by: int, key: Recipient) -> None:
    if victim.state is TicketState.PREPARED:
        victim.state = TicketState.BEGUN
    _WOUND(self, victim, by, key)


def _remembers_nothing(_: RootStore) -> int:
    return 0


def _drops_old_destinations(self: TransferLane, now_ms: int) -> list[Outgoing]:
    """Doesn't tell destinations that the new plan no longer needs."""
    kept = dict(self._plan)
    self._plan = {}
    said = _MAKE_PLAN(self, now_ms)
    del kept
    return said


def _debits_twice(self: TransferLane, now_ms: int) -> list[Outgoing]:
    """Doesn't undo the debits of the previous plan."""
    self._draft.journal.undo.clear()
    return _MAKE_PLAN(self, now_ms)


def _accepts_old_answers(
    self: TransferLane, now_ms: int, source: ShardId, item: Any
) -> list[Outgoing]:
    if isinstance(item, lanes.CreditsResponse):
        item = replace(item, version=self._version, refused=())
    return _HEAR(self, now_ms, source, item)


def _accepts_old_credits(
    self: TransferLane, source: ShardId, item: lanes.Credits
) -> list[Outgoing]:
    self._incoming.pop(source, None)
    return _TAKE_CREDITS(self, source, item)


def _accepts_everything(*_: object) -> None:
    """Refuses no credit."""


def _ends_without_answers(self: TransferLane) -> None:
    """Doesn't wait for the destinations' answers."""
    self._awaited.clear()
    _END_IF_TAKEN(self)


_HEAR_AGENT: Final = Participant.receive
_APPLY_WRITE_SET: Final = apply_write_set
_COPIES: Final = copies
_LOCK: Final = Wanted._lock
_SETTLE: Final = Loan.settle
_COMMIT: Final = Agent.commit
_HEAR_SUBMISSION: Final = Batcher.receive
_ANSWER: Final = Batcher._answer
_TAKE_BACK: Final = WorkingState.take_back
_FIND: Final = BorrowedReader.find
_RUN: Final = Decider._run
_JUDGE: Final = Decider._judge
_RUN_IN_LEG: Final = run_in_leg
_LOCKING: Final = AgentStage.LOCKING
_PREPARING: Final = AgentStage.PREPARING
_WOUND: Final = LockTable._wound
_LOCKED: Final = Agent._locked
_MAKE_PLAN: Final = TransferLane._make_plan
_HEAR: Final = TransferLane._receive
_TAKE_CREDITS: Final = TransferLane._take_credits
_END_IF_TAKEN: Final = TransferLane._end_if_taken

PATCHES: Final[dict[str, Patch]] = {
    "doesn't judge": Patch(LockTable, "judge", _doesnt_judge),
    "always waits": Patch(LockTable, "foresee", _always_waits),
    "forgets positions": Patch(Participant, "receive", _forgets_positions),
    "votes without a position": Patch(Participant, "receive", _votes_without_a_position),
    "commits twice": Patch(Participant, "receive", _commits_twice),
    "loses writes": Patch(Participant, "receive", _loses_writes),
    "lends stale copies": Patch(participants, "copies", _lends_stale_copies),
    "locks only for reading": Patch(Wanted, "_lock", _locks_only_for_reading),
    "returns only the first writes": Patch(Loan, "settle", _returns_only_the_first_writes),
    "doesn't update the loan": Patch(loans, "_take_back", _never),
    "commits without locks": Patch(Loan, "unlocked", _needs_no_locks),
    "knows contracts too early": Patch(WorkingState, "take_back", _knows_contracts_too_early),
    "releases when prepared": Patch(Participant, "receive", _releases_when_prepared),
    "grants every lock": Patch(Participant, "receive", _grants_every_lock),
    "leaves no references": Patch(participants, "apply_write_set", _leaves_no_references),
    "omits legs": Patch(participants, "apply_write_set", _omits_legs),
    "executes repeated submissions": Patch(Batcher, "receive", _executes_repeated_submissions),
    "never rolls back": Patch(Decider, "_judge", _never_rolls_back),
    "asks no homes": Patch(deciders, "run_in_leg", _asks_no_homes),
    "prepares too early": Patch(Agent.transitions, (_LOCKING, lanes.Locked), _prepares_too_early),
    "ignores wounds": Patch(Agent.transitions, (_PREPARING, lanes.Wounded), _ignores_wounds),
    "wounds prepared tickets": Patch(LockTable, "_wound", _wounds_prepared_tickets),
    "reuses ticket numbers": Patch(RootStore, "tickets_bound", _remembers_nothing),
    "forgets its term": Patch(RootStore, "term", _remembers_nothing),
    "drops old destinations": Patch(TransferLane, "_make_plan", _drops_old_destinations),
    "debits twice": Patch(TransferLane, "_make_plan", _debits_twice),
    "accepts old answers": Patch(TransferLane, "_receive", _accepts_old_answers),
    "accepts old credits": Patch(TransferLane, "_take_credits", _accepts_old_credits),
    "accepts everything": Patch(TransferLane, "_refusal", _accepts_everything),
    "ends without answers": Patch(TransferLane, "_end_if_taken", _ends_without_answers),
    "gives stand-ins the home key": Patch(BorrowedReader, "find", _gives_stand_ins_the_home_key),
    "answers before commits arrive": Patch(Batcher, "_answer", _answers_before_commits_arrive),
    "leaves words out of legs": Patch(Loan, "word", _leaves_words_out_of_legs),
    "commits runs on stale copies": Patch(Decider, "_run", _commits_runs_on_stale_copies),
    "tells readers no position": Patch(Agent, "commit", _tells_readers_no_position),
}
