"""Dev miner: takes the orders of the dev API, and decides the options of the next block.

Settings and snapshots are stored at once. Orders that make or delete blocks wait in a queue. They begin when no epoch
is open and all shards are there, so nothing that a later block contains can be lost.

*Time.* The chain has a clock of its own, which differs from the one on the wall. Timestamps rise by at least a
second. Ethereum's do, and tests rely on it. If the owner chooses the time of a block, the clock goes on from there.

*Changes of accounts and of rules* make a block without transactions. Its time is that of the block before, so tests
that have chosen the next time don't notice.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple, Union

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import ChainRules
from quarkparsec.effects import Effects
from quarkparsec.errors import InvariantBroken, Rejected
from quarkparsec.limits import (
    CHOSEN_TIME_S_MAX,
    DEVELOPMENT_ORDERS_MAX,
    EMPTY_BLOCKS_AT_ONCE,
    EMPTY_BLOCKS_MIN,
    IMPERSONATED_MAX,
    MINED_BLOCKS_MAX,
    SUPPLY_MAX,
)
from quarkparsec.root.development import jumps
from quarkparsec.root.development.record import Record, Snapshot, read_record
from quarkparsec.root.states import Ordered
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.store import Batch, Reader
from quarkparsec.types import Epoch, ShardId, home_key, shard_of
from quarkparsec.wire.development import (
    AccountChange,
    ChangeAccount,
    Impersonate,
    Mine,
    Order,
    Restart,
    Rewind,
    SetMining,
    SetNextTime,
    Settings,
    ShiftTime,
    TakeSnapshot,
)

Changes = Mapping[ShardId, tuple[AccountChange, ...]]


class _Changing(NamedTuple):
    number: int
    change: AccountChange


class _Mining(NamedTuple):
    number: int
    left: int
    interval_s: int
    is_begun: bool = False


class _GoingBack(NamedTuple):
    number: int
    then: Snapshot


class _Returning(NamedTuple):
    """The chain has gone back, and the shards follow."""

    number: int


_Task = Union[_Changing, _Mining, _GoingBack, _Returning]


class BlockOptions(NamedTuple):
    """What the owner wants of a block."""

    orders: int = 0
    """How many of the waiting orders it carries out."""
    time_ms: int = 0
    changes: Changes | None = None
    """None for an ordinary block."""
    is_time_chosen: bool = False


class DevMiner:
    """The orders and the record of one chain."""

    def __init__(self, genesis: Genesis, reader: Reader, effects: Effects[Any]) -> None:
        self._genesis: Final = genesis
        self._reader: Final = reader
        self._effects: Final = effects
        self._record = read_record(reader)
        self._tasks: Final[deque[_Task]] = deque()
        self._writing: Final[dict[int, Ordered]] = {}
        """What to answer once a batch is written, by token."""
        self._planned = BlockOptions()

    @property
    def settings(self) -> Settings:
        """The present settings."""
        return self._record.settings

    # --- orders

    def take(self, clock_ms: int, head: RootBlock, number: int, order: Order) -> None:
        """Take an order. `Ordered` with the same number tells its result. Raises Rejected.

        `clock_ms` is the clock on the wall.
        """
        if len(self._tasks) >= DEVELOPMENT_ORDERS_MAX:
            raise Rejected("too many orders are waiting")
        match order:
            case ChangeAccount():
                self._check_supply(head, order.change)
                _check_is_stored(head.next_rules or self._genesis.rules, order.change)
                self._tasks.append(_Changing(number, order.change))
            case Mine():
                if order.count > MINED_BLOCKS_MAX:
                    raise Rejected(f"at most {MINED_BLOCKS_MAX} blocks can be mined at once")
                self._check_leap(clock_ms, head, (order.count - 1) * order.interval_s)
                self._tasks.append(_Mining(number, order.count, order.interval_s))
            case Restart():
                self._go_back(head, number, Snapshot(0, Epoch(0), clock_ms))
            case Rewind():
                then = self._record.find(order.snapshot)
                if then is None:
                    self._effects.announce(Ordered(number, 0))
                else:
                    self._go_back(head, number, then)
            case TakeSnapshot():
                self._store(number, self._snapshot(clock_ms, head), self._record.last_number + 1)
            case ShiftTime():
                self._check_leap(clock_ms, head, order.seconds)
                self._shift_time(clock_ms, head, number, order.seconds)
            case _:
                settings = _changed(self.settings, head, order)
                self._store(number, replace(self._record, settings=settings), 0)

    def _check_supply(self, head: RootBlock, change: AccountChange) -> None:
        """Raise Rejected if the supply might overflow. Only the shard knows the old balance, so it counts as 0."""
        supply: int = head.supply
        for task in self._tasks:
            if isinstance(task, _Changing):
                supply += _balance(task.change)
            elif isinstance(task, _GoingBack):
                supply = max(supply, jumps.supply_at(self._reader, task.then.epoch))
        if supply + _balance(change) > SUPPLY_MAX:
            raise Rejected(
                "the balance is too high: all balances together must stay below 2^256 wei, so that "
                f"no payment overflows. Choose at most {SUPPLY_MAX - supply:#x}, "
                "or set a high balance to 0 first"
            )

    def _check_leap(self, clock_ms: int, head: RootBlock, seconds: int) -> None:
        """Raise Rejected if the clock can't go so far ahead, after the blocks that are ordered already."""
        last_s, settings = head.header.timestamp, self.settings
        now_s = max(last_s, (clock_ms + settings.ahead_ms) // 1_000, settings.next_time or 0)
        mining = (task for task in self._tasks if isinstance(task, _Mining))
        ordered_s = sum(task.left * task.interval_s for task in mining)
        if seconds and now_s + ordered_s + seconds > CHOSEN_TIME_S_MAX:
            raise Rejected(f"the chain's time can't be moved beyond {CHOSEN_TIME_S_MAX}")

    def _shift_time(self, clock_ms: int, head: RootBlock, number: int, seconds: int) -> None:
        """Quick blocks run ahead of the clock. Then the jump begins at the last one, so that none of it is lost."""
        lead_ms = 1_000 * head.header.timestamp - clock_ms
        ahead_ms = max(self.settings.ahead_ms, lead_ms) + 1_000 * seconds
        settings = replace(self.settings, ahead_ms=ahead_ms)
        self._store(number, replace(self._record, settings=settings), ahead_ms // 1_000)

    def _snapshot(self, clock_ms: int, head: RootBlock) -> Record:
        return self._record.with_snapshot(head.number, clock_ms + self.settings.ahead_ms)

    def _go_back(self, head: RootBlock, number: int, then: Snapshot) -> None:
        jumps.check_way_back(self._reader, head, then.epoch)
        self._tasks.append(_GoingBack(number, then))

    def _store(self, number: int, record: Record, value: int) -> None:
        """Answer an order once the record is durable."""
        self._record = record
        self._writing[self._effects.persist(record.batch(), sync=True)] = Ordered(number, value)

    def written(self, token: int) -> None:
        """A batch is written. If it was an order's, that is done."""
        done = self._writing.pop(token, None)
        if done is not None:
            self._effects.announce(done)

    # --- the next block

    @property
    def awaits_block(self) -> bool:
        """Whether an order needs a block now."""
        return bool(self._tasks) and isinstance(self._tasks[0], _Changing | _Mining)

    def plan(self, clock_ms: int, head: RootBlock, *, is_empty: bool = False) -> BlockOptions:
        """What the next block is like. `clock_ms` is the clock on the wall. An empty one only records new rules."""
        last_ms, settings = 1_000 * head.header.timestamp, self.settings
        changing = self._changing
        mining = self._mining
        is_chosen = settings.next_time is not None
        if changing or is_empty:
            changes = self._by_shard(changing, head.shard_count)
            self._planned = BlockOptions(len(changing), last_ms, changes)
        elif mining is not None and mining.is_begun and not is_chosen:
            self._planned = BlockOptions(1, last_ms + 1_000 * mining.interval_s, None, True)
        else:
            time_ms = settings.next_time_ms(clock_ms, head.header.timestamp)
            self._planned = BlockOptions(int(mining is not None), time_ms, None, is_chosen)
        return self._planned

    def batch(self, clock_ms: int) -> Batch:
        """What to write together with the planned block: from a chosen time, the chain's clock goes on."""
        if not self._planned.is_time_chosen:
            return {}
        self._record = self._record.at(self._planned.time_ms, clock_ms)
        return self._record.batch()

    def committed(self) -> None:
        """The planned block is on the chain."""
        for _ in range(self._planned.orders):
            task = self._tasks.popleft()
            if isinstance(task, _Mining) and task.left > 1:
                self._tasks.appendleft(task._replace(left=task.left - 1, is_begun=True))
            else:
                self._effects.announce(Ordered(task.number, 0))
        self._planned = BlockOptions()

    # --- jumps

    def jump(self, clock_ms: int, head: RootBlock, term: int) -> Batch | None:
        """Continue with what needs no shard: the writes that give the chain another end, or None.

        All shards must be at `head`, and idle.
        """
        while self._tasks and self._is_over(self._tasks[0]):
            self._tasks.popleft()
        task = self._tasks[0] if self._tasks else None
        if isinstance(task, _GoingBack):
            self._tasks[0] = _Returning(task.number)
            self._record = self._record.back_at(task.then, clock_ms)
            batch = jumps.back(self._reader, self._genesis, head, task.then.epoch)
        elif isinstance(task, _Mining) and task.is_begun and task.left >= EMPTY_BLOCKS_MIN:
            count = min(task.left, EMPTY_BLOCKS_AT_ONCE)
            left = task._replace(left=task.left - count)
            self._tasks[0] = left if left.left else _Returning(task.number)
            last, batch = jumps.ahead(head, term, count, task.interval_s)
            self._record = self._record.at(1_000 * last.header.timestamp, clock_ms)
        else:
            return None
        return batch | self._record.batch()

    def _is_over(self, task: _Task) -> bool:
        """Whether all shards have followed a jump, or another order has gone back beyond the snapshot."""
        if isinstance(task, _Returning):
            self._effects.announce(Ordered(task.number, 1))
            return True
        if not isinstance(task, _GoingBack) or task.then.number == 0:
            return False
        if self._record.find(task.then.number) is not None:
            return False
        self._effects.announce(Ordered(task.number, 0))
        return True

    @property
    def _changing(self) -> list[AccountChange]:
        """The changes that come next. One block can have them all."""
        found = []
        for task in self._tasks:
            if not isinstance(task, _Changing):
                break
            found.append(task.change)
        return found

    def _by_shard(self, changes: Iterable[AccountChange], shard_count: int) -> Changes:
        """What each shard has to change.

        New code also goes to shards with references: the home of the address, and all for a well-known contract.
        """
        found: dict[ShardId, list[AccountChange]] = defaultdict(list)
        for change in changes:
            shards = {shard_of(change.shard_key, shard_count)}
            if change.code is not None:
                shards.add(shard_of(home_key(change.recipient), shard_count))
                if change.recipient in self._genesis.well_known:
                    shards.update(map(ShardId, range(shard_count)))
            for shard_id in shards:
                found[shard_id].append(change)
        return {shard_id: tuple(each) for shard_id, each in sorted(found.items())}

    @property
    def _mining(self) -> _Mining | None:
        task = self._tasks[0] if self._tasks else None
        return task if isinstance(task, _Mining) else None


def _check_is_stored(rules: ChainRules, change: AccountChange) -> None:
    """Raise Rejected if nobody would see the change, because shards derive what it names."""
    is_derived = change.code is not None or change.nonce is not None or change.words
    if change.recipient == HISTORY_ADDRESS and rules.fork != "cancun" and is_derived:
        raise Rejected("only the balance of the history contract (EIP-2935) can be changed")


def _balance(change: AccountChange) -> int:
    return int.from_bytes(change.balance or b"", "big")


def _changed(settings: Settings, head: RootBlock, order: Order) -> Settings:
    """The settings after an order. Raises Rejected."""
    match order:
        case SetNextTime():
            last = head.header.timestamp
            if order.timestamp <= last:
                raise Rejected(
                    f"Timestamp {order.timestamp} is lower than or equal to "
                    f"previous block's timestamp {last}"
                )
            return replace(settings, next_time=order.timestamp)
        case SetMining():
            at_once = settings.at_once if order.at_once is None else order.at_once
            interval = settings.interval_ms if order.interval_ms is None else order.interval_ms
            return replace(settings, at_once=at_once, interval_ms=interval)
        case Impersonate(recipient, is_allowed):
            if recipient is None:
                return replace(settings, impersonates_all=is_allowed)
            known, one = settings.impersonated, frozenset[bytes]((recipient,))
            if is_allowed and len(known) >= IMPERSONATED_MAX:
                raise Rejected(f"{IMPERSONATED_MAX} accounts are impersonated already")
            return replace(settings, impersonated=known | one if is_allowed else known - one)
    raise InvariantBroken(f"{type(order).__name__} changes no setting")
