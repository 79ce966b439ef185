"""The sending side of the sums protocol: counts a shard's pending calls, distributes them among the *legs* (the
shards that execute them), and applies their outcomes.

Calls with the same conflict key form a *group*, which runs in one leg. A call that would belong to two groups, such
as a swap over two pools that others use, too, gets SEVERAL_GROUPS and runs at the end of the last leg. So does a
sender's swap in a second pool, with all its later calls, and so do the calls of debtors.

The calls stay among the worklist's deferred transactions. So those that no leg has executed can take tickets.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain, takewhile
from statistics import median_low
from typing import Final
from zlib import crc32

from quarkparsec.broker.broker import TicketEnding
from quarkparsec.broker.causes import TicketCause
from quarkparsec.chain.creation import requested_key
from quarkparsec.limits import FRAME_BYTES_MAX
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.shard.candidate import (
    HEAVY_GAS_MIN,
    MISSES_MAX,
    REPEATED_MISSES,
    Candidate,
    Kind,
    kind_of,
)
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import Prediction, function_of, layout_of
from quarkparsec.shard.lanes.sums.call import Call
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.state.account import Spread
from quarkparsec.state.word_table import WordTable
from quarkparsec.types import RECIPIENT_BYTES, Hash32, LockType, Recipient, ShardId, ShardKey
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.load import NO_GROUP, SEVERAL_GROUPS, UNKNOWN_GROUP, Census, LegPlan
from quarkparsec.wire.sums import Fate

PLANNED_SHARE: Final = 0.96
"""The share of a block's gas that is planned for a leg. A call that doesn't fit after all invalidates the leg's
promised sums."""

GROUPS_PER_SHARD: Final = 256
"""Conflict keys are hashed into so many groups, so that the master's work doesn't grow with the calls."""

_CAUSES: Final = {
    Fate.RETURNED: TicketCause.RETURNED,
    Fate.UNSETTLED: TicketCause.UNSETTLED,
    Fate.BARRED: TicketCause.BARRED,
}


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
            room,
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

    def apply_outcomes(self, outcomes: Iterable[tuple[Call, tuple[Fate, int]]]) -> None:
        """Apply `outcomes`, which have the fate of each call that was dealt out, and its gas or its runs on guesses.

        Update the gas estimates, and remove the executed calls, and those left for another block, from the deferred
        transactions. What remains takes tickets or lane 3.
        """
        executed, misses = list[tuple[Call, int]](), dict[Hash32, int]()
        for call, (fate, number) in outcomes:
            call.fate = fate
            if fate is Fate.EXECUTED:
                executed.append((call, number))
            elif fate is Fate.UNSETTLED:
                misses[call.transaction.hash] = number
        self._work.tickets.endings[TicketEnding.EXECUTED] += len(executed)
        self._learn_gas(executed)
        # `stopped` gets each sender's first call that wasn't executed, which decides for its later ones.
        deferred, stopped = self._work.deferred, dict[Recipient, Call]()
        for call in self._calls:
            sender = call.transaction.sender
            if call.fate is Fate.EXECUTED:
                # The queue may be empty, if an authorization has used the nonce of an earlier call.
                del deferred[sender][:1]
            elif stopped.setdefault(sender, call).fate is Fate.LATER:
                # Payments before its first call needn't wait for room in that call's leg.
                deferred[sender][:] = takewhile(
                    lambda first: not first.runs_code, deferred[sender]
                )
        self._work.deferred = {sender: queue for sender, queue in deferred.items() if queue}
        # A call that is barred by an absent shard says nothing about others.
        is_whole = len(self._lane_router.present) == self._lane_router.shard_count
        failures = (Fate.UNSETTLED, Fate.BARRED) if is_whole else (Fate.UNSETTLED,)
        if failed := [call for call in stopped.values() if call.fate in failures]:
            self._note_misfits(failed)
        unsettled = [call for call in failed if call.fate is Fate.UNSETTLED]
        callers = Counter([function_of(call.transaction) for call in unsettled])
        for call in unsettled:
            # A ranked call never returns to the sums. If many light ones fail alike, the shards may only be learning.
            is_heavy = kind_of(call.transaction) is Kind.HEAVY
            if is_heavy or call.is_debtor or callers[function_of(call.transaction)] == 1:
                self._count_misses(call, misses[call.transaction.hash])
        self._work.ticket_causes.update(
            {
                sender: _CAUSES[call.fate]
                for sender, call in stopped.items()
                if call.fate in _CAUSES
            }
        )

    def _learn_gas(self, executed: Iterable[tuple[Call, int]]) -> None:
        """Update the estimates of gas from the `executed` calls, each given with the gas that it has used."""
        gases = defaultdict[Pattern | bytes, list[int]](list)
        for call, gas in executed:
            gases[call.pattern or function_of(call.transaction)].append(gas)
        self._caches.unstudied_gas.clear()
        for kind, used in gases.items():
            if isinstance(kind, Pattern):
                kind.gas = (kind.gas + sum(used)) // (1 + len(used))
            else:
                self._caches.unstudied_gas[kind] = sum(used) // len(used)

    def _note_misfits(self, failed: Sequence[Call]) -> None:
        """Remember the functions of which most calls have `failed` to settle in sums, or were barred: the
        *misfits*. Their next calls form one group by their contract, or take tickets at once.

        It takes two failures, and `failed` has at most one call of each sender. So one sender can't make a misfit.
        """
        executed = [call.transaction for call in self._calls if call.fate is Fate.EXECUTED]
        successes = Counter(map(function_of, executed))
        failures = Counter([(function_of(call.transaction), call.fate) for call in failed])
        for (function, fate), count in failures.items():
            if count > max(1, successes[function]):
                self._caches.misfits[function] = fate

    def _count_misses(self, call: Call, guessed_runs: int) -> None:
        """Count the `guessed_runs` of the unsettled `call` as misses, since batches would find its keys no sooner. So
        it may enter the fair queue, or go straight to a lock escalation.
        """
        queue = self._work.deferred[sender := call.transaction.sender]
        if queue and guessed_runs >= REPEATED_MISSES:
            needs = (Need(sender, call.transaction.origin_key, LockType.WRITE),)
            queue[0] = queue[0].counted(misses=min(guessed_runs, MISSES_MAX), needs=needs)
            self._work.learn(queue[0])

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
        barred = {name for name, fate in self._caches.misfits.items() if fate is Fate.BARRED}
        for candidate in candidates if last else ():
            call = candidate.transaction
            if call.nonce > last.get(call.sender, -1):
                continue
            size += len(call.raw)
            if (
                call.to is None  # sums can't express creations, explicit shard keys or delegations
                or call.from_key is not None
                or call.authorizations
                or candidate.stage  # a ranked call keeps its place in the fair queue
                or candidate.is_pinned
                or call.hash in suspects  # of having failed a round (`quarantine`)
                or size > FRAME_BYTES_MAX // 4  # all calls may go to one leg, in one message
                or (call.access_list and requested_key(call) is not None)
                or (barred and function_of(call) in barred)
                or self._time.excludes(kind_of(call))
                or not self._lane_router.can_serve(candidate)
            ):
                del last[call.sender]
                cause = TicketCause.RANKED if candidate.stage else TicketCause.BARRED
                self._work.ticket_causes[call.sender] = cause
            else:
                found.append(candidate)
        return found

    def _form_groups(self) -> dict[int, ShardId]:
        """Build a `Call` for each offered transaction, with its estimated gas and its group. Calls with the same
        conflict key form a group, and must share a leg.

        Return for each group the shard in which its calls would borrow least.
        """
        base_fee, debts = self._work.draft.context.base_fee, self._caches.debts
        by_sender = defaultdict[Recipient, list[tuple[Call, Sequence[bytes]]]](list)
        table = WordTable(self._work.draft.state.shard, self._caches.stale, {})
        predictions, unstudied_gas = self._predict(table), self._caches.unstudied_gas
        for candidate, (pattern, is_own, keys) in zip(self.offered, predictions, strict=True):
            transaction = candidate.transaction
            tip = min(transaction.max_priority_fee_per_gas, transaction.max_fee_per_gas - base_fee)
            usual_gas = pattern.gas if pattern else unstudied_gas.get(function_of(transaction))
            gas = min(usual_gas or transaction.gas_limit, transaction.gas_limit)
            group = NO_GROUP if is_own else UNKNOWN_GROUP
            call = Call(transaction, gas, _class_of(tip), group, pattern)
            if earlier := by_sender[transaction.sender]:
                # A call must not overtake its sender's earlier ones.
                before, _ = earlier[-1]
                call.tip_class = min(call.tip_class, before.tip_class)
                call.is_debtor = before.is_debtor
            if call.is_debtor or (debts.has_debtors and debts.is_debtor(transaction)):
                call.is_debtor, call.group, keys = True, SEVERAL_GROUPS, ()
            earlier.append((call, keys))
            self._calls.append(call)
        counts = Counter(chain(*[keys for _, _, keys in predictions]))
        groups, homes = self._place_groups(counts, table)
        for calls in by_sender.values() if counts else ():
            first, first_keys = calls[0]
            if len(calls) > 1 or len(first_keys) > 1:
                _join_groups(calls, groups, counts)
            elif first_keys:  # the usual case, for which `_join_groups` gives the same
                first.group = groups[first_keys[0]]
        return {
            group: homes[group] for group in {max(NO_GROUP, call.group) for call in self._calls}
        }

    def _predict(self, table: WordTable) -> list[Prediction]:
        """Return the pattern and the conflict keys of each offered transaction."""
        predictor, misfits = self._caches.predictor, self._caches.misfits
        calls = [candidate.transaction for candidate in self.offered]
        predictions = predictor.predict_all(calls, table)
        unknown = [index for index, (pattern, _, _) in enumerate(predictions) if pattern is None]
        layouts = Counter([layout_of(calls[index]) for index in unknown])
        # A few calls without a pattern are cheapest in their contract's shard, so group them by contract. More are
        # dealt out like any others. Misfits are grouped by contract however many they are.
        for index in range(len(calls)) if misfits else unknown:
            call, (pattern, is_own, _) = calls[index], predictions[index]
            is_unknown = pattern is None and self.offered[index].runs_code
            is_rare = is_unknown and layouts[layout_of(call)] < self._calls_min
            if is_rare or function_of(call) in misfits:
                predictions[index] = pattern, is_own, [call.to or b""]
        return predictions

    def _place_groups(
        self, conflict_keys: Iterable[bytes], table: WordTable
    ) -> tuple[dict[bytes, int], dict[int, ShardId]]:
        """Return the group of each of `conflict_keys`, and the shard in which each group would borrow least."""
        count, groups = self._lane_router.shard_count, {}
        usual = Counter([call.frame_key % count for call in self.offered]).most_common(1)
        homes = {group: ShardId(home) for home, _ in usual for group in (NO_GROUP, SEVERAL_GROUPS)}
        keys: dict[object, int] = {call.transaction.to: call.frame_key for call in self.offered}
        for conflict_key in conflict_keys:
            # The group includes the contract's home shard, so that contracts of different homes never share a group.
            contract = Recipient(conflict_key[:RECIPIENT_BYTES])
            number = crc32(conflict_key) % GROUPS_PER_SHARD
            group = groups[conflict_key] = contract[-1] % count + count * number
            entry, home = table.look_up(contract), keys.get(contract)
            # A spread contract has no home. Its groups stay in one shard, which then knows their words.
            if entry is not None and entry.spread is Spread.STORAGE:
                home = number
            homes[group] = ShardId((table.place(contract)[1] if home is None else home) % count)
        return groups, homes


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
            is_apart = any(counts[key] > 1 and groups[key] != group for key in own)
            if call.is_debtor or (len(keys) > 1 and is_apart):
                group = SEVERAL_GROUPS
            call.group = group


def _class_of(tip: int) -> int:
    """Round `tip` to a class on a logarithmic scale, by its five leading bits. Tips within 6 % of each other may
    share a class, and those that differ by a tenth never do.
    """
    shift = max(0, tip.bit_length() - 5)
    return (shift << 4) + (tip >> shift)
