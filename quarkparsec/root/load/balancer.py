"""Chooses the routes of each epoch, so that calls run where there is time.

Calls that change the same *hot slot* meet in one shard, at first the slot's own. A slave is a *bottleneck* if the
calls that have their home there take much of its time, and far more than those of the others. Then, if a core is to
spare,

- its busy contracts' calls without a hot slot leave for their senders' shards;
- its hot slots are dealt out to the slaves with the least to do.

Heat is counted by a call's home, wherever it has run. So moving calls doesn't remove the reason for it. Each state
begins at a higher threshold than that at which it ends, and a hot slot keeps its shard until another is clearly
better.

A call that isn't predicted runs twice away from its home. And the batches of relayers wait for each other if they
share any slot. So the calls of a contract that keep being hindered are *held* at home for a while.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, TypeVar

from quarkparsec.root.load.cores import Cores
from quarkparsec.root.load.heat import Flow, Heat, Warmth
from quarkparsec.root.load.minute import LastMinute
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.routing import NO_ROUTES, OTHER_CONTRACTS, Routes, Tally

HOT_CALLS: Final = (4, 1)
"""A shared slot becomes hot with this heat, in calls, and stays so down to the second number."""

BOTTLENECK_SHARE: Final = (0.25, 0.1)
"""The share of a core for runs with which a slave becomes a bottleneck, and stays one. It does as much besides."""

BOTTLENECK_RATIO: Final = (1.5, 1.2)
"""How many times the slaves' average load a slave needs to become a bottleneck, and to stay one."""

BUSY_SHARE: Final = (0.1, 0.05)
"""The share of a bottleneck's runs with which a contract's calls begin to leave, and go on leaving."""

BORROWING_COST: Final = 0.25
"""What a call away from its home costs the borrower, and the lender again, as a share of its run."""

MEETINGS_MAX: Final = 256
"""The hot slots in the routes, which every shard gets in every epoch. They take 15 KB."""

HINDERED_SHARE_MAX: Final = 0.5
"""If more of a contract's calls miss or give way, leaving costs them more than it gains."""

HINDERED_FADES: Final = 3
"""Calls are held after so many times as long as heat fades. At first, each shard misses until it has the codes."""

HOLD_MS: Final = 30_000
"""For how long such calls stay at home. The next attempt wastes a few epochs at most."""

_Key = TypeVar("_Key")


class Balancer:
    """The routes of one master's epochs."""

    def __init__(self, min_epoch_ms: int) -> None:
        self.cores: Final = Cores()
        self.minute: Final = LastMinute(min_epoch_ms, self.cores)
        self.routes = NO_ROUTES
        """The routes of the last epoch."""
        self._heat: Final = Heat(min_epoch_ms)
        self._bottlenecks: set[str] = set()
        self._movable: set[bytes] = set()
        """The contracts whose calls could leave their homes in the last epoch."""
        self._hindered_since_ms: dict[bytes, int] = {}
        self._held_until_ms: dict[bytes, int] = {}

    def hear(self, now_ms: int, tallies: Mapping[ShardId, Iterable[Tally]]) -> None:
        """The lanes of an epoch have ended, and each shard has executed these calls."""
        self._heat.add(now_ms, [each for some in tallies.values() for each in some])
        self.minute.add(now_ms, tallies, self._held_until_ms)

    def plan(self, now_ms: int, present: Collection[ShardId], topology: Topology) -> Routes:
        """The routes of an epoch that opens now."""
        self._heat.fade(now_ms)
        # Without calls, an epoch costs nothing for each shard.
        slaves = {it: topology.holder(it) for it in present} if self._heat.flows else {}
        flows = {flow: it for flow, it in self._heat.flows.items() if flow.home in slaves}
        if len(slaves) < 2 or not flows:
            self.routes, self._bottlenecks, self._movable = NO_ROUTES, set(), set()
            return self.routes
        loads = dict.fromkeys(slaves.values(), 0.0)
        for flow, warmth in flows.items():
            loads[slaves[flow.home]] += warmth.share
        self._bottlenecks = {each for each in loads if self._is_bottleneck(each, loads)}
        self._hold(now_ms, flows)
        movable = {
            flow: warmth.share
            for flow, warmth in flows.items()
            if slaves[flow.home] in self._bottlenecks and flow.contract not in self._held_until_ms
        }
        self._movable = {flow.contract for flow in movable}
        meetings = self._hot_slots(flows)
        cold = {flow: it.share for flow, it in flows.items() if flow.slot not in meetings}
        leaving = self._leaving(cold, movable, {home: loads[it] for home, it in slaves.items()})
        placement = _Placement(slaves, loads)
        for (_, home), share in leaving.items():
            placement.scatter(home, share)
        shares = _summed((it.slot, share) for it, share in movable.items() if it not in cold)
        meetings |= placement.deal(shares, meetings, self.routes.meetings)
        crowded = sorted([home for contract, home in leaving if contract == OTHER_CONTRACTS])
        leaves = {flow.contract: False for flow in flows if flow.home in crowded}
        leaves |= {contract: True for contract, _ in leaving}
        leaves.pop(OTHER_CONTRACTS, None)
        self.routes = Routes(meetings, leaves, tuple(crowded))
        return self.routes

    def _is_bottleneck(self, slave: str, loads: Mapping[str, float]) -> bool:
        stays, average = slave in self._bottlenecks, sum(loads.values()) / len(loads)
        least = max(BOTTLENECK_SHARE[stays], BOTTLENECK_RATIO[stays] * average)
        return self.cores.has_spare and loads[slave] >= least

    def _hold(self, now_ms: int, flows: Mapping[Flow, Warmth]) -> None:
        """Keep the calls of those contracts at home that have been hindered too often, and for too long."""
        calls = _summed((flow.contract, it.calls) for flow, it in flows.items())
        hindered = _summed((flow.contract, it.hindered) for flow, it in flows.items())
        self._hindered_since_ms = since_ms = {
            contract: self._hindered_since_ms.get(contract, now_ms)
            for contract, count in hindered.items()
            if contract in self._movable and count > HINDERED_SHARE_MAX * calls[contract]
        }
        patience_ms = HINDERED_FADES * self._heat.fade_ms
        held = {each: until for each, until in self._held_until_ms.items() if until > now_ms}
        held |= {it: now_ms + HOLD_MS for it in since_ms if now_ms - since_ms[it] >= patience_ms}
        self._held_until_ms = held

    def _hot_slots(self, flows: Mapping[Flow, Warmth]) -> dict[bytes, ShardId]:
        """The hot slots with their homes, the hottest first."""
        calls = _summed((flow.slot, it.calls) for flow, it in flows.items() if flow.slot)
        homes = {flow.slot: flow.home for flow in flows}
        hot = [each for each in calls if calls[each] >= HOT_CALLS[each in self.routes.meetings]]
        hot.sort(key=lambda each: -calls[each])
        return {each: homes[each] for each in hot[:MEETINGS_MAX]}

    def _leaving(
        self, cold: Mapping[Flow, float], movable: Collection[Flow], loads: Mapping[ShardId, float]
    ) -> dict[tuple[bytes, ShardId], float]:
        """The calls without a hot slot that leave, by contract and home. `loads`: those of the homes' slaves.

        Calls whose homes are in all shards already, as those of a spread contract, have nothing to gain.
        """
        totals = _summed((flow.contract, share) for flow, share in cold.items())
        shares = _summed(((it.contract, it.home), cold[it]) for it in cold if it in movable)
        leaving = {}
        for (contract, home), share in shares.items():
            is_other = contract == OTHER_CONTRACTS
            goes_on = (
                home in self.routes.crowded if is_other else self.routes.leaving.get(contract)
            )
            uneven = BOTTLENECK_RATIO[bool(goes_on)] * totals[contract] / len(loads)
            if share >= max(BUSY_SHARE[bool(goes_on)] * loads[home], uneven):
                leaving[contract, home] = share
        return leaving


def _summed(amounts: Iterable[tuple[_Key, float]]) -> dict[_Key, float]:
    sums: dict[_Key, float] = {}
    for key, amount in amounts:
        sums[key] = sums.get(key, 0) + amount
    return sums


class _Placement:
    """What each slave has to do, while calls are moved."""

    def __init__(self, slaves: Mapping[ShardId, str], loads: Mapping[str, float]) -> None:
        """`slaves`: the slave of each present shard. `loads`: what they have to do if all calls run at home."""
        self._slaves: Final = slaves
        self._loads: Final = dict(loads)
        self._scattered = 0.0
        """What each slave gets of the calls that run in their senders' shards."""

    def scatter(self, home: ShardId, share: float) -> None:
        """Calls run in their senders' shards."""
        self._loads[self._slaves[home]] -= (1 - BORROWING_COST) * share
        self._scattered += (1 + BORROWING_COST) * share / len(self._loads)

    def deal(
        self,
        shares: Mapping[bytes, float],
        homes: Mapping[bytes, ShardId],
        before: Mapping[bytes, ShardId],
    ) -> dict[bytes, ShardId]:
        """A shard for each hot slot. Light ones move first, so the heaviest stays where it needs no loan."""
        places, loads = dict[bytes, ShardId](), self._loads
        for slot, share in shares.items():
            last = before.get(slot, homes[slot])
            places[slot] = last if last in self._slaves else homes[slot]
            self._move(share, homes[slot], homes[slot], places[slot])
        margin = BORROWING_COST * (sum(loads.values()) / len(loads) + self._scattered)
        shards = {slave: shard_id for shard_id, slave in self._slaves.items()}
        for slot in sorted(shares, key=shares.__getitem__):
            idlest, share = min(loads, key=loads.__getitem__), shares[slot]
            home, place = homes[slot], places[slot]
            if loads[idlest] + (1 + BORROWING_COST) * share + margin < loads[self._slaves[place]]:
                places[slot] = home if idlest == self._slaves[home] else shards[idlest]
                self._move(share, home, place, places[slot])
        return places

    def _move(self, share: float, home: ShardId, source: ShardId, destination: ShardId) -> None:
        for shard_id, sign in ((source, -1), (destination, 1)):
            cost = 0 if shard_id == home else BORROWING_COST * share
            self._loads[self._slaves[shard_id]] += sign * (share + cost)
            self._loads[self._slaves[home]] += sign * cost
