"""The sending side of the sums protocol: counts a shard's pending calls, distributes them among the *legs* (the
shards that execute them), and applies their outcomes.

The calls stay among the worklist's deferred transactions. So those that no leg has executed can take tickets.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from statistics import median_low
from typing import Final
from zlib import crc32

from quarkparsec.broker.broker import TicketEnding
from quarkparsec.chain.creation import requested_key
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.shard.candidate import (
    HEAVY_GAS_MIN,
    MISSES_MAX,
    REPEATED_MISSES,
    Candidate,
    kind_of,
)
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import function_of, layout_of
from quarkparsec.shard.lanes.sums.leg import Call
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.state.account import Spread
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardId, ShardKey
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.load import NO_GROUP, SEVERAL_GROUPS, UNKNOWN_GROUP, Census, LegPlan
from quarkparsec.wire.sums import Fate

PLANNED_SHARE: Final = 0.96
"""The share of a block's gas that is planned for a leg. A call that doesn't fit after all invalidates the leg's
promised sums."""

GROUPS_PER_SHARD: Final = 256
"""Conflict keys are hashed into so many groups, so that the master's work doesn't grow with the calls."""


class Source:
    """The calls that one shard offers in a round."""

    def __init__(
        self,
        work: Worklist,
        lane_router: LaneRouter,
        time: BlockTime,
        caches: LaneCaches,
        calls_min: int,
    ) -> None:
        """`calls_min`: the number of calls from which on the master plans legs of sums; 0 for never."""
        self._calls_min: Final = calls_min
        self._work: Final = work
        self._lane_router: Final = lane_router
        self._time: Final = time
        self._caches: Final = caches
        self.offered: list[Candidate] = []
        self._calls: list[Call] = []
        self.census: Census | None = None

    def hold_back(self, pooled: Sequence[Pooled]) -> Sequence[Pooled]:
        """Return the transactions of `pooled` that lane 1 is to run.

        If at least `calls_min` of them can run by sums, defer all those to lane 2. Running them in lane 1 would keep
        the other shards waiting.
        """
        offered = self._summable([item.candidate for item in pooled]) if self._calls_min else []
        if not offered or len(offered) < self._calls_min:
            return pooled
        self.offered, held = offered, {call.transaction.hash for call in offered}
        for candidate in offered:
            self._work.defer(candidate)
        self._work.probation.tried.update(held)
        return [item for item in pooled if item.hash not in held]

    def take_census(self) -> None:
        """After lane 1, set `census`, from which the master plans the legs: the gas of this shard's calls by tip and
        group, the gas that its other transactions need, and its own capacity.
        """
        work, router = self._work, self._lane_router
        if not (self._calls_min and (work.deferred or work.draft.entries)):
            return
        self.offered = self.offered or self._summable([*chain(*work.deferred.values())])
        homes, demands = self._form_groups(), Counter[tuple[int, int]]()
        for call in self._calls:
            demands[call.tip_class, max(NO_GROUP, call.group)] += call.gas
        counts = Counter([call.transaction.sender for call in self._calls])
        reserved, ticket_senders = Counter[ShardId](), set()
        for sender, queue in work.deferred.items():
            for candidate in queue[counts.get(sender, 0) :]:
                if router.is_transfer(candidate):
                    reserved[router.shard_id] += candidate.transaction.gas_limit
                else:
                    reserved[router.destination_of(candidate)] += candidate.transaction.gas_limit
                    ticket_senders.add(sender)
        # The last call must find room for its gas limit, whatever it uses.
        unused = median_low([call.transaction.gas_limit - call.gas for call in self._calls] or [0])
        room = max(0, int(PLANNED_SHARE * work.draft.gas_left) - unused)
        self.census = Census(
            min(room, self._caches.leg_gas or room),
            len(self._calls),
            tuple([(*kind, gas) for kind, gas in demands.items()]),
            homes,
            dict(reserved),
            len(counts),
            len(ticket_senders),
        )

    def deal(self, plan: LegPlan) -> dict[ShardId, list[Call]]:
        """Distribute this shard's calls among the legs, within the gas that `plan` grants in each, and return them by
        leg.

        A sender's calls go to legs in ascending order, so that its nonces stay in order. Calls that don't fit are
        left out.
        """
        grouped, free = Counter(plan.grouped_gas), Counter(plan.free_gas)
        dealt = {leg: list[Call]() for leg in plan.legs if leg in grouped or leg in free}
        # No other leg relies on the last one's promise, so that may fill its block.
        grouped[plan.legs[-1]] = int(grouped[plan.legs[-1]] / PLANNED_SHARE)
        open_legs, left_out = [leg for leg in reversed(plan.legs) if leg in free], set()
        for call in self._calls:
            if call.group > NO_GROUP:
                leg, left = plan.places[call.group], grouped
            else:
                leg, left = open_legs[-1] if open_legs else plan.legs[0], free
            if left[leg] <= 0 or call.transaction.sender in left_out:
                left_out.add(call.transaction.sender)
                continue
            dealt[leg].append(call)
            left[leg] -= call.gas
            # Close the leg before a heavy call would overfill it. A call that it drops would break its sender's
            # nonces in all later legs.
            if left is free and left[leg] < (call.gas if call.gas >= HEAVY_GAS_MIN else 1):
                del free[leg]
                open_legs.pop()
        for leg, calls in dealt.items():
            self._caches.dealt.put_all({call.transaction.hash: ShardKey(leg) for call in calls})
        return dealt

    def settle(self, outcomes: Iterable[tuple[Call, tuple[Fate, int]]]) -> None:
        """Apply `outcomes`, the fate and the gas of each call that was dealt out.

        Update the gas estimates, and remove the executed calls, and those left for another block, from the deferred
        transactions. What remains takes tickets or lane 3.
        """
        gases = defaultdict[Pattern | bytes, list[int]](list)
        for call, (fate, gas) in outcomes:
            call.fate = fate
            if fate is not Fate.EXECUTED:
                call.unpaid_gas = gas
            else:
                gases[call.pattern or function_of(call.transaction)].append(gas)
        self._caches.unstudied_gas.clear()
        for kind, used in gases.items():
            self._work.tickets.endings[TicketEnding.EXECUTED] += len(used)
            if isinstance(kind, Pattern):
                kind.gas = (kind.gas + sum(used)) // (1 + len(used))
            else:
                self._caches.unstudied_gas[kind] = sum(used) // len(used)
        deferred, stopped = self._work.deferred, dict[Recipient, Call]()
        for call in self._calls:
            sender = call.transaction.sender
            if call.fate is Fate.EXECUTED:
                # The queue may be empty, if an authorization has used the nonce of an earlier call.
                del deferred[sender][:1]
            elif stopped.setdefault(sender, call).fate is Fate.LATER:
                deferred[sender].clear()
        self._work.deferred = {sender: queue for sender, queue in deferred.items() if queue}
        # A call that is barred by an absent shard says nothing about others.
        is_whole = len(self._lane_router.present) == self._lane_router.shard_count
        worst = Fate.BARRED if is_whole else Fate.UNSETTLED
        if failed := [call for call in stopped.values() if Fate.UNSETTLED <= call.fate <= worst]:
            self._fall_back(failed)

    def _fall_back(self, failed: Sequence[Call]) -> None:
        """Restrict, for the next epochs, the functions and senders whose calls have mostly failed to settle in sums.

        Their calls are first put into one leg, and barred from sums if they fail again. `failed` has at most one call
        of each sender. A heavy call that didn't settle is also moved to the fair queue.
        """
        fallbacks, deferred = self._caches.fallbacks, self._work.deferred
        executed = [call.transaction for call in self._calls if call.fate is Fate.EXECUTED]
        successes = Counter([*map(function_of, executed), *[call.sender for call in executed]])
        failures = Counter([function_of(call.transaction) for call in failed])
        before = fallbacks.copy()
        for call in failed:
            function, sender = function_of(call.transaction), call.transaction.sender
            if call.transaction.gas_limit >= HEAVY_GAS_MIN and call.fate is Fate.UNSETTLED:
                needs = (Need(sender, call.transaction.origin_key, LockType.WRITE),)
                misses = MISSES_MAX if call.unpaid_gas else REPEATED_MISSES
                ranked = deferred[sender][0].counted(misses=misses, needs=needs)
                deferred[sender][0] = ranked
                self._work.learn(ranked)
            if failures[function] > 1 + successes[function] // 4:
                fallbacks[function] = Fate.BARRED if function in before else call.fate
            elif len(deferred[sender]) > successes[sender] + (call.fate is Fate.BARRED):
                fallbacks[sender] = Fate.BARRED if sender in before else Fate.UNSETTLED

    # --- the census

    def _summable(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """Return the `candidates` that can run by sums: each sender's transactions up to its last call, stopping at
        the first that sums can't take.
        """
        last = {
            call.transaction.sender: call.transaction.nonce
            for call in candidates
            if call.runs_code
        }
        found, size, suspects = [], 0, self._work.probation.weights
        barred = {name for name, fate in self._caches.fallbacks.items() if fate is Fate.BARRED}
        for candidate in candidates if last else ():
            call = candidate.transaction
            if call.nonce > last.get(call.sender, -1):
                continue
            size += len(call.raw)
            if (
                call.to is None
                or call.from_key is not None
                or call.authorizations
                or candidate.stage
                or candidate.is_pinned
                or call.hash in suspects
                or size > FRAME_BYTES_MAX // 4
                or (call.access_list and requested_key(call) is not None)
                or (barred and (call.sender in barred or function_of(call) in barred))
                or self._time.excludes(kind_of(call))
                or not self._lane_router.can_serve(candidate)
            ):
                del last[call.sender]
            else:
                found.append(candidate)
        return found

    def _form_groups(self) -> dict[int, ShardId]:
        """Build a `Call` for each offered transaction, with its estimated gas and its group. Calls with the same
        conflict key form a group, and must share a leg.

        Return for each group the shard in which its calls would borrow least.
        """
        base_fee, match = self._work.draft.context.base_fee, self._caches.predictor.match
        by_sender = defaultdict[Recipient, list[tuple[Call, Sequence[bytes]]]](list)
        counts, fallbacks = Counter[bytes](), self._caches.fallbacks
        table, groups = WordTable(self._work.draft.state.shard, self._caches.stale, {}), {}
        unstudied_gas, known = self._caches.unstudied_gas, self._caches.conflict_keys
        self._caches.conflict_keys = {}
        layouts = Counter([layout_of(call.transaction) for call in self.offered])
        for candidate in self.offered:
            transaction, conflict_keys = candidate.transaction, list[bytes]()
            (pattern, is_own), earlier = match(transaction), by_sender[transaction.sender]
            tip = min(transaction.max_priority_fee_per_gas, transaction.max_fee_per_gas - base_fee)
            usual_gas = pattern.gas if pattern else unstudied_gas.get(function_of(transaction))
            gas = min(usual_gas or transaction.gas_limit, transaction.gas_limit)
            group = NO_GROUP if is_own else UNKNOWN_GROUP
            call = Call(transaction, gas, _class_of(tip), group, pattern)
            if earlier:
                call.tip_class = min(call.tip_class, earlier[-1][0].tip_class)
            # A few calls without a pattern are cheapest in their contract's shard, so group them by contract.
            is_unknown = pattern is None and candidate.runs_code
            is_rare = is_unknown and layouts[layout_of(transaction)] < self._calls_min
            if transaction.sender in fallbacks:
                call.group = SEVERAL_GROUPS
            elif is_rare or (fallbacks and function_of(transaction) in fallbacks):
                conflict_keys = [transaction.to or b""]
            elif pattern and is_own and pattern.conflict_names:
                before, conflict_keys = known.get(transaction.hash, (None, conflict_keys))
                if before is not pattern:
                    conflict_keys = pattern.conflict_keys(transaction, table)
                self._caches.conflict_keys[transaction.hash] = pattern, conflict_keys
            for conflict_key in conflict_keys:
                counts[conflict_key] += 1
            earlier.append((call, conflict_keys))
            self._calls.append(call)
        usual = Counter(map(self._lane_router.destination_of, self.offered)).most_common(1)
        homes = {group: home for home, _ in usual for group in (NO_GROUP, SEVERAL_GROUPS)}
        count = self._lane_router.shard_count
        keys: dict[object, ShardKey] = {
            call.transaction.to: call.frame_key for call in self.offered
        }
        for conflict_key in counts:
            # The group includes the contract's home shard, so that contracts of different homes never share a group.
            contract = conflict_key[:RECIPIENT_BYTES]
            number = crc32(conflict_key) % GROUPS_PER_SHARD
            group = groups[conflict_key] = contract[-1] % count + count * number
            entry, home = table.look_up(Recipient(contract)), keys.get(contract)
            # A spread contract has no home. Its groups stay in one shard, which then knows their words.
            if entry is not None and entry.spread is Spread.STORAGE:
                home = ShardKey(number)
            homes[group] = ShardId((table.place(contract)[1] if home is None else home) % count)
        for calls in by_sender.values() if counts else ():
            _join_groups(calls, groups, counts)
        return {
            group: homes[group] for group in {max(NO_GROUP, call.group) for call in self._calls}
        }


def _join_groups(
    calls: Sequence[tuple[Call, Sequence[bytes]]],
    groups: Mapping[bytes, int],
    counts: Mapping[bytes, int],
) -> None:
    """Set the group of one sender's `calls`, each given with its conflict keys, so that its nonces stay in order.

    They get the group of the sender's first conflict key. From the first call with a key of another group on, they
    get SEVERAL_GROUPS, whose leg runs last. `counts` has the number of calls for each key.
    """
    keys = [key for _, own in calls for key in own]
    if len(keys) > 1:  # ignore keys that only one call has, such as a sold item
        keys = [key for key in keys if counts[key] > 1]
    if keys:
        group = groups[keys[0]]
        for call, own in calls:
            if len(keys) > 1 and any(counts[key] > 1 and groups[key] != group for key in own):
                group = SEVERAL_GROUPS
            call.group = group


def _class_of(tip: int) -> int:
    """Round `tip` to a class on a logarithmic scale, by its five leading bits. Tips that differ by a tenth have
    different classes.
    """
    shift = max(0, tip.bit_length() - 5)
    return (shift << 4) + (tip >> shift)
