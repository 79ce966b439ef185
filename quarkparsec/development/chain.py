"""The development chain: admits transactions, carries out the user's commands, and mines blocks on demand.

*Time.* The chain has its own clock, at an offset from the wall clock. Timestamps rise by at least a second, as on
Ethereum, because tests rely on that. Only while blocks are mined at a shorter interval can they share a second, as in
anvil. If the user sets the time of a block, the clock continues from there. The empty blocks of a split or a change
of rules don't advance the time.

`clock_ms` is always the wall clock. If a method raises Rejected, nothing has changed.
"""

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
"""The most empty blocks that are mined one by one. More are stored as a gap (`root.gaps`)."""


class Listener(Protocol):
    """Receives the events of a development chain."""

    def committed(self, sealed: Sealed) -> None:
        """Handle the new head `sealed`."""

    def on_rollback(self, head: RootBlock, removed: list[RemovedLogs]) -> None:
        """Handle a rollback to `head`. `removed` has the logs of the dropped blocks, if they must be announced."""


class DevChain:
    """A development chain: its blocks, txpools, snapshots and clock."""

    def __init__(
        self, genesis: Genesis, disks: Disks, listener: Listener, limits: Limits = DEFAULT_LIMITS
    ) -> None:
        """Open the chain on `disks`, or initialize it. Raises Corrupt."""
        self.genesis: Final = genesis
        self.limits: Final = limits
        self.databases: Final = DevDatabases(genesis, disks)
        self._listener: Final = listener
        self._record = read_record(self.databases.root)
        self._pending: Sealed | None = None
        """The cached pending block; None after anything has changed that could affect it."""
        self._must_succeed: Hash32 | None = None
        """The hash of a transaction that is dropped instead of mined if it fails. It applies to the next `admit`."""
        self._reset_to_head(())

    def _reset_to_head(self, waiting: Iterable[Submission]) -> None:
        """Reload the amendments of the stored head, and create new txpools with the transactions `waiting`."""
        self._pending = None
        self._amendments: list[Amendment] = []
        self.amended_rows: list[WriteBatch] = [{} for _ in self.databases.states]
        """By shard, the rows with which the amendments after the head overlay its database."""
        self._minted = 0
        """The wei by which those amendments change the supply."""
        self._apply_amendments(read_amendments(self.databases.root, self.head.number))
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
        """Admit a transaction, and return its hash. With automine, mine until none is executable. Raises Rejected."""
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
                clock_ms, plan, allow_empty=self._waits_for_base_fee(plan), must_succeed=required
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
        """Put `candidates` from earlier txpools back, skipping those that are no longer valid. Nothing is mined."""
        for candidate in candidates:
            with contextlib.suppress(Rejected):  # a limit may have been lowered since
                self._add(candidate)

    def drop(self, transaction_hash: Hash32) -> None:
        self._pending = None
        self.pools.drop(transaction_hash, "dropped by the chain's owner")

    def clear_pools(self, sender: Recipient | None) -> int:
        """Drop the pooled transactions of `sender`, or all if that is None. Return how many were dropped."""
        self._pending = None
        return sum(pool.clear(sender) for pool in self.pools.of_shard)

    def pending(self, clock_ms: int, *, is_fresh: bool = True) -> Sealed:
        """Return the block that would be mined now. Unless `is_fresh`, a cached block with an older time will do."""
        plan = self._plan(clock_ms)
        if self._pending is None or (
            is_fresh and self._pending.root.header.timestamp != plan.timestamp
        ):
            self._pending = self._fill_block(self.head, plan)[0].seal()
        return self._pending

    def _check(self, candidate: Candidate) -> None:
        """Raise Rejected unless the rules admit `candidate`, and its target is under the key that it names."""
        transaction, shard_id = candidate.transaction, self.pools.shard_of(candidate)
        rules = self.pools.of_shard[shard_id].rules
        # This comes first, because a wrong chain id is the clearer error.
        check_admissible(transaction, rules)
        if transaction.to_key is not None:
            check_target(self._working(shard_id), transaction, rules.fork)

    def _add(self, candidate: Candidate) -> None:
        """Validate `candidate`, and add it to its sender's txpool. Raises Rejected."""
        transaction, shard_id = candidate.transaction, self.pools.shard_of(candidate)
        if transaction.to_key is not None:
            self._check(candidate)
        check_roles(transaction, self.pools.of_shard[shard_id].rules, self._source(shard_id))
        self._pending = None
        sender, base_fee = self._account(shard_id, transaction.sender), self._plan(0).base_fee
        self.pools.add(candidate, sender, Epoch(self.head.number + 1), base_fee)

    def _waits_for_base_fee(self, plan: EpochPlan) -> bool:
        """Return whether a pending transaction is only held back by the base fee of `plan`."""
        return self.pools.has_underpriced(plan.base_fee, from_amount(self.settings.gas_price_min))

    # --- orders

    def apply(self, clock_ms: int, order: Order) -> int:
        """Carry out the command `order`, and return its numeric result, or 0.

        Reorgs go to `reorg`. Raises Rejected.
        """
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
                snapshot = self._record.find(order.snapshot)
                return 0 if snapshot is None else self._revert_to(clock_ms, snapshot)
            case wire.Restart():
                self._revert_to(clock_ms, Snapshot(0, Epoch(0), clock_ms))
                self.mine_to_start_block(clock_ms)
                return 1
            case wire.ShiftTime() | wire.SetTime():
                return self._move_clock(clock_ms, order)
            case _:
                self._save_record(
                    replace(self._record, settings=changed(self.settings, self.head, order))
                )
                self.pools.change_rules(rules_of(self.genesis, self._rules))
        return 0

    def split(self, shard_count: int) -> Epoch:
        """Double the shards to `shard_count`, and collect the garbage. Return the split's block. Raises Rejected."""
        check_split(self.head, shard_count)
        waiting, self._pending = self.waiting(), None
        self._commit(self._system_block().seal(splits=True))
        number = self.head.number
        self._reset_to_head(waiting)
        self.finish_garbage_collection()
        return number

    def mine_to_start_block(self, clock_ms: int) -> None:
        """Mine empty blocks up to the genesis file's start block, unless the chain is past it."""
        if self.head.number < self.genesis.empty_until:
            self._load(clock_ms, wire.LoadState([], self.genesis.empty_until, clock_ms // 1_000))

    def finish_garbage_collection(self) -> None:
        """Mine empty blocks until the garbage collection after the last split is complete."""
        while not is_swept(self.head):
            self._commit(self._system_block().seal())

    def change_rules(self, wanted: RuleChange, *, is_dry_run: bool) -> Outlook:
        """Schedule the change `wanted` in a new block, unless `is_dry_run`, and return its forecast.

        Raises Rejected.
        """
        if wanted.producer or wanted.owner:
            raise Rejected(
                "a development chain can be rolled back, so it can't be followed, and has no producer"
            )
        if wanted.base_fee_doubling_s:
            raise Rejected(
                "a development chain can't have a doubling time for its base fee, which changes with each block"
            )
        if wanted.live_spreading:
            raise Rejected(
                "a development chain runs in one process, and spreads no existing contract"
            )
        rules = self._rules
        forecast = outlook_of(self.head, rules, wanted)
        if not is_dry_run:
            upcoming = with_change(
                rules, still_upcoming(self.head), wanted._replace(block=forecast.block)
            )
            self._commit(self._system_block().seal(upcoming=upcoming))
            if is_outdated(self.head.header.base_fee, self._rules):
                self._commit(self._system_block().seal())
        return forecast

    def commit_amendments(self) -> None:
        """Mine a block that includes the current amendments, if there are any."""
        if self._amendments:
            self._commit(self._system_block().seal())

    def _snapshot(self, clock_ms: int) -> int:
        """Store a snapshot of the chain, and return its number."""
        now = Snapshot(
            self._record.last_number + 1,
            self.head.number,
            clock_ms + self.settings.ahead_ms,
            self.settings.next_time,
            len(self._amendments),
            self.waiting(),
            self.settings.next_block,
        )
        self._save_record(self._record.with_snapshot(now))
        return now.number

    def _revert_to(self, clock_ms: int, snapshot: Snapshot) -> int:
        """Revert to the snapshot `snapshot`, and return 1, the result for success."""
        self._return_to(snapshot, self._record.back_at(snapshot, clock_ms), [])
        return 1

    def roll_back(self, epoch: Epoch, removed: list[RemovedLogs]) -> None:
        """Roll back to block `epoch`, keeping the amendments made after it, and empty the txpools.

        Raises Rejected.
        """
        count = len(read_amendments(self.databases.root, epoch))
        snapshot = Snapshot(0, epoch, 0, amendments=count)
        self._return_to(snapshot, self._record.up_to(epoch, count), removed)

    def _return_to(self, snapshot: Snapshot, record: Record, removed: list[RemovedLogs]) -> None:
        """Roll the databases back to `snapshot`, store `record` with that, and notify the listener."""
        self.databases.roll_back(snapshot.epoch, snapshot.amendments, record.batch())
        self._record = record
        self._reset_to_head(snapshot.waiting)
        self._listener.on_rollback(self.head, removed)

    def reset_settings_and_pools(self, settings: Settings, waiting: Iterable[Submission]) -> None:
        """Store `settings`, and replace the txpools' contents by `waiting`."""
        self._save_record(replace(self._record, settings=settings))
        self._reset_to_head(waiting)

    def _move_clock(self, clock_ms: int, order: wire.ShiftTime | wire.SetTime) -> int:
        """Shift or set the chain's clock. Return the total offset after a shift, or the jump of a set, in seconds."""
        if isinstance(order, wire.ShiftTime):
            return self._shift_time(clock_ms, order.seconds)
        before, last = self.settings.ahead_ms, self.head.header.timestamp
        if (time_s := order.time_ms // 1_000) < last:
            raise Rejected(f"Timestamp {time_s} is lower than previous block's timestamp {last}")
        self._save_record(self._record.at(order.time_ms, clock_ms))
        return max(0, self.settings.ahead_ms - before) // 1_000

    def _shift_time(self, clock_ms: int, seconds: int) -> int:
        """Advance the clock by `seconds`, and return its total offset in seconds.

        Fast mining can put the head's timestamp ahead of the clock. Then the jump starts there, so none of it is
        lost.
        """
        self._check_time_jump(clock_ms, seconds)
        lead_ms = 1_000 * self.head.header.timestamp - clock_ms
        ahead_ms = max(self.settings.ahead_ms, lead_ms) + 1_000 * seconds
        self._save_record(
            replace(self._record, settings=replace(self.settings, ahead_ms=ahead_ms))
        )
        return ahead_ms // 1_000

    def _check_time_jump(self, clock_ms: int, seconds: int) -> None:
        now_s = self.settings.next_time_ms(clock_ms, self.head.header.timestamp) // 1_000
        if seconds and now_s + seconds > CHOSEN_TIME_S_MAX:
            raise Rejected(f"the chain's time can't be moved beyond {CHOSEN_TIME_S_MAX}")

    def _save_record(self, record: Record) -> None:
        self.databases.root.write(record.batch(), sync=False)
        self._record = record

    def waiting(self) -> tuple[Submission, ...]:
        """Return the transactions in all txpools, in the order of their arrival."""
        candidates = (item.candidate for item in self.pools)
        return tuple(
            [
                Submission(
                    ShardId(0),
                    candidate.transaction.raw,
                    candidate.transaction.sender,
                    candidate.frame_key,
                    candidate.runs_code,
                )
                for candidate in candidates
            ]
        )

    # --- changes of accounts

    def _load(self, clock_ms: int, order: wire.LoadState) -> None:
        """Load the accounts of a state dump, and mine up to its block and time, unless the chain is past it."""
        count = order.number - self.head.number
        self._check_count(count)
        self._amend([self._localize_change(change) for change in order.changes])
        if count > 0:
            waiting = self.waiting()
            self.pools = Pools(self.pools.of_shard[0].rules, self.head.shard_count, self.limits)
            time_ms = max(1_000 * order.timestamp, 1_000 * (self.head.header.timestamp + 1))
            self._record = self._record.at(
                clock_ms + self.settings.ahead_ms, clock_ms, time_ms // 1_000
            )
            self._mine_many(clock_ms, count, 0)
            self._reset_to_head(waiting)

    def _localize_change(self, change: AccountChange) -> AccountChange:
        """Return `change`, from a dump, with the shard key that its account has on this chain.

        The history contract takes only the balance, because its words are this chain's own block hashes.
        """
        recipient = change.recipient
        key = self.databases.directory.locate(recipient).shard_key
        if recipient == HISTORY_ADDRESS and FEATURES[self._rules.fork].has_history_contract:
            return AccountChange(recipient, key, change.balance)
        held = self._account(self._shard_of(key), recipient)
        has_code = change.code or (held is not None and held.has_code)
        return replace(change, shard_key=key, code=change.code if has_code else None)

    def _amend(self, changes: Sequence[AccountChange]) -> None:
        """Validate and store `changes` as amendments, and update the txpools. Raises Rejected."""
        self._check_changes(changes)
        found = []
        for change in (stored for given in changes for stored in self._split_by_partition(given)):
            keys = [change.shard_key]
            if change.code is not None:  # forwarding pointers hold the contract's code, too
                shards = map(ShardId, range(self.head.shard_count))
                referring = [
                    other
                    for other in shards
                    if self._working(other).shard.contract(change.recipient)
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
        self._apply_amendments(found)
        for amendment in found:
            self.pools.update(
                self._shard_of(amendment.shard_key),
                amendment.copy.recipient,
                Account.decode(amendment.copy.account),
            )

    def _split_by_partition(self, change: AccountChange) -> list[AccountChange]:
        """Return `change`, with the words of a spread contract moved into changes of its storage partitions."""
        account = self._account(self._shard_of(change.shard_key), change.recipient)
        if account is None or account.spread is not Spread.STORAGE:
            return [change]
        partitions = by_part(change.recipient, dict(change.words)).items()
        return [
            replace(change, words=()),
            *(
                AccountChange(partition, home_key(partition), words=(*partition_words.items(),))
                for partition, partition_words in partitions
            ),
        ]

    def _apply_amendments(self, amendments: Iterable[Amendment]) -> None:
        """Add `amendments` to the in-memory overlay, and their balance changes to `_minted`."""
        for amendment in amendments:
            shard_id = self._shard_of(amendment.shard_key)
            self._minted += Account.decode(amendment.copy.account).balance - self._balance(
                shard_id, amendment.copy.recipient
            )
            self.amended_rows[shard_id] |= flat_rows(
                [amendment], self.databases.states[shard_id].place
            )
            self._amendments.append(amendment)

    def _check_changes(self, changes: Sequence[AccountChange]) -> None:
        """Raise Rejected if `changes` would overflow the supply, or edit the history contract."""
        given = [change for change in changes if change.balance is not None]
        replaced = sum(
            self._balance(self._shard_of(change.shard_key), change.recipient) for change in given
        )
        most = SUPPLY_MAX - (self.head.supply + self._minted - replaced)
        if sum(int.from_bytes(change.balance or b"", "big") for change in given) > most:
            raise Rejected(
                "the balance is too high: all balances together must stay below 2^256 wei, so that "
                f"no payment overflows. Choose at most {most:#x}, or lower a high balance first"
            )
        for change in changes:
            is_derived = change.code is not None or change.nonce is not None or change.words
            if (
                change.recipient == HISTORY_ADDRESS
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
        """Return the state of `shard_id` with the amendments applied."""
        rows = self.amended_rows[shard_id]
        if not rows:
            return self.databases.states[shard_id]
        return StateView(Overlay(self.databases.stores[shard_id], rows), None)

    def _working(self, shard_id: ShardId) -> WorkingState:
        """Return a working state of `shard_id`, as the next block would find it."""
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

    def _fill_block(self, parent: RootBlock, plan: EpochPlan) -> tuple[Sequencer, list[Invalid]]:
        """Execute the pooled transactions in a new block.

        Return its sequencer, and those that are invalid for good.
        """
        sequencer = self._sequencer(parent, plan)
        price_min = from_amount(self.settings.gas_price_min)
        return sequencer, self.pools.offer(sequencer.run, plan.base_fee, price_min)

    def _system_block(self) -> Sequencer:
        """Start a block with the head's timestamp.

        It doesn't consume the next block's chosen time, base fee or seed.
        """
        plan = plan_after(self.head, self.genesis.rules, 0, Settings())
        return self._sequencer(
            self.head, plan._replace(timestamp=self.head.header.timestamp, rules=self._rules)
        )

    def _mine(
        self,
        clock_ms: int,
        plan: EpochPlan,
        *,
        allow_empty: bool = True,
        is_time_chosen: bool = False,
        must_succeed: Hash32 | None = None,
    ) -> bool:
        """Mine a block from the txpools, and return whether it was committed.

        It isn't if it is empty and not `allow_empty`, or if the transaction `must_succeed` fails. With
        `is_time_chosen`, the clock continues from the block's timestamp.
        """
        sequencer, invalid = self._fill_block(self.head, plan)
        self.pools.refuse(invalid)
        if not (sequencer.count or allow_empty):
            return False
        sealed = sequencer.seal()
        if must_succeed is not None and must_succeed in sealed.failures:
            self.pools.drop(must_succeed, wire.WOULD_FAIL)
            return False
        self._commit_next(clock_ms, sealed, is_time_chosen=is_time_chosen)
        return True

    def mine_exactly(self, clock_ms: int, submissions: Iterable[Submission]) -> None:
        """Mine a block with exactly `submissions`, in that order. Raises Rejected."""
        sequencer = self._sequencer(self.head, self._plan(clock_ms))
        for candidate in candidates_of(submissions, self.genesis.chain_id):
            self._check(candidate)
            if (failed := sequencer.run(candidate)) is not None:
                shown = candidate.transaction.hash.hex()
                raise Rejected(f"transaction 0x{shown} can't be in its block: {failed.reason}")
        self._commit_next(clock_ms, sequencer.seal())

    def _commit_next(self, clock_ms: int, sealed: Sealed, *, is_time_chosen: bool = False) -> None:
        """Commit `sealed`, and clear the settings that the user had chosen for the next block."""
        record, time_ms = self._record, 1_000 * sealed.root.header.timestamp
        # Fast mining may have run ahead of the clock. Time must not stand still until the clock catches up.
        is_ahead = self.settings.shares_seconds and time_ms > clock_ms + self.settings.ahead_ms
        if is_time_chosen or is_ahead or self.settings.next_time is not None:
            record = record.at(time_ms, clock_ms)
        if self.settings.next_block != NextBlock():
            record = replace(record, settings=replace(record.settings, next_block=NextBlock()))
        self._commit(sealed, record)

    def _drain(self, clock_ms: int) -> None:
        """Mine blocks until no pooled transaction can be included."""
        while self._mine(clock_ms, self._plan(clock_ms), allow_empty=False):
            pass

    def _mine_many(self, clock_ms: int, count: int, interval_s: int) -> None:
        self._check_count(count)
        self._check_time_jump(clock_ms, (count - 1) * interval_s)
        last = self.head.number + count
        self._mine(clock_ms, self._plan(clock_ms))
        self.mine_up_to(clock_ms, last, interval_s)

    def mine_up_to(self, clock_ms: int, last: int, interval_s: int) -> None:
        """Mine blocks up to number `last`, with timestamps `interval_s` apart. Long empty runs become gaps."""
        while (head := self.head).number < last:
            changes = [change.block - 1 for change in head.upcoming]
            end = min((last, *changes))
            plan = self._plan(clock_ms)._replace(timestamp=head.header.timestamp + interval_s)
            if head.participants or end - head.number <= CHAINED_BLOCKS_MAX or self._may_run(plan):
                self._mine(clock_ms, plan, is_time_chosen=True)
            else:
                self._mine_gap(clock_ms, Gap(Epoch(head.number + 1), Epoch(end - 1), interval_s))

    def _may_run(self, plan: EpochPlan) -> bool:
        """Return whether a pooled transaction fits into the block of `plan`, or a later one with a lower base fee."""
        return self._waits_for_base_fee(plan) or bool(
            self.pools and self._fill_block(self.head, plan)[0].count
        )

    def _mine_gap(self, clock_ms: int, gap: Gap) -> None:
        """Store `gap`, and commit the empty block after it."""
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
        """Commit `sealed` with an optional new `record` and extra root `rows`. Update the txpools and listener."""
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
