"""The advice changes exactly at each of its thresholds."""

from collections import Counter

import pytest

from quarkparsec.root.load.advice import _Analysis
from quarkparsec.root.load.divisibility import find_bottleneck
from quarkparsec.root.load.minute import CoreSample, Period
from quarkparsec.wire.load import Limit, Tally
from tests.root.load.scenes import COIN, COUNTER, Scene

LESS = 1 - 1e-9


def verdict(*tallies, slaves=4, used=0, idle=8, total=20, **fields):
    """Judge one second. A tally is the shard that runs calls, their home, their time in µs, and perhaps a slot."""
    busy = Period(1_000, epochs=10, cores=[CoreSample(used, idle, total)], **fields)
    for shard_id, home, time_us, *slot in tallies:
        busy.count(shard_id, Tally(COIN, b"".join(slot), home, 10, time_us))
    limit, advice = _Analysis(busy, Scene(slaves).topology, spreads=False).verdict()
    return f"{limit}: {advice}"


def even(time_us, **options):
    return verdict(*[(shard_id, shard_id, time_us) for shard_id in range(4)], **options)


def lending(slaves):
    return verdict((0, 0, 100_000), (1, 0, 300_000), slaves=slaves)


THRESHOLDS = {
    "a busy share": (lambda us: even(us), 350_000, 349_999, "slaves:"),
    "a borrowing share": (lambda us: even(us, used=1), 100_000, 99_999, "slaves:"),
    "a pressed slave": (lambda used: even(10**5, used=used), 0.6, 0.6 * LESS, "slaves:"),
    "a starved slave": (lambda used: even(10**5, used=used, idle=0), 0.1, 0.1 * LESS, "slaves:"),
    "idle cores": (lambda idle: even(10**5, used=0.1, idle=idle), 0.25, 0.25 * LESS, "nothing:"),
    "a further core": (lambda total: even(10**6, total=total), 4.8, 4.8 * LESS, "slaves:"),
    "payments": (lambda count: verdict(used=1, transactions=count), 20, 19, "slaves:"),
    "mostly calls": (
        lambda count: even(1, used=1, transactions=count),
        80,
        81,
        "calls take at most",
    ),
    "full blocks": (lambda fill: even(1, fill=fill), 8, 8 * LESS, "gas:"),
    "a full shard": (lambda fill: verdict(fills=Counter({0: fill})), 8, 8 * LESS, "gas:"),
    "nearly all": (
        lambda us: verdict((0, 0, us, COUNTER), (0, 0, 500_000 - us)),
        400_000,
        399_999,
        "slot: More slaves wouldn't help",
    ),
    "a lender": (
        lambda us: verdict((0, 0, 600_000 - us), (1, 0, us)),
        200_000,
        199_999,
        "lender:",
    ),
    "too many borrowers": (lending, 16, 15, "would hardly help"),
    "few borrowers": (lending, 3, 4, "on 4 slaves"),
    "an uneven slave": (
        lambda us: verdict((0, 0, us), (1, 1, 400_000), (2, 2, 400_000), (3, 3, 800_000 - us)),
        600_000,
        599_999,
        "placement:",
    ),
}


@pytest.mark.parametrize("name", THRESHOLDS)
def test_the_advice_holds_at_its_threshold_and_not_beyond(name):
    judge, value, beyond, words = THRESHOLDS[name]
    assert words in judge(value)
    assert words not in judge(beyond)


def test_work_is_a_bottleneck_only_above_an_even_share():
    def limit_of(ways, slot=b"", hindered=0):
        load = Period()
        load.count(0, Tally(COIN, slot, 0, 10, 1_600, hindered))
        found = find_bottleneck(load, ways)
        return found and found.limit

    assert [limit_of(16), limit_of(17)] == [None, Limit.LENDER]
    assert [limit_of(1, COUNTER), limit_of(2, COUNTER)] == [None, Limit.SLOT]
    assert [limit_of(2, hindered=5), limit_of(2, hindered=6)] == [None, Limit.PREDICTION]
