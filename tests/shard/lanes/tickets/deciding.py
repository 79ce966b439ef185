"""One shard that decides about tickets. The test plays the other shards."""

from typing import Any

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.lane import TicketLane
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.state.account import Account
from quarkparsec.types import Nonce, Recipient, ShardId, Wei, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.epoch import Tickets
from quarkparsec.wire.lanes import NotExecuted, Obstacle, Outgoing
from tests.broker.lock_keys import write
from tests.runners.scene import Scene, recipient
from tests.shard.four_shards import (
    ETHER,
    PEOPLE,
    SHARD_COUNT,
    contract_at,
    home_of,
    no_slots,
    sign,
)
from tests.shard.programs import COUNTER, creating, paying, storing, watching

GUEST = PEOPLE[1][0]
"""A user whose home is shard 1."""
FROM, OTHER_SHARD = ShardId(1), ShardId(2)
HERE = ShardId(0)
COUNTING, PAYING, WATCHING, CREATING = (contract_at(0, number) for number in range(1, 5))
LOCAL = recipient(7)
"""An account with its home here. PAYING pays it, and WATCHING reads its balance."""
AWAY = recipient(8, home=3)
GENEROUS = contract_at(0, 5)

ALL_SHARDS = frozenset(map(ShardId, range(SHARD_COUNT)))
TICKET, OLDER, YOUNGER = 10, 9, 11
"""The tickets of this shard's first batch, and of other shards."""
DEADLINE_MS = 200


def user(who: Recipient, balance: int) -> EntryCopy:
    """A copy of a user's account."""
    account = Account(Nonce(0), Wei(balance), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(who))
    return EntryCopy(who, account.encode())


def submitted(to: Recipient, **fields: Any) -> lanes.Submitted:
    """A transaction of the guest."""
    needs = write(GUEST.recipient) + fields.pop("needs", ())
    misses = fields.pop("misses", 0)
    signed = sign(GUEST, fields.pop("nonce", 0), to, **fields)
    return lanes.Submitted(
        signed.raw, signed.sender, signed.gas_limit, home_key(to), needs, misses=misses
    )


class Shard:
    """Shard 0 of 4 in lane 2. Whatever it borrows is a user with one ether and no nonce."""

    def __init__(self, present: frozenset[ShardId] = ALL_SHARDS, tickets: int = 100) -> None:
        self.scene = Scene(shard_count=SHARD_COUNT)
        self.scene.state.put(LOCAL, 100)
        for at, code in {
            COUNTING: COUNTER,
            PAYING: paying(LOCAL, 5),
            WATCHING: watching(LOCAL),
            CREATING: creating(storing(1), times=2),
            GENEROUS: paying(AWAY, 5),
        }.items():
            self.scene.contract(at, code, balance=1_000)
        self.draft = BlockDraft(self.scene.working, self.scene.block)
        self.work = Worklist(self.draft)
        self.time, self.caches = BlockTime(), LaneCaches()
        router, numbers = LaneRouter(HERE, SHARD_COUNT, present), Tickets(TICKET, 4, tickets)
        self.lane = TicketLane(
            self.work, router, numbers, DEADLINE_MS, self.time, self.caches, no_slots
        )
        self.now_ms = self.position = self.number = 0
        self.unanswered: tuple[type, ...] = ()
        """The commands to which the lenders don't answer."""
        self.said: list[Outgoing] = []

    def step(self, *items: tuple[ShardId, lanes.LaneItem]) -> list[tuple[NotExecuted, ...]]:
        """Go on until the lenders have nothing to answer. Returns the refusals of each answered submission."""
        said = self.lane.step(self.now_ms, items)
        for shard, item in said:
            if not isinstance(item, self.unanswered) and (answer := self._lend(item)):
                said += self.lane.step(self.now_ms, [(shard, answer)])
        self.said += said
        return [item.refusals for _, item in said if isinstance(item, lanes.SubmitResponse)]

    def _lend(self, item: lanes.LaneItem) -> lanes.LaneItem | None:
        match item:
            case lanes.TryLock(ticket, attempt, needs):
                lent = dict.fromkeys(need.recipient for need in needs)
                return lanes.Locked(ticket, attempt, tuple([user(who, ETHER) for who in lent]))
            case lanes.Prepare(ticket, attempt):
                return lanes.Prepared(ticket, attempt, self.position)
            case lanes.CommitTicket(ticket, attempt):
                return lanes.TicketCommitted(ticket, attempt)
            case lanes.Rollback(ticket, attempt):
                return lanes.RolledBack(ticket, attempt)
        return None

    def submit(self, *transactions: lanes.Submitted) -> list[tuple[NotExecuted, ...]]:
        self.number += 1
        return self.step((FROM, lanes.Submit(self.number, transactions)))

    def execute(self, to: Recipient, **fields: Any) -> list[tuple[NotExecuted, ...]]:
        return self.submit(submitted(to, **fields))

    def hold(self, ticket: int, key: Recipient, *, prepared: bool) -> None:
        """Another shard's ticket holds a key here."""
        self.step((OTHER_SHARD, lanes.TryLock(ticket, 1, write(key))))
        if prepared:
            self.step((OTHER_SHARD, lanes.Prepare(ticket, 1)))

    def commit(self, ticket: int, position: int = 3) -> list[tuple[NotExecuted, ...]]:
        return self.step((OTHER_SHARD, lanes.CommitTicket(ticket, 1, position, ())))

    def rollback(self, ticket: int) -> list[tuple[NotExecuted, ...]]:
        return self.step((OTHER_SHARD, lanes.Rollback(ticket, 1)))

    def sent(self, kind: type, to: int | None = None) -> list[Any]:
        return [
            item for shard, item in self.said if isinstance(item, kind) and to in (None, shard)
        ]

    def balance_back(self, who: Recipient = GUEST.recipient) -> int:
        """The balance of an account of another shard after the only commit."""
        (commit,) = self.sent(lanes.CommitTicket, home_of(who))
        returned = [copy for call in commit.by_calls for copy in call.returned]
        (copy,) = [copy for copy in returned if copy.recipient == who]
        return Account.decode(copy.account).balance

    @property
    def positions(self) -> list[int]:
        return [leg.position for leg in self.draft.ticket_legs]

    def is_untouched(self) -> bool:
        return self.draft.entries == [] and self.scene.working.changes() == {}


EXECUTED: list[tuple[NotExecuted, ...]] = [()]
"""One answer, without refusals."""


def refused(*obstacles: Obstacle) -> list[tuple[NotExecuted, ...]]:
    return [tuple([NotExecuted(index, each, 0) for index, each in enumerate(obstacles)])]
