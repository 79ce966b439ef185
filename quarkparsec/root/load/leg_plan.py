"""Plans the legs of an epoch from the shards' counts of pending calls (`Census`): which shards execute, in which
order, and whose calls.

1. *Choose* as many legs as the calls are worth, where most of them or their contracts are.
2. *Place* each group in one leg: at home, unless that has its share already.
3. *Admit* gas by descending tips, as far as there is capacity.
4. *Deal* the calls without a group. They stay in their shard, and only a surplus moves. So even one sender's calls
   can fill all legs.

A *group* is the calls with one conflict key, and its *home* the shard in which they would borrow least. The plan
depends on this epoch's calls alone.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from math import ceil
from typing import Final

from quarkparsec.types import ShardId
from quarkparsec.wire.load import NO_GROUP, SEVERAL_GROUPS, Census, LegPlan

SUMMED_CALLS_MIN: Final = 16
"""With fewer calls, an epoch runs them under tickets instead of by sums. A ticket involves only the shards that it
needs."""

EVEN_RATIO: Final = 1.05
"""A leg may have this many times the average gas. Evening out the rest would gain less than moving calls costs."""

TICKET_SHARE_MIN: Final = 0.1
"""The least share of lane 2's time that tickets get after the sums. Above it, they get their share of the senders."""

_Gas = Counter[ShardId]


def plan_legs(
    census: Mapping[ShardId, Census],
    participants: Collection[ShardId],
    present: Sequence[ShardId],
    rotation: int,
    calls_min: int = SUMMED_CALLS_MIN,
) -> dict[ShardId, LegPlan]:
    """Assign the pending calls that `census` counts to legs, the shards that execute them speculatively ("by sums").
    Return the plan for each participant and leg, or {} if fewer than `calls_min` calls make that not worthwhile.

    Any shard in `present` may become a leg. `rotation` varies the order of legs and sources from epoch to epoch.
    """
    calls = sum(shard.calls for shard in census.values())
    if not calls or calls < calls_min:
        return {}
    # A leg exchanges messages with every participant, and each costs about as much as a call. So there is one leg for
    # every 32 calls, or for every 100 if as many shards take part.
    capacities = _choose(
        census, participants, present, calls // max(2 * calls_min, len(participants))
    )
    places = _place(census, capacities)
    grouped, admitted = _admit(census, capacities, places)
    free = _deal(admitted, capacities, sum(grouped.values(), _Gas()))
    sources = {
        leg: [source for source in census if grouped[source][leg] or free[source][leg]]
        for leg in capacities
    }
    legs = _rotated([leg for leg in capacities if sources[leg]], rotation)
    # Calls of several groups run after all of those.
    legs.sort(key=lambda leg: leg == places.get(SEVERAL_GROUPS))
    owners = tuple(sorted({*participants, *legs})) if legs else ()
    others = sum(shard.ticket_senders for shard in census.values())
    share = others / (others + sum(shard.summing_senders for shard in census.values()))
    return {
        owner: LegPlan(
            tuple(legs),
            owners,
            max(TICKET_SHARE_MIN, share),
            tuple(_rotated(sources.get(owner, []), rotation)),
            {
                group: places[group]
                for group in census.get(owner, Census(0)).homes
                if group != NO_GROUP
            },
            dict(+grouped[owner]),
            dict(+free[owner]),
        )
        for owner in owners
    }


def _rotated(shards: list[ShardId], rotation: int) -> list[ShardId]:
    ordered, first = sorted(shards), rotation % max(1, len(shards))
    return ordered[first:] + ordered[:first]


def _choose(
    census: Mapping[ShardId, Census],
    participants: Collection[ShardId],
    present: Sequence[ShardId],
    count: int,
) -> _Gas:
    """Choose the shards that execute calls, and return the gas capacity of each.

    Up to `count` shards are chosen, first those that hold most of the calls or their contracts. Further shards,
    including dormant ones, are added only while the chosen ones would be more than half full.
    """
    nearby, reserved, total = _Gas(), _Gas(), 0
    for source, shard in census.items():
        reserved.update(shard.reserved)
        for _, group, gas in shard.demands:
            total += gas
            nearby[shard.homes[group]] += gas
            # A call without a group can stay with its sender, so it counts half for that shard, too.
            nearby[source] += gas // 2 * (group == NO_GROUP)
    usual, capacities = max(shard.room for shard in census.values()), _Gas()
    for shard_id in sorted(present, key=lambda shard: (-nearby[shard], shard not in participants)):
        is_worthwhile = len(capacities) < count and (nearby[shard_id] or shard_id in participants)
        if not is_worthwhile and capacities.total() >= 2 * total:
            break
        own = census.get(shard_id, Census(usual))
        block_room = own.block_room or own.room
        # Payments and tickets keep the gas that they need, up to half a block.
        capacities[shard_id] = min(own.room, max(block_room // 2, block_room - reserved[shard_id]))
    return capacities


def _place(census: Mapping[ShardId, Census], capacities: _Gas) -> dict[int, ShardId]:
    """Assign each group of calls that must run together to one executing shard: to its home while that isn't
    overloaded, or else to the least loaded shard. The largest groups are placed first."""
    gases, homes = Counter[int](), dict[int, ShardId]()
    for shard in census.values():
        homes |= shard.homes
        for _, group, gas in shard.demands:
            gases[group] += gas
    even = EVEN_RATIO * gases.total() / len(capacities)
    del gases[NO_GROUP]
    places, loads = dict[int, ShardId](), dict.fromkeys(+capacities or capacities, 0)
    for group, gas in gases.most_common():
        if (home := homes[group]) in loads and (not loads[home] or loads[home] + gas <= even):
            places[group] = home
            loads[home] += gas
    for group, gas in gases.most_common():
        if group not in places:
            leg = places[group] = min(loads, key=loads.__getitem__)
            loads[leg] += gas
    return places


def _admit(
    census: Mapping[ShardId, Census], capacities: _Gas, places: Mapping[int, ShardId]
) -> tuple[Mapping[ShardId, _Gas], _Gas]:
    """Decide how much of the pending gas fits into `capacities`, highest tips first, and pro rata among equal tips.

    Return the admitted gas of the grouped calls, by source shard and by the leg in `places`, and that of the
    ungrouped calls, by source shard.
    """
    by_tip = defaultdict[int, defaultdict[ShardId | None, _Gas]](lambda: defaultdict(_Gas))
    for source, shard in census.items():
        for tip_class, group, gas in shard.demands:
            by_tip[tip_class][places.get(group)][source] += gas
    grouped, free = defaultdict[ShardId, _Gas](_Gas), _Gas()
    left, all_left = capacities.copy(), capacities.total()
    for _, by_leg in sorted(by_tip.items(), reverse=True):
        fitting = {
            leg: max(0, min(wanted.total(), all_left if leg is None else left[leg]))
            for leg, wanted in by_leg.items()
        }
        scale = min(1, max(0, all_left) / max(1, sum(fitting.values())))
        for leg, wanted in by_leg.items():
            share = scale * fitting[leg] / wanted.total()
            for source, gas in wanted.items():
                all_left -= (granted := ceil(gas * share))
                if leg is None:
                    free[source] += granted
                else:
                    grouped[source][leg] += granted
                    left[leg] -= granted
    return grouped, free


def _deal(admitted: _Gas, capacities: _Gas, loads: _Gas) -> Mapping[ShardId, _Gas]:
    """Distribute the `admitted` gas of ungrouped calls over the legs, and return it by source shard and leg.

    Calls stay in their own shard if they can. Legs are filled to an even level first, and then to their `capacities`.
    `loads` is the gas that each leg has already, and is updated.
    """
    even = ceil(EVEN_RATIO * (admitted.total() + loads.total()) / len(capacities))
    dealt, left = defaultdict[ShardId, _Gas](_Gas), admitted.copy()
    own = [(source, source) for source in admitted if source in capacities]
    for level in max([even, *loads.values()]), capacities.total():
        for source, leg in [*own, *[(source, leg) for source in +left for leg in capacities]]:
            if (
                left[source]
                and (gas := min(left[source], min(level, capacities[leg]) - loads[leg])) > 0
            ):
                dealt[source][leg] += gas
                left[source] -= gas
                loads[leg] += gas
    return dealt
