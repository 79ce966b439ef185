"""Bisection finds the transactions that make rounds fail, and only those."""

from functools import partial
from itertools import count
from random import Random

import pytest

from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.quarantine import (
    EMPTY_FAILURES_MAX,
    SHARED_FAILURES_MAX,
    SUSPICION_BLOCKS_MAX,
    Quarantine,
    Ruling,
)
from quarkparsec.wire.epoch import Round

EVERY = frozenset(range(4))


def alone(quarantine):
    return quarantine.probation(Round(1, 1, 0), LaneRouter(0, 1, frozenset({0})))


def fail(quarantine, tried, accuser=None):
    probation = alone(quarantine)
    probation.tried.update(tried)
    quarantine.suspect(probation, accuser)


def settle(waiting, poisons, arrivals=()):
    """Make blocks until none waits. Each round, one of `arrivals` goes first. Returns the refused and failures."""
    quarantine, refused, failures, arrivals = Quarantine(), set(), 0, list(arrivals)
    while waiting:
        waiting, probation = [*arrivals[-1:], *waiting], alone(quarantine)
        del arrivals[-1:]
        rulings = {each: probation.rule(each) for each in waiting}
        if probation.tried & poisons:
            failures += 1
            quarantine.suspect(probation)
            continue
        quarantine.clear(probation.tried)
        refused |= {each for each in waiting if rulings[each] is Ruling.REFUSE}
        waiting = [each for each in waiting if rulings[each] is Ruling.WAIT]
    return refused, failures


@pytest.mark.parametrize("poison", [0, 1, 500, 1_023])
def test_one_of_1024_is_found_in_13_failures(poison):
    assert settle(list(range(1_024)), {poison}) == ({poison}, 13)


@pytest.mark.parametrize("seed", range(20))
def test_several_are_found_while_others_keep_arriving(seed):
    random = Random(seed)
    waiting = list(range(random.randint(3, 100)))
    poisons = set(random.sample(waiting, random.randint(1, 3)))
    assert settle(waiting, poisons, range(-50, 0))[0] == poisons


def test_a_transaction_that_is_asked_for_twice_counts_once():
    quarantine = Quarantine()
    fail(quarantine, {1, 2})
    probation = alone(quarantine)
    assert [*map(probation.rule, (1, 2, 1, 3))] == [
        Ruling.TRY,
        Ruling.WAIT,
        Ruling.TRY,
        Ruling.TRY,
    ]


def test_a_suspect_is_forgotten_in_the_end():
    quarantine = Quarantine()
    for _ in range(3):
        fail(quarantine, {1})
    for _ in range(SUSPICION_BLOCKS_MAX):
        assert alone(quarantine).rule(1) is Ruling.REFUSE
        quarantine.clear(set())
    assert alone(quarantine).rule(1) is Ruling.TRY


def test_only_empty_failures_in_a_row_are_hopeless():
    quarantine = Quarantine()
    for end_row in (quarantine.clear, partial(fail, quarantine)):
        for _ in range(EMPTY_FAILURES_MAX - 1):
            fail(quarantine, set())
            assert not quarantine.is_hopeless
        end_row({1})
    for _ in range(EMPTY_FAILURES_MAX):
        fail(quarantine, set())
    assert quarantine.is_hopeless


def settle_together(pools, poisons, random):
    """Shard 0 fails on the poisons of all shards. Some of its first accusations are lost. Returns the refused."""
    quarantines, refused, epoch, attempt, arrivals = (
        [Quarantine() for _ in pools],
        set(),
        1,
        0,
        count(-1, -1),
    )
    for rounds in range(500):
        if not any(pools):
            return refused
        if rounds < 30:
            random.choice(pools).insert(0, next(arrivals))
        now = Round(epoch, 1, attempt)
        tries = [it.probation(now, LaneRouter(n, 4, EVERY)) for n, it in enumerate(quarantines)]
        rulings = {each: tries[n].rule(each) for n, pool in enumerate(pools) for each in pool}
        if any(each.tried & poisons for each in tries):
            quarantines[0].suspect(tries[0], 0)
            assert not quarantines[0].is_hopeless
            for each in quarantines[1:]:
                if attempt or random.random() > 0.2:
                    each.receive(0, now)
            attempt += 1
            continue
        refused |= {each for each, ruling in rulings.items() if ruling is Ruling.REFUSE}
        for quarantine, probation, pool in zip(quarantines, tries, pools, strict=True):
            quarantine.clear(probation.tried)
            pool[:] = [each for each in pool if rulings[each] is Ruling.WAIT]
        epoch, attempt = epoch + 1, 0
    raise AssertionError("some transactions wait for ever")


@pytest.mark.parametrize("seed", range(30))
def test_shards_that_bisect_at_once_refuse_no_transaction_for_the_poison_of_another(seed):
    random = Random(seed)
    pools = [
        [1_000 * shard + each for each in range(random.choice((1, 1, 2, 100)))] for shard in EVERY
    ]
    poisons = {random.choice(random.choice(pools))}
    assert settle_together(pools, poisons, random) == poisons


def test_a_suspect_is_only_refused_in_a_block_with_its_accuser():
    quarantine = Quarantine()
    for attempt in (0, 4, 8):
        now = Round(1, 1, attempt)
        assert quarantine.probation(now, LaneRouter(1, 4, EVERY)).rule(7) is Ruling.TRY
        quarantine.receive(2, now)
        quarantine.receive(2, now)
    assert quarantine.probation(now, LaneRouter(1, 4, EVERY - {2})).rule(7) is Ruling.WAIT
    probation = quarantine.probation(now, LaneRouter(1, 4, EVERY))
    assert (probation.rule(7), probation.witnesses) == (Ruling.REFUSE, {2})


def test_a_shard_does_not_accuse_others_for_ever():
    quarantine = Quarantine()
    for _ in range(SHARED_FAILURES_MAX):
        assert not quarantine.is_hopeless
        fail(quarantine, set(), accuser=0)
    assert quarantine.is_hopeless
