"""Lane 3: transfers send money to other shards.

A *transfer* needs only its sender's account, so there are no locks. The senders are debited in nonce order, and each
destination gets one message with all its credits.

A destination refuses a credit if the recipient is a contract, there or under another key. Such a transfer is really a
call, and waits for another epoch. Then the shard makes a new plan with a higher version, and sends it to all
destinations of the old one. No refusal is ever forgotten, so the plans come to an end. When all destinations have
accepted the last version, the lane has ended here, and the plan is carried out.

A credit under an explicit key also goes to its recipient's home, as a question: only the home knows whether the
address is a contract (`runners.named_targets`). The home refuses in the same way, but never takes the money.

Debits and credits are only drafts until the root block of the epoch is durable. So both happen, or neither does.

A transfer within this shard is part of the plan if it comes after one that leaves the shard. So each sender's nonces
stay in order.

The lane also sends row credits: what transactions of lanes 1 and 2 have left to be added to rows (`chain.rows`),
and the words for the partitions of a contract that is being spread (`live_spreading`). Nobody refuses them. A shard
that must take part in the epoch although it gets nothing is sent an empty list.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.legs import Credit
from quarkparsec.errors import Rejected
from quarkparsec.limits import RESEND_MS
from quarkparsec.runners.named_targets import key_of_contract
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.transfer import debit, is_transfer
from quarkparsec.runners.validity import GasLimitReached, check
from quarkparsec.shard.candidate import Candidate, Invalid
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.types import Address, Hash32, Lane, Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.borrowing import RowCredit
from quarkparsec.wire.lanes import (
    Credits,
    CreditsResponse,
    LaneItem,
    Outgoing,
    RefusedCredit,
    SentCredit,
)


class _Planned(Struct, frozen=True, gc=False):
    """A transfer and its credit."""

    credit: Credit
    transfer: Candidate


class CreditKeys:
    """Resolves the shard keys of the recipients that one block credits. A shard has only one account
    for a recipient.
    """

    def __init__(self, shard: ShardReader) -> None:
        self._shard: Final = shard
        self._first: Final[dict[Recipient, ShardKey]] = {}
        """The shard key in the first credit to each recipient. A new account gets that key."""

    def of(self, recipient: Recipient, key: ShardKey) -> ShardKey:
        """Return the shard key of the account in this shard that would receive money sent to
        `recipient` under `key`.
        """
        return self._shard.key_of(Address(recipient, self._first.setdefault(recipient, key)))


class TransferLane:
    """The part of one shard in lane 3 of a round."""

    number: Final = Lane.TRANSFERS
    progress: Final = 0
    """Always 0: lane 3 takes only a few round trips, so the master needs no progress reports."""
    is_paused: Final = False

    def __init__(self, work: Worklist, lane_router: LaneRouter) -> None:
        self._work: Final = work
        self._draft: Final = work.draft
        self._lane_router: Final = lane_router
        self._version = 0
        """The number of the current plan; 0 before the first. It only grows, and answers to other versions are
        ignored."""
        self._plan: dict[ShardId, list[_Planned]] = {}
        """The credits for each destination, including this shard, and the questions for each home."""
        self._done: list[tuple[Candidate, Done]] = []
        """The planned transfers, in order."""
        self._gas_planned = 0
        self._invalid: list[Invalid] = []
        self._calls: Final[dict[Hash32, Candidate]] = {}
        """By hash, the transfers that turned out to be calls, because their recipient is a contract."""
        self._awaited: set[ShardId] = set()
        """The other shards in `_plan` that haven't accepted this version. The lane ends here when a plan leaves it
        empty."""
        self._keys: Final = CreditKeys(work.draft.state.shard)
        self._incoming: Final[dict[ShardId, int]] = {}
        """The latest version from each source."""
        self._sent_ms = 0
        self._has_ended = False
        self._row_credits: Final[dict[ShardId, list[RowCredit]]] = {}
        """The row credits of this block, by destination. They are complete when the lane begins."""

    # --- interface

    @property
    def has_ended(self) -> bool:
        """Whether all destinations have accepted their credits."""
        return self._has_ended

    @property
    def ordered(self) -> Sequence[tuple[Candidate, Done]]:
        """The transfers in order. A new plan makes a new list and doesn't change this one."""
        return self._done

    @property
    def wake_ms(self) -> int | None:
        """When the next step is due at the latest."""
        return self._sent_ms + RESEND_MS if self._awaited else None

    def step(self, now_ms: int, items: Iterable[tuple[ShardId, LaneItem]]) -> list[Outgoing]:
        """Take one step of lane 3: make the first plan, process other shards' `items`, and resend unanswered credits.
        Return the messages to send.
        """
        outgoing: list[Outgoing] = []
        if not self._version:
            self._sort_row_credits()
            outgoing += self._make_plan(now_ms)
        for source, item in items:
            outgoing += self._receive(now_ms, source, item)
        if self._awaited and now_ms - self._sent_ms >= RESEND_MS:
            outgoing += self._send_credits(now_ms)
        return outgoing

    # --- messages

    def _receive(self, now_ms: int, source: ShardId, item: Any) -> list[Outgoing]:
        if isinstance(item, Credits):
            return self._take_credits(source, item)
        is_current = isinstance(item, CreditsResponse) and item.version == self._version
        return self._take_answer(now_ms, source, item) if is_current else []

    def _take_credits(self, source: ShardId, item: Credits) -> list[Outgoing]:
        """Store the credits that `source` has sent, in place of its earlier version, and answer with those that this
        shard refuses. Ignore an outdated version.
        """
        if item.version < self._incoming.get(source, 0):
            return []
        self._incoming[source] = item.version
        owns = self._draft.state.shard.owns
        money = [Credit.from_wire(credit) for credit in item.credits if owns(credit.shard_key)]
        self._draft.credits[source] = (*money, *item.row_credits)
        refused = [
            RefusedCredit(index, key)
            for index, credit in enumerate(item.credits)
            if (key := self._refusal(credit.recipient, credit.shard_key)) is not None
        ]
        return [(source, CreditsResponse(item.version, tuple(refused)))]

    def _refusal(self, recipient: Recipient, key: ShardKey) -> ShardKey | None:
        """Return None if this shard accepts a credit to `recipient` under `key`.

        It refuses if the recipient runs code, or has another key here. Then return the shard key under which the
        transfer must run as a call.
        """
        state = self._draft.state
        if not state.shard.owns(key):
            return key_of_contract(state.shard, recipient)
        found = self._keys.of(recipient, key)
        # A transfer may have waited in the pool while a new fork made its recipient a precompiled contract.
        runs_code = recipient in PRECOMPILES[self._draft.context.fork] or state.runs_code(
            recipient
        )
        return found if runs_code or found != key else None

    def _take_answer(self, now_ms: int, source: ShardId, item: CreditsResponse) -> list[Outgoing]:
        """Handle the answer of `source` to the current plan. If it refuses credits, make a new plan without those
        transfers.
        """
        if item.refused and source in self._awaited:
            for refusal in item.refused:
                self._reclassify_as_call(
                    self._plan[source][refusal.index].transfer, refusal.shard_key
                )
            return self._make_plan(now_ms)
        self._awaited.discard(source)
        self._end_if_taken()
        return []

    def _reclassify_as_call(self, transfer: Candidate, key: ShardKey) -> None:
        self._calls[transfer.transaction.hash] = replace(transfer, frame_key=key, runs_code=True)

    # --- the plan

    def _sort_row_credits(self) -> None:
        """Group the block's row credits by destination. Each other shard that must take part in the epoch
        (`Worklist.witnesses`) gets at least an empty list.
        """
        lane_router = self._lane_router
        for key in sorted(self._work.witnesses):
            if lane_router.is_other(witness := lane_router.shard_of_key(key)):
                self._row_credits[witness] = []
        self._draft.end_calls()
        for credit in self._draft.sent_row_credits:
            destination = lane_router.shard_of_key(home_key(credit.recipient))
            self._row_credits.setdefault(destination, []).append(credit)

    def _make_plan(self, now_ms: int) -> list[Outgoing]:
        """Make the next version of the plan: undo the last one, debit all transfers that are valid, and return the
        credits to send.
        """
        # A destination keeps the credits of the last version until it gets a new one, even an empty one.
        earlier = self._plan.keys() | self._row_credits.keys()
        journal = self._draft.journal
        if self._version:
            journal.rollback(0)
        queues = self._work.deferred.values()
        named = [
            address
            for queue in queues
            for transfer in queue
            for address in transfer.transaction.named
        ]
        journal.begin_transaction(journal.frame_key, named)
        self._version += 1
        self._plan = {shard: [] for shard in earlier}
        self._done, self._gas_planned, self._invalid = [], 0, []
        for queue in queues:
            for candidate in queue:
                if not self._plan_transfer(candidate):
                    break
        self._awaited = set(self._plan) - {self._lane_router.shard_id}
        self._end_if_taken()
        return self._send_credits(now_ms)

    def _plan_transfer(self, candidate: Candidate) -> bool:
        """Validate and debit the transfer `candidate`, and add its credit to the plan. Return False if it is left
        out, and with it the sender's later transfers.
        """
        transaction, frame_key = candidate.transaction, candidate.frame_key
        recipient = transaction.to
        home = None if transaction.to_key is None else self._lane_router.home_to_ask(candidate)
        if recipient is None or not self._admit(candidate, recipient, home):
            return False
        gas_left = self._draft.gas_left - self._gas_planned
        try:
            terms = check(self._draft.state, transaction, self._draft.context, gas_left)
        except GasLimitReached:
            return False
        except Rejected as refusal:
            self._invalid.append(Invalid(transaction.hash, str(refusal)))
            return False
        done = debit(self._draft.journal, transaction, terms)
        self._gas_planned += done.gas_used
        self._done.append((candidate, done))
        planned = _Planned(Credit(recipient, frame_key, Wei(transaction.value)), candidate)
        self._plan.setdefault(self._lane_router.destination_of(candidate), []).append(planned)
        if home is not None and home != self._lane_router.shard_id:
            self._plan.setdefault(home, []).append(planned)
        return True

    def _admit(self, candidate: Candidate, recipient: Recipient, home: ShardId | None) -> bool:
        """Return whether `candidate` may enter the plan as a plain transfer to `recipient`, as far as this shard can
        tell.

        `home` is the shard that must confirm that the recipient is no contract, if any. If this shard is asked and
        refuses, the transaction is reclassified as a call.
        """
        transaction, lane_router = candidate.transaction, self._lane_router
        if transaction.hash in self._calls or not lane_router.is_transfer(candidate):
            return False
        here, destination = lane_router.shard_id, lane_router.destination_of(candidate)
        if home is not None:
            is_asked = here in (home, destination)
            if is_asked and (key := self._refusal(recipient, candidate.frame_key)) is not None:
                self._reclassify_as_call(candidate, key)
                return False
            return home in lane_router.present
        if destination != here:
            return True
        try:
            return is_transfer(self._draft.journal, transaction, recipient, self._draft.context)
        except KeysNeeded:  # only another shard could tell whether it is a call
            return False

    def _send_credits(self, now_ms: int) -> list[Outgoing]:
        self._sent_ms = now_ms
        return [(shard, self._credits_for(shard)) for shard in sorted(self._awaited)]

    def _credits_for(self, shard: ShardId) -> Credits:
        money = tuple(map(_to_wire, self._plan[shard]))
        return Credits(self._version, money, tuple(self._row_credits.get(shard, ())))

    def _end_if_taken(self) -> None:
        """End the lane if all destinations have accepted the plan: include its transfers in the draft, and keep this
        shard's own credits for lane 4.
        """
        if self._awaited or self._has_ended:
            return
        self._has_ended = True
        draft, here = self._draft, self._lane_router.shard_id
        draft.journal.end_transaction()
        for candidate, done in self._done:
            draft.include(candidate.transaction, candidate.frame_key, done)
        draft.transfer_count = len(self._done)
        self._work.invalid += self._invalid
        for call in self._calls.values():
            self._work.learn(call)
        money = [planned.credit for planned in self._plan.get(here, ())]
        if own := (*money, *self._row_credits.get(here, ())):
            draft.credits[here] = own


def _to_wire(planned: _Planned) -> SentCredit:
    credit = planned.credit
    return SentCredit(credit.recipient, credit.shard_key, to_amount(credit.amount))
