"""The last participant of a ticket: it executes the transaction, and so decides the ticket.

Nothing is locked for the transaction in this shard. It runs first, and is judged afterwards by the entries that it
accessed:

- If no other ticket holds them, the transaction is committed at once, and its agent is told. A younger ticket that
  isn't prepared loses its locks, and doesn't count.
- If a younger ticket that is prepared holds one, the run is undone. The transaction waits here, and is judged again
  when a holder changes.
- If an older ticket holds one, the run is undone, and the agent has to retry.

So a popular contract of this shard is never locked for a round trip. The transaction doesn't run again before the
entries are free. Transactions that need the same entries of other shards borrow them together (`groups`).

In the lane's serial order, a transaction comes after everything that any of its participants has committed before.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Final

from msgspec.structs import replace

from quarkparsec.broker.lock_table import Verdict
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.legs import Call
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.runners.outcome import Done, Failed, Outcome
from quarkparsec.runners.trial import OutOfTime, Trial
from quarkparsec.shard.lanes.access_prediction import AccessPredictor
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.groups import Borrower, Groups, Loan, LoanGroup
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.legs import include_call, run_call
from quarkparsec.shard.lanes.participant import Participant
from quarkparsec.types import RECIPIENT_BYTES, Gas, LockType, Recipient, ShardId
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need, is_slot
from quarkparsec.wire.lanes import Outgoing


class Decider:
    """Executes the transactions whose destination is this shard."""

    def __init__(
        self,
        draft: BlockDraft,
        participant: Participant,
        lane_router: LaneRouter,
        time: BlockTime,
        predictor: AccessPredictor,
    ) -> None:
        self._draft: Final = draft
        self._participant: Final = participant
        self._locks: Final = participant.locks
        self._lane_router: Final = lane_router
        self._time: Final = time
        self._predictor: Final = predictor
        self._answers: Final[dict[int, tuple[int, lanes.LaneItem]]] = {}
        """By ticket, the last answered attempt and its answer, in case the answer gets lost."""
        self._waiting: Final[dict[int, tuple[ShardId, lanes.Execute]]] = {}
        self._accessed: Final[dict[int, Mapping[bytes, LockType]]] = {}
        """By ticket, the entries that its last run accessed, if another ticket held one of them."""
        self._groups: Final = Groups()

    @property
    def has_joined(self) -> bool:
        """Whether a transaction waits here for others that borrow the same entries."""
        return self._groups.has_waiting

    def hear(self, source: ShardId, item: lanes.Execute) -> list[Outgoing]:
        """Execute a transaction, or repeat the answer."""
        attempt, answer = self._answers.get(item.ticket, (0, None))
        if answer is not None and item.attempt == attempt:
            return self._repeat(source, item, answer)
        held = self._waiting.get(item.ticket)
        if item.attempt < attempt or (held is not None and item.attempt <= held[1].attempt):
            return []
        self._waiting.pop(item.ticket, None)
        return self._decide(source, item) + self._form_groups()

    def look_again(self) -> list[Outgoing]:
        """Decide the transactions that needn't wait any more, the oldest first.

        Any command to the locks can be the reason: a newer attempt gives up what the older one had prepared.
        """
        outgoing: list[Outgoing] = []
        for ticket in sorted(self._waiting):
            if self._locks.foresee(ticket, self._accessed[ticket]) is not Verdict.WAIT:
                outgoing += self._decide(*self._waiting.pop(ticket))
        return outgoing + self._form_groups()

    def dismiss(self) -> list[Outgoing]:
        """Leave the transactions to another epoch that wait for others, because the lane's time is up."""
        members = self._groups.leave_all()
        return [said for member in members for said in self._refuse(member.source, member.item)]

    def _repeat(
        self, source: ShardId, item: lanes.Execute, answer: lanes.LaneItem
    ) -> list[Outgoing]:
        """Repeat an answer. A transaction that has joined others, and asks again, has waited for too long."""
        if isinstance(answer, lanes.JoinedGroup) and self._groups.leave(item.ticket):
            answer = lanes.Retry(item.ticket, item.attempt, item.abandoned_gas)
            return self._respond(source, item, answer) + self._form_groups()
        return [(source, answer)]

    def _decide(self, source: ShardId, item: lanes.Execute) -> list[Outgoing]:
        """Execute a transaction if there is time and no other ticket holds what its last run accessed."""
        transaction = decode_transaction(item.raw, item.sender)
        key = self._draft.true_key(transaction, item.frame_key)
        if key != item.frame_key:
            return self._respond(source, item, lanes.Reroute(item.ticket, item.attempt, key))
        if self._time.is_up_for(transaction):
            return self._refuse(source, item)
        lacking = self._lacking(item, transaction)
        if lacking:
            return self._borrow(source, item, lacking)
        verdict = self._locks.foresee(item.ticket, self._accessed.get(item.ticket, {}))
        if verdict is not Verdict.PROCEED:
            return self._hold_back(source, item, verdict)
        return self._execute(source, item, transaction)

    # --- loans

    def _borrow(
        self, source: ShardId, item: lanes.Execute, lacking: tuple[Need, ...]
    ) -> list[Outgoing]:
        """Let the transaction's agent lock what it lacks, or let it join others that borrow the same."""
        self._groups.disband(item.ticket)
        if any(need.recipient != item.sender for need in item.needs):
            return self._ask_for(source, item, lacking, 0)
        group = self._groups.enter(Borrower(source, item, item.needs + lacking))
        if group is None:
            return self._respond(source, item, lanes.JoinedGroup(item.ticket, item.attempt))
        return self._lead(group)

    def _form_groups(self) -> list[Outgoing]:
        said: list[Outgoing] = []
        while (group := self._groups.next()) is not None:
            said += self._lead(group)
        return said

    def _lead(self, group: LoanGroup) -> list[Outgoing]:
        """Let a group's leader borrow what all of them need."""
        source, item, needs = group.leader
        missing = lanes.MissingKeys(
            item.ticket, item.attempt, needs, item.abandoned_gas, group.for_others
        )
        self._answers[item.ticket] = item.attempt, missing
        return [(source, missing)]

    def _run_members(
        self, item: lanes.Execute, done: Done
    ) -> tuple[tuple[lanes.MemberWrites, ...], list[Outgoing]]:
        """Run the rest of the group that the transaction leads."""
        members = self._groups.end(item.ticket)
        if not members:
            return (), []
        loan = Loan(item, self._lane_router.shard_count)
        loan.take_back(done.returned)
        said = [each for member in members for each in self._run_member(loan, member)]
        return tuple(loan.writes), said

    def _run_member(self, loan: Loan, member: Borrower) -> list[Outgoing]:
        transaction = decode_transaction(member.item.raw, member.item.sender)
        if self._time.is_up_for(transaction):
            return self._refuse(member.source, member.item)
        return self._execute(member.source, loan.lend_to(member), transaction, loan)

    # --- runs

    def _execute(
        self,
        source: ShardId,
        item: lanes.Execute,
        transaction: Transaction,
        loan: Loan | None = None,
    ) -> list[Outgoing]:
        """Run a transaction. `loan`: that of its group, unless it leads."""
        call = self._call_leg(item)
        outcome = self._time.limit(transaction, partial(self._run, call, transaction, item))
        if isinstance(outcome, Failed):
            return self._refuse(source, item, outcome.reason if outcome.is_final else "")
        if isinstance(outcome, Done):
            return self._judge(source, item, call, transaction, outcome, loan)
        return self._ask_for(source, item, outcome.needs, outcome.gas_used)

    def _run(
        self,
        call: Call,
        transaction: Transaction,
        item: lanes.Execute,
        out_of_time: OutOfTime | None,
    ) -> Outcome:
        trial = Trial(Gas(item.abandoned_gas), out_of_time)
        return run_call(self._draft, call, transaction, item.frame_key, trial)

    def _judge(
        self,
        source: ShardId,
        item: lanes.Execute,
        call: Call,
        transaction: Transaction,
        done: Done,
        loan: Loan | None,
    ) -> list[Outgoing]:
        """Commit the run, unless another ticket holds something that it accessed, or it lacks a lock elsewhere."""
        lacking = _unlocked(item, done.returned)
        credited = tuple([credit.need for credit in done.row_credits])
        if not self._lane_router.can_reach(credited):
            lacking = credited
        if lacking:
            self._draft.journal.rollback(0)
            return self._ask_for(source, item, lacking, done.gas_used)
        accessed = self._accessed_by(transaction)
        verdict, replies = self._locks.judge(item.ticket, accessed)
        if verdict is Verdict.PROCEED:
            self._locks.position = call.position
            include_call(self._draft, call, transaction, done)
            self._learn(item, transaction, accessed)
            said = self._participant.answers(replies)
            return self._settle(source, item, call.position, done, loan) + said
        self._draft.journal.rollback(0)
        self._accessed[item.ticket] = accessed
        return self._hold_back(source, item, verdict if loan is None else Verdict.RETRY)

    def _settle(
        self,
        source: ShardId,
        item: lanes.Execute,
        position: int,
        done: Done,
        loan: Loan | None,
    ) -> list[Outgoing]:
        """Say what the transaction has changed in other shards. The leader of a group does that for all."""
        if loan is not None:
            loan.settle(position, item.ticket, done.returned)
            executed = lanes.TicketExecuted(item.ticket, item.attempt, position, ())
            return self._respond(source, item, executed)
        by_members, said = self._run_members(item, done)
        executed = lanes.TicketExecuted(
            item.ticket, item.attempt, position, done.returned, by_members
        )
        return self._respond(source, item, executed) + said

    def _lacking(self, item: lanes.Execute, transaction: Transaction) -> tuple[Need, ...]:
        """What the transaction will probably need, and the ticket hasn't locked.

        The agent locks an account where it was told last. So a guess must not replace the place that a run has found.
        """
        held = {need.key for need in item.needs}
        places = {need.recipient: need.shard_key for need in (*item.expected, *item.needs)}
        expected = {
            need.key: replace(need, shard_key=places.get(need.recipient, need.shard_key))
            for need in (*self._predictor.of(transaction), *item.expected)
        }
        elsewhere = self._lane_router.elsewhere(expected.values())
        return tuple([need for need in elsewhere if need.key not in held])

    def _learn(
        self, item: lanes.Execute, transaction: Transaction, accessed: Mapping[bytes, LockType]
    ) -> None:
        """Remember what the transaction has really used of the entries that it borrowed.

        Its sender is known anyway, and no later transaction needs the address of a contract that it has created.
        """
        journal = self._draft.journal
        borrowed = {need.recipient for need in item.needs} & journal.entries.keys()
        own = {transaction.sender} | {at for at in borrowed if journal.entries[at].created}
        used = [
            replace(need, lock_type=accessed[need.key])
            for need in item.needs
            if need.key in accessed and need.recipient not in own
        ]
        used = [need for need in used if not self._has_come_to_stay(need)]
        self._predictor.learn(transaction, used, journal.hashed or {})

    def _has_come_to_stay(self, need: Need) -> bool:
        """Whether the transaction only needed portable code, which this shard has from now on."""
        if need.lock_type is LockType.WRITE or is_slot(need.key):
            return False
        journal = self._draft.journal
        contract = journal.contract(need.recipient)
        return contract is not None and journal.is_portable(contract)

    def _hold_back(self, source: ShardId, item: lanes.Execute, verdict: Verdict) -> list[Outgoing]:
        """Another ticket holds an entry: let this one wait here, or ask its agent to retry."""
        if verdict is Verdict.RETRY:
            retry = lanes.Retry(item.ticket, item.attempt, item.abandoned_gas)
            return self._respond(source, item, retry)
        self._waiting[item.ticket] = source, item
        return []

    def _ask_for(
        self, source: ShardId, item: lanes.Execute, needs: tuple[Need, ...], gas_used: int
    ) -> list[Outgoing]:
        """Answer that the transaction needs more of other shards than it has locked."""
        if not self._lane_router.can_reach(needs):
            return self._refuse(source, item, is_stuck=True)
        abandoned_gas = item.abandoned_gas + gas_used
        missing = lanes.MissingKeys(item.ticket, item.attempt, needs, abandoned_gas)
        return self._respond(source, item, missing)

    def _call_leg(self, item: lanes.Execute) -> Call:
        """The transaction's leg, if it is committed now."""
        position = max(self._locks.position, item.position) + 1
        return Call(position, item.ticket, item.borrowed)

    def _accessed_by(self, transaction: Transaction) -> Mapping[bytes, LockType]:
        """Everything that the run has read or written, even in frames that failed."""
        context, journal = self._draft.context, self._draft.journal
        # Precompiled contracts are always warm, too. Nobody has read the balance of one that isn't loaded.
        loaded = [each for each in PRECOMPILES[context.fork] if each in journal.entries]
        return journal.touches((context.coinbase, *sorted(loaded), *transaction.warm_from_start))

    def _refuse(
        self, source: ShardId, item: lanes.Execute, reason: str = "", *, is_stuck: bool = False
    ) -> list[Outgoing]:
        """Answer that this block can't include the transaction. With a reason, no block can."""
        refused = lanes.TicketRefused(
            item.ticket, item.attempt, reason, item.abandoned_gas, is_stuck
        )
        return self._respond(source, item, refused)

    def _respond(
        self, source: ShardId, item: lanes.Execute, answer: lanes.LaneItem
    ) -> list[Outgoing]:
        self._groups.disband(item.ticket)
        self._answers[item.ticket] = item.attempt, answer
        return [(source, answer)]


def _unlocked(item: lanes.Execute, returned: Iterable[EntryCopy]) -> tuple[Need, ...]:
    """What the transaction has changed in other shards without a lock for writing."""
    locked = {need.key for need in item.needs if need.lock_type is LockType.WRITE}
    places = {need.recipient: need.shard_key for need in item.needs}
    lent = {copy.recipient: copy for copy in item.borrowed}
    written: list[bytes] = []
    for copy in returned:
        if copy.account != lent[copy.recipient].account:
            written.append(copy.recipient)
        written += [copy.recipient + slot for slot, _ in copy.slots]
    return tuple(
        [
            Need(key, places[Recipient(key[:RECIPIENT_BYTES])], LockType.WRITE)
            for key in written
            if key not in locked
        ]
    )
