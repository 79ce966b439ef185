"""Properties of the plan, for random censuses."""

from collections import Counter
from functools import cache
from random import Random

import pytest
from msgspec.structs import replace

from quarkparsec.root.load.leg_plan import SUMMED_CALLS_MIN, plan_legs
from quarkparsec.wire.load import NO_GROUP, SEVERAL_GROUPS, Census

GAS = 50_000
ROOM = 600 * GAS
SHARDS = tuple(range(8))
ROUNDING = 100
"""Each demand may be rounded up by one unit of gas."""


def census_of(*demands, home=0, room=ROOM, reserved=()):
    """A demand is the class of a tip, a group, and a number of calls."""
    calls = sum(count for *_, count in demands)
    gases = tuple([(tip, group, count * GAS) for tip, group, count in demands])
    homes = {group: home if group < 0 else group % len(SHARDS) for _, group, _ in demands}
    return Census(room, calls, gases, homes, dict(reserved), calls)


@cache
def drawn():
    """Censuses with their present shards and their plans."""
    found = []
    for random in map(Random, range(500)):
        present, census = sorted(random.sample(SHARDS, random.randint(1, 8))), {}
        groups = [NO_GROUP, *random.choice([[], [5], [SEVERAL_GROUPS, *range(12)]])]
        most = random.choice([30, 200, 2_000])
        for source in random.sample(present, random.randint(1, len(present))):
            kinds = {(random.randrange(3), random.choice(groups)) for _ in range(4)}
            census[source] = census_of(
                *[(*kind, random.randint(SUMMED_CALLS_MIN, most)) for kind in sorted(kinds)],
                home=random.choice(SHARDS),
                room=random.choice([ROOM, ROOM, ROOM // 7, 0]) if census else ROOM,
            )
        found.append((census, present, plan_legs(census, census, present, random.randrange(99))))
    return found


def granted(plan):
    return Counter(plan.free_gas) + Counter(plan.grouped_gas)


def loads(plans):
    return sum(map(granted, plans.values()), Counter())


def test_no_leg_gets_more_than_its_room():
    for census, _, plans in drawn():
        assert plans
        for leg, gas in loads(plans).items():
            assert gas <= census.get(leg, Census(ROOM)).room + ROUNDING


def test_all_shards_get_plans_that_fit_together():
    """No leg waits for a deal or an answer that never comes."""
    for census, present, plans in drawn():
        ((legs, owners),) = {(each.legs, each.owners) for each in plans.values()}
        assert {*census, *legs} == {*owners} == plans.keys() <= {*present}
        assert sorted(legs) == sorted(loads(plans))
        for leg, plan in plans.items():
            assert sorted(plan.sources) == [it for it in owners if granted(plans[it])[leg]]


def test_a_group_has_one_leg_and_calls_of_several_groups_come_last():
    for census, _, plans in drawn():
        places = {}
        for source, each in census.items():
            plan, wanted = plans[source], Counter()
            for _, group, gas in each.demands:
                if group != NO_GROUP:
                    assert places.setdefault(group, plan.places[group]) == plan.places[group]
                    wanted[places[group]] += gas
            assert Counter(plan.grouped_gas) <= wanted
            assert places.get(SEVERAL_GROUPS) not in plan.legs[:-1]


def test_calls_without_a_group_only_wait_if_all_shards_are_full():
    for census, present, plans in drawn():
        demands = [demand for each in census.values() for demand in each.demands]
        if {group for _, group, _ in demands} == {NO_GROUP}:
            room = sum(census.get(each, Census(ROOM)).room for each in present)
            wanted = sum(gas for *_, gas in demands)
            assert loads(plans).total() == pytest.approx(min(room, wanted), abs=ROUNDING)


@pytest.mark.parametrize("group", [NO_GROUP, 3])
def test_tips_decide_and_equal_tips_get_equal_shares(group):
    for random in map(Random, range(100)):
        wishes = {each: (random.randrange(4), random.randint(700, 2_000)) for each in SHARDS}
        census = {each: census_of((tip, group, count)) for each, (tip, count) in wishes.items()}
        plans, shares = plan_legs(census, SHARDS, SHARDS, 0), {}
        for each, (tip, count) in wishes.items():
            share = granted(plans[each]).total() / (count * GAS)
            assert shares.setdefault(tip, share) == pytest.approx(share, abs=1e-4)
        ascending = [round(shares[tip], 4) for tip in sorted(shares)]
        assert ascending == sorted(ascending)
        assert ascending[-1] > 0
        assert sum(0 < each < 1 for each in ascending) <= 1


def test_each_leg_and_each_source_is_first_in_turn():
    for group, first_of in (NO_GROUP, lambda it: it.legs[0]), (3, lambda it: it.sources[0]):
        census = {each: census_of((0, group, 70), home=each) for each in SHARDS}
        plans = [plan_legs(census, SHARDS, SHARDS, rotation)[3] for rotation in SHARDS]
        assert {*map(first_of, plans)} == {*SHARDS}


def test_an_even_load_stays_in_its_shards():
    census = {each: census_of((0, NO_GROUP, 200 + each), home=each) for each in SHARDS}
    for each, plan in plan_legs(census, SHARDS, SHARDS, 0).items():
        assert plan.sources == (each,)


@pytest.mark.parametrize(
    ("calls", "wakes"), [(SUMMED_CALLS_MIN, False), (250, False), (900, True)]
)
def test_dormant_shards_stay_out_until_their_room_is_needed(calls, wakes):
    census = {each: census_of((0, NO_GROUP, calls), home=each) for each in (7, 200)}
    plans = plan_legs(census, census, range(256), 0)
    assert (plans.keys() > census.keys()) == wakes
    assert len(plans) < 10


def test_other_transactions_keep_their_gas_but_not_all():
    for reserved in (ROOM // 4, 9 * ROOM):
        census = {0: census_of((0, NO_GROUP, 900), reserved={0: reserved})}
        assert 0 < loads(plan_legs(census, [0], [0], 0))[0] <= ROOM * 3 // 4


def test_few_calls_and_calls_without_room_take_tickets():
    few = census_of((0, NO_GROUP, SUMMED_CALLS_MIN - 1))
    for census in {}, {0: few}, {0: census_of((0, 3, 99), room=0)}:
        assert plan_legs(census, [0], SHARDS, 0) == {}


@pytest.mark.parametrize(
    ("calls", "has_legs"), [(SUMMED_CALLS_MIN, True), (SUMMED_CALLS_MIN - 1, False)]
)
def test_legs_begin_at_exactly_the_least_number_of_calls(calls, has_legs):
    assert bool(plan_legs({0: census_of((1, NO_GROUP, calls))}, [0], SHARDS, 0)) == has_legs


@pytest.mark.parametrize(("senders", "share"), [(0, 0.1), (9, 0.1), (10, 0.1), (30, 0.25)])
def test_tickets_get_their_share_of_the_senders_but_at_least_a_tenth(senders, share):
    census = replace(census_of((1, NO_GROUP, 90)), ticket_senders=senders)
    assert plan_legs({0: census}, [0], SHARDS, 0)[0].ticket_share == share


@pytest.mark.parametrize(("reserved", "room"), [(299, 301), (300, 300), (301, 300), (900, 300)])
def test_other_transactions_reserve_at_most_half_of_a_leg(reserved, room):
    census = census_of((1, NO_GROUP, 1_000), reserved={0: reserved * GAS})
    given = plan_legs({0: census}, [0], [0], 0)[0].free_gas[0]
    assert given == pytest.approx(room * GAS, abs=ROUNDING)


@pytest.mark.parametrize(("reserved", "room"), [(400, 600), (401, 599)])
def test_they_take_no_gas_from_a_leg_that_time_limits_while_its_block_has_room(reserved, room):
    census = census_of((1, NO_GROUP, 1_000), reserved={0: reserved * GAS})
    given = plan_legs({0: replace(census, block_room=1_000 * GAS)}, [0], [0], 0)[0].free_gas[0]
    assert given == pytest.approx(room * GAS, abs=ROUNDING)


@pytest.mark.parametrize(("calls", "legs"), [(300, 1), (301, 2)])
def test_a_further_shard_gets_a_leg_once_the_others_would_be_over_half_full(calls, legs):
    assert len(plan_legs({0: census_of((1, NO_GROUP, calls))}, [0], SHARDS, 0)[0].legs) == legs
