"""A development chain: takes transactions and its user's orders, and makes blocks at once.

*Time.* The chain has a clock of its own, which differs from the one on the wall. Timestamps rise by at least a
second. Ethereum's do, and tests rely on it. Only while blocks come at a shorter interval do they share seconds, as
in anvil. If the user chooses the time of a block, the clock goes on from there.
A split or a change of rules makes blocks without transactions, which take no time.

Every method that takes `clock_ms` gets the clock on the wall. If one raises Rejected, nothing has changed.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from typing import Final, Protocol

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import is_outdated
from quarkparsec.chain.fork import FEATURES
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import ChainRules, RuleChange, with_change
from quarkparsec.development.amendments import (
    Amendment,
    amended,
    amendment_rows,
    flat_rows,
    read_amendments,
)
from quarkparsec.development.databases import DevDatabases, Disks
from quarkparsec.development.pools import Pools
from quarkparsec.development.record import Record, Snapshot, changed, read_record
from quarkparsec.development.sequencer import Sealed, Sequencer
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.next_block import next_rules, plan_after
from quarkparsec.limits import BLOCK_HASH_WINDOW, CHOSEN_TIME_S_MAX, MINED_BLOCKS_MAX, SUPPLY_MAX
from quarkparsec.operator_limits import DEFAULT_LIMITS, Limits
from quarkparsec.primitives.store import Overlay, WriteBatch
from quarkparsec.root.blocks import check_split, is_swept, still_upcoming
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.gaps import Gap
from quarkparsec.root.rule_changes import Outlook, outlook_of
from quarkparsec.root.store import gap_batch
from quarkparsec.runners.validity import check_target
from quarkparsec.shard.candidate import Candidate, Invalid, candidates_of
from quarkparsec.shard.txpool.rules import check_admissible, check_roles, rules_of
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.history_contract import HISTORY_ADDRESS, HistoryContract
from quarkparsec.state.readers.shard import StateSource
from quarkparsec.state.spreading import by_part
from quarkparsec.state.view import StateView
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Epoch, Hash32, Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire import development as wire
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.development import AccountChange, NextBlock, Order, Settings
from quarkparsec.wire.queries import Submission
from quarkparsec.wire.root_queries import RemovedLogs

CHAINED_BLOCKS_MAX: Final = BLOCK_HASH_WINDOW
"""More empty blocks than this are mined as a gap (`root.gaps`)."""


class Listener(Protocol):
    """Hears what happens to a chain."""

    def committed(self, sealed: Sealed) -> None:
        """There is a new head."""

    def went_back(self, head: RootBlock, removed: list[RemovedLogs]) -> None:
        """Everything after this block is gone."""


class DevChain:
    """A development chain: its blocks, pools, snapshots and time."""

    def __init__(
        self, genesis: Genesis, disks: Disks, listener: Listener, limits: Limits = DEFAULT_LIMITS
    ) -> None:
        """Open the chain on its disks, or begin it. Raises Corrupt."""
        self.genesis: Final = genesis
        self.limits: Final = limits
        self.databases: Final = DevDatabases(genesis, disks)
        self._listener: Final = listener
        self._record = read_record(self.databases.root)
        self._pending: Sealed | None = None
        self._must_succeed: Hash32 | None = None
        self._begin(())

    def _begin(self, waiting: Iterable[Submission]) -> None:
        """Go on from the stored head, with new pools."""
        self._pending = None
        self._amendments: list[Amendment] = []
        self.amended_rows: list[WriteBatch] = [{} for _ in self.databases.states]
        """What the amendments after the head put in place of each shard's rows."""
        self._minted = 0
        self._take_amendments(read_amendments(self.databases.root, self.head.number))
        self.pools = Pools(rules_of(self.genesis, self._rules), self.head.shard_count, self.limits)
        self.take_over(candidates_of(waiting, self.genesis.chain_id))

    @property
    def head(self) -> RootBlock:
        return self.databases.head

    @property
    def settings(self) -> Settings:
        return self._record.settings

    # --- transactions

    def admit(self, clock_ms: int, submission: Submission) -> Hash32:
        """Take a transaction. With automine, blocks are made until nothing waits that could run. Raises
        Rejected."""
        required, self._must_succeed = self._must_succeed, None
        (candidate,) = candidates_of([submission], self.genesis.chain_id)
        transaction = candidate.transaction
        if not self.settings.at_once:
            self._add(candidate)
            return transaction.hash
        plan = self._plan(clock_ms)
        self.pools.check_price(
            transaction, plan.base_fee, from_amount(self.settings.gas_price_min)
        )
        self._add(candidate)
        required = required if required == transaction.hash else None
        while (
            self._mine(
                clock_ms, plan, if_empty=self._waits_for_base_fee(plan), must_succeed=required
            )
            and self.pools
        ):
            plan = self._plan(clock_ms)
        if refusal := self.pools.of_shard[self.pools.shard_of(candidate)].refusals.find(
            transaction.hash
        ):
            raise Rejected(refusal.reason)
        return transaction.hash

    def take_over(self, candidates: Iterable[Candidate]) -> None:
        """Put transactions into the pools that waited before, as far as they are still valid. Nothing is mined."""
        for candidate in candidates:
            with contextlib.suppress(Rejected):  # a limit may have been lowered since
                self._add(candidate)

    def drop(self, transaction_hash: Hash32) -> None:
        self._pending = None
        self.pools.drop(transaction_hash, "dropped by the chain's owner")

    def clear_pools(self, sender: Recipient | None) -> int:
        self._pending = None
        return sum(pool.clear(sender) for pool in self.pools.of_shard)

    def pending(self, clock_ms: int, *, is_fresh: bool = True) -> Sealed:
        """The block that would be mined now. Unless it must be fresh, it may have the time of the last one."""
        plan = self._plan(clock_ms)
        if self._pending is None or (
            is_fresh and self._pending.root.header.timestamp != plan.timestamp
        ):
            self._pending = self._filled(self.head, plan)[0].seal()
        return self._pending

    def _check(self, candidate: Candidate) -> None:
        transaction, shard_id = candidate.transaction, self.pools.shard_of(candidate)
        rules = self.pools.of_shard[shard_id].rules
        check_admissible(transaction, rules)  # a wrong chain id is the better reason
        if transaction.to_key is not None:
            check_target(self._working(shard_id), transaction, rules.fork)

    def _add(self, candidate: Candidate) -> None:
        transaction, shard_id = candidate.transaction, self.pools.shard_of(candidate)
        if transaction.to_key is not None:
            self._check(candidate)
        check_roles(transaction, self.pools.of_shard[shard_id].rules, self._source(shard_id))
        self._pending = None
        self.pools.add(
            candidate, self._account(shard_id, transaction.sender), Epoch(self.head.number + 1)
        )

    def _waits_for_base_fee(self, plan: EpochPlan) -> bool:
        """Whether a transaction only waits for the base fee to fall."""
        return self.pools.wait_for_less_than(
            plan.base_fee, from_amount(self.settings.gas_price_min)
        )

    # --- orders

    def apply(self, clock_ms: int, order: Order) -> int:
        """Carry out any order but a reorg (`reorg`), and return its result. Raises Rejected."""
        self._pending = None
        match order:
            case wire.ChangeAccount():
                self._amend([order.change])
            case wire.LoadState():
                self._load(clock_ms, order)
            case wire.Mine():
                self._mine_many(clock_ms, order.count, order.interval_s)
            case wire.RequireSuccess():
                self._must_succeed = Hash32(order.hash)
            case wire.Drain():
                self._drain(clock_ms)
            case wire.TakeSnapshot():
                return self._snapshot(clock_ms)
            case wire.Rewind():
                then = self._record.find(order.snapshot)
                return 0 if then is None else self._go_back(clock_ms, then)
            case wire.Restart():
                self._go_back(clock_ms, Snapshot(0, Epoch(0), clock_ms))
                self.reach_start(clock_ms)
                return 1
            case wire.ShiftTime() | wire.SetTime():
                return self._move_clock(clock_ms, order)
            case _:
                self._store(
                    replace(self._record, settings=changed(self.settings, self.head, order))
                )
                self.pools.change_rules(rules_of(self.genesis, self._rules))
        return 0

    def split(self, shard_count: int) -> Epoch:
        """Double the shards, and sweep them. Returns the block that has split them. Raises Rejected."""
        check_split(self.head, shard_count)
        waiting, self._pending = self.waiting(), None
        self._commit(self._timeless().seal(splits=True))
        number = self.head.number
        self._begin(waiting)
        self.finish_sweep()
        return number

    def reach_start(self, clock_ms: int) -> None:
        """Go on to the start block of the genesis file, unless the chain is further."""
        if self.head.number < self.genesis.empty_until:
            self._load(clock_ms, wire.LoadState([], self.genesis.empty_until, clock_ms // 1_000))

    def finish_sweep(self) -> None:
        """Make blocks until nothing is left of the last split."""
        while not is_swept(self.head):
            self._commit(self._timeless().seal())

    def change_rules(self, wanted: RuleChange, *, is_dry_run: bool) -> Outlook:
        """Record a change of rules in a block. Raises Rejected."""
        if wanted.producer or wanted.owner:
            raise Rejected(
                "a development chain can go back, so it can't be followed, and has no producer"
            )
        if wanted.base_fee_doubling_s:
            raise Rejected(
                "the base fee of a development chain moves with its blocks, not with time"
            )
        if wanted.live_spreading:
            raise Rejected(
                "a development chain runs in one process, and spreads no existing contract"
            )
        rules = self._rules
        outlook = outlook_of(self.head, rules, wanted)
        if not is_dry_run:
            upcoming = with_change(
                rules, still_upcoming(self.head), wanted._replace(block=outlook.block)
            )
            self._commit(self._timeless().seal(upcoming=upcoming))
            if is_outdated(self.head.header.base_fee, self._rules):
                self._commit(self._timeless().seal())
        return outlook

    def commit_amendments(self) -> None:
        """Put the changes of accounts into a block."""
        if self._amendments:
            self._commit(self._timeless().seal())

    def _snapshot(self, clock_ms: int) -> int:
        now = Snapshot(
            self._record.last_number + 1,
            self.head.number,
            clock_ms + self.settings.ahead_ms,
            self.settings.next_time,
            len(self._amendments),
            self.waiting(),
            self.settings.next_block,
        )
        self._store(self._record.with_snapshot(now))
        return now.number

    def _go_back(self, clock_ms: int, then: Snapshot) -> int:
        self._return_to(then, self._record.back_at(then, clock_ms), [])
        return 1

    def roll_back(self, epoch: Epoch, removed: list[RemovedLogs]) -> None:
        """Go back to a block and all amendments after it, with empty pools. Raises Rejected."""
        count = len(read_amendments(self.databases.root, epoch))
        then = Snapshot(0, epoch, 0, amendments=count)
        self._return_to(then, self._record.up_to(epoch, count), removed)

    def _return_to(self, then: Snapshot, record: Record, removed: list[RemovedLogs]) -> None:
        self.databases.go_back(then.epoch, then.amendments, record.batch())
        self._record = record
        self._begin(then.waiting)
        self._listener.went_back(self.head, removed)

    def go_on(self, settings: Settings, waiting: Iterable[Submission]) -> None:
        """Adopt other settings, and other waiting transactions."""
        self._store(replace(self._record, settings=settings))
        self._begin(waiting)

    def _move_clock(self, clock_ms: int, order: wire.ShiftTime | wire.SetTime) -> int:
        if isinstance(order, wire.ShiftTime):
            return self._shift_time(clock_ms, order.seconds)
        before, last = self.settings.ahead_ms, self.head.header.timestamp
        if (time_s := order.time_ms // 1_000) < last:
            raise Rejected(f"Timestamp {time_s} is lower than previous block's timestamp {last}")
        self._store(self._record.at(order.time_ms, clock_ms))
        return max(0, self.settings.ahead_ms - before) // 1_000

    def _shift_time(self, clock_ms: int, seconds: int) -> int:
        """Quick blocks run ahead of the clock. Then the jump begins at the last one, so that none of it is lost."""
        self._check_leap(clock_ms, seconds)
        lead_ms = 1_000 * self.head.header.timestamp - clock_ms
        ahead_ms = max(self.settings.ahead_ms, lead_ms) + 1_000 * seconds
        self._store(replace(self._record, settings=replace(self.settings, ahead_ms=ahead_ms)))
        return ahead_ms // 1_000

    def _check_leap(self, clock_ms: int, seconds: int) -> None:
        now_s = self.settings.next_time_ms(clock_ms, self.head.header.timestamp) // 1_000
        if seconds and now_s + seconds > CHOSEN_TIME_S_MAX:
            raise Rejected(f"the chain's time can't be moved beyond {CHOSEN_TIME_S_MAX}")

    def _store(self, record: Record) -> None:
        self.databases.root.write(record.batch(), sync=False)
        self._record = record

    def waiting(self) -> tuple[Submission, ...]:
        """The transactions in the pools, in the order of their arrival."""
        candidates = (item.candidate for item in self.pools)
        return tuple(
            [
                Submission(
                    ShardId(0),
                    each.transaction.raw,
                    each.transaction.sender,
                    each.frame_key,
                    each.runs_code,
                )
                for each in candidates
            ]
        )

    # --- changes of accounts

    def _load(self, clock_ms: int, order: wire.LoadState) -> None:
        """The chain goes on to the dump's block and time, unless it is further."""
        count = order.number - self.head.number
        self._check_count(count)
        self._amend([self._placed(each) for each in order.changes])
        if count > 0:
            waiting = self.waiting()
            self.pools = Pools(self.pools.of_shard[0].rules, self.head.shard_count, self.limits)
            time_ms = max(1_000 * order.timestamp, 1_000 * (self.head.header.timestamp + 1))
            self._record = self._record.at(
                clock_ms + self.settings.ahead_ms, clock_ms, time_ms // 1_000
            )
            self._mine_many(clock_ms, count, 0)
            self._begin(waiting)

    def _placed(self, change: AccountChange) -> AccountChange:
        """An account of a dump, where it lives here. The history contract's words are this chain's own hashes."""
        recipient = change.recipient
        key = self.databases.directory.locate(recipient).shard_key
        if recipient == HISTORY_ADDRESS and FEATURES[self._rules.fork].has_history_contract:
            return AccountChange(recipient, key, change.balance)
        held = self._account(self._shard_of(key), recipient)
        has_code = change.code or (held is not None and held.has_code)
        return replace(change, shard_key=key, code=change.code if has_code else None)

    def _amend(self, changes: Sequence[AccountChange]) -> None:
        self._check_changes(changes)
        found = []
        for change in (one for each in changes for one in self._where_stored(each)):
            keys = [change.shard_key]
            if change.code is not None:  # shards that refer to the contract have its code, too
                shards = map(ShardId, range(self.head.shard_count))
                referring = [
                    each for each in shards if self._working(each).shard.contract(change.recipient)
                ]
                keys += [home_key(change.recipient), *map(ShardKey, referring)]
            by_shard = {shard_of(key, self.head.shard_count): key for key in reversed(keys)}
            found += [
                Amendment(key, amended(self._working(shard_id).shard, change))
                for shard_id, key in by_shard.items()
            ]
        self.databases.root.write(
            amendment_rows(self.head.number, len(self._amendments), found), sync=False
        )
        self._take_amendments(found)
        for each in found:
            self.pools.update(
                self._shard_of(each.shard_key),
                each.copy.recipient,
                Account.decode(each.copy.account),
            )

    def _where_stored(self, change: AccountChange) -> list[AccountChange]:
        """The words of a spread contract are changes of its parts."""
        account = self._account(self._shard_of(change.shard_key), change.recipient)
        if account is None or account.spread is not Spread.STORAGE:
            return [change]
        parts = by_part(change.recipient, dict(change.words)).items()
        return [
            replace(change, words=()),
            *(AccountChange(part, home_key(part), words=(*some.items(),)) for part, some in parts),
        ]

    def _take_amendments(self, amendments: Iterable[Amendment]) -> None:
        for each in amendments:
            shard_id = self._shard_of(each.shard_key)
            self._minted += Account.decode(each.copy.account).balance - self._balance(
                shard_id, each.copy.recipient
            )
            self.amended_rows[shard_id] |= flat_rows([each], self.databases.states[shard_id].place)
            self._amendments.append(each)

    def _check_changes(self, changes: Sequence[AccountChange]) -> None:
        given = [each for each in changes if each.balance is not None]
        replaced = sum(
            self._balance(self._shard_of(each.shard_key), each.recipient) for each in given
        )
        most = SUPPLY_MAX - (self.head.supply + self._minted - replaced)
        if sum(int.from_bytes(each.balance or b"", "big") for each in given) > most:
            raise Rejected(
                "the balance is too high: all balances together must stay below 2^256 wei, so that "
                f"no payment overflows. Choose at most {most:#x}, or lower a high balance first"
            )
        for each in changes:
            is_derived = each.code is not None or each.nonce is not None or each.words
            if (
                each.recipient == HISTORY_ADDRESS
                and FEATURES[self._rules.fork].has_history_contract
                and is_derived
            ):
                raise Rejected(
                    "only the balance of the history contract (EIP-2935) can be changed"
                )

    def _account(self, shard_id: ShardId, recipient: Recipient) -> Account | None:
        return self._source(shard_id).account(recipient)

    def _balance(self, shard_id: ShardId, recipient: Recipient) -> int:
        account = self._account(shard_id, recipient)
        return account.balance if account else 0

    def _source(self, shard_id: ShardId) -> StateSource:
        rows = self.amended_rows[shard_id]
        if not rows:
            return self.databases.states[shard_id]
        return StateView(Overlay(self.databases.stores[shard_id], rows), None)

    def _working(self, shard_id: ShardId) -> WorkingState:
        """The accounts as the next block finds them."""
        since, place = self._rules.history_since, self.databases.states[shard_id].place
        history = HistoryContract(since, self.head.number + 1, self.block_hash) if since else None
        return WorkingState(self._source(shard_id), place, history)

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self.head.shard_count)

    # --- blocks

    def block_hash(self, number: int) -> Hash32 | None:
        return self.databases.chain.hash_of(number) if 0 <= number <= self.head.number else None

    @property
    def _rules(self) -> ChainRules:
        """The rules of the next block."""
        return next_rules(self.head, self.genesis.rules, self.settings.next_block)

    def _plan(self, clock_ms: int) -> EpochPlan:
        return plan_after(self.head, self.genesis.rules, clock_ms, self.settings)._replace(
            rules=self._rules
        )

    def _sequencer(self, parent: RootBlock, plan: EpochPlan) -> Sequencer:
        sequencer = Sequencer(self.genesis, self.databases.states, parent, plan, self.block_hash)
        sequencer.amend(self._amendments)
        return sequencer

    def _filled(self, parent: RootBlock, plan: EpochPlan) -> tuple[Sequencer, list[Invalid]]:
        sequencer = self._sequencer(parent, plan)
        price_min = from_amount(self.settings.gas_price_min)
        return sequencer, self.pools.offer(sequencer.run, plan.base_fee, price_min)

    def _timeless(self) -> Sequencer:
        """A block that leaves the chosen time, base fee and seed to the next one."""
        plan = plan_after(self.head, self.genesis.rules, 0, Settings())
        return self._sequencer(
            self.head, plan._replace(timestamp=self.head.header.timestamp, rules=self._rules)
        )

    def _mine(
        self,
        clock_ms: int,
        plan: EpochPlan,
        *,
        if_empty: bool = True,
        is_chosen: bool = False,
        must_succeed: Hash32 | None = None,
    ) -> bool:
        """Make a block with what waits. Returns whether it was made. `is_chosen`: whether its time is."""
        sequencer, invalid = self._filled(self.head, plan)
        self.pools.refuse(invalid)
        if not (sequencer.count or if_empty):
            return False
        sealed = sequencer.seal()
        if must_succeed is not None and must_succeed in sealed.failures:
            self.pools.drop(must_succeed, wire.WOULD_FAIL)
            return False
        self._commit_next(clock_ms, sealed, is_chosen=is_chosen)
        return True

    def mine_exactly(self, clock_ms: int, submissions: Iterable[Submission]) -> None:
        """Make a block of these transactions, in this order. Raises Rejected."""
        sequencer = self._sequencer(self.head, self._plan(clock_ms))
        for candidate in candidates_of(submissions, self.genesis.chain_id):
            self._check(candidate)
            if (failed := sequencer.run(candidate)) is not None:
                shown = candidate.transaction.hash.hex()
                raise Rejected(f"transaction 0x{shown} can't be in its block: {failed.reason}")
        self._commit_next(clock_ms, sequencer.seal())

    def _commit_next(self, clock_ms: int, sealed: Sealed, *, is_chosen: bool = False) -> None:
        """Commit a block that uses up what was chosen for the next one."""
        record, time_ms = self._record, 1_000 * sealed.root.header.timestamp
        # Quick blocks may have run ahead of the clock. Time must not stand still until the clock is there.
        is_ahead = self.settings.shares_seconds and time_ms > clock_ms + self.settings.ahead_ms
        if is_chosen or is_ahead or self.settings.next_time is not None:
            record = record.at(time_ms, clock_ms)
        if self.settings.next_block != NextBlock():
            record = replace(record, settings=replace(record.settings, next_block=NextBlock()))
        self._commit(sealed, record)

    def _drain(self, clock_ms: int) -> None:
        while self._mine(clock_ms, self._plan(clock_ms), if_empty=False):
            pass

    def _mine_many(self, clock_ms: int, count: int, interval_s: int) -> None:
        self._check_count(count)
        self._check_leap(clock_ms, (count - 1) * interval_s)
        last = self.head.number + count
        self._mine(clock_ms, self._plan(clock_ms))
        self.mine_up_to(clock_ms, last, interval_s)

    def mine_up_to(self, clock_ms: int, last: int, interval_s: int) -> None:
        """Make blocks at an interval until block `last` is there."""
        while (head := self.head).number < last:
            changes = [change.block - 1 for change in head.upcoming]
            end = min((last, *changes))
            plan = self._plan(clock_ms)._replace(timestamp=head.header.timestamp + interval_s)
            if head.participants or end - head.number <= CHAINED_BLOCKS_MAX or self._may_run(plan):
                self._mine(clock_ms, plan, is_chosen=True)
            else:
                self._leap(clock_ms, Gap(Epoch(head.number + 1), Epoch(end - 1), interval_s))

    def _may_run(self, plan: EpochPlan) -> bool:
        """Whether a waiting transaction gets into this block or, with a lower base fee, into a later one."""
        return self._waits_for_base_fee(plan) or bool(
            self.pools and self._filled(self.head, plan)[0].count
        )

    def _leap(self, clock_ms: int, gap: Gap) -> None:
        """Add a gap, and the empty block after it."""
        parent = gap.block(self.head, gap.last)
        plan = plan_after(parent, self.genesis.rules, 0, Settings())
        plan = plan._replace(timestamp=parent.header.timestamp + gap.interval_s)
        self._commit(
            self._sequencer(parent, plan).seal(),
            self._record.at(1_000 * plan.timestamp, clock_ms),
            gap_batch(gap),
        )

    def _check_count(self, count: int) -> None:
        if self.head.number + count > MINED_BLOCKS_MAX:
            raise Rejected(f"a development chain has at most {MINED_BLOCKS_MAX} blocks")

    def _commit(
        self, sealed: Sealed, record: Record | None = None, rows: WriteBatch | None = None
    ) -> None:
        record, rules = record or self._record, self.head.next_rules
        self.databases.commit(
            sealed, (rows or {}) | ({} if record is self._record else record.batch())
        )
        self._record, self._pending = record, None
        if self._amendments:
            self._amendments, self._minted = [], 0
            self.amended_rows = [{} for _ in self.amended_rows]
        self.pools.follow(sealed.shards)
        if self.head.next_rules != rules:
            self.pools.change_rules(rules_of(self.genesis, self._rules))
        self._listener.committed(sealed)
