"""Bisection finds the transactions that make rounds fail, and only those."""

from random import Random

import pytest

from quarkparsec.shard.lanes.quarantine import (
    EMPTY_FAILURES_MAX,
    SUSPICION_BLOCKS_MAX,
    Quarantine,
    Ruling,
)


def settle(waiting, poisons, arrivals=()):
    """Make blocks until none waits. Each round, one of `arrivals` goes first. Returns the refused and failures."""
    quarantine, refused, failures, arrivals = Quarantine(), set(), 0, list(arrivals)
    while waiting:
        waiting, probation = [*arrivals[-1:], *waiting], quarantine.probation()
        del arrivals[-1:]
        rulings = {each: probation.rule(each) for each in waiting}
        if probation.tried & poisons:
            failures += 1
            quarantine.suspect(probation.tried)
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
    quarantine.suspect({1, 2})
    probation = quarantine.probation()
    assert [*map(probation.rule, (1, 2, 1, 3))] == [
        Ruling.TRY,
        Ruling.WAIT,
        Ruling.TRY,
        Ruling.TRY,
    ]


def test_a_suspect_is_forgotten_in_the_end():
    quarantine = Quarantine()
    for _ in range(3):
        quarantine.suspect({1})
    for _ in range(SUSPICION_BLOCKS_MAX):
        assert quarantine.probation().rule(1) is Ruling.REFUSE
        quarantine.clear(set())
    assert quarantine.probation().rule(1) is Ruling.TRY


def test_only_empty_failures_in_a_row_are_hopeless():
    quarantine = Quarantine()
    for end_row in (quarantine.clear, quarantine.suspect):
        for _ in range(EMPTY_FAILURES_MAX - 1):
            quarantine.suspect(set())
            assert not quarantine.is_hopeless
        end_row({1})
    for _ in range(EMPTY_FAILURES_MAX):
        quarantine.suspect(set())
    assert quarantine.is_hopeless
