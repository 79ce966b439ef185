"""More offered load doesn't lower the rate, and ordinary calls of new users run once and need no turn."""

from functools import cache

import pytest

from quarkparsec.shard.lanes.predictor import NO_PREDICTION, Predictor
from quarkparsec.shard.lanes.routes import Route, Router
from quarkparsec.shard.lanes.tickets.submitter import Submitter
from tests.serializability.violation import Violation, require
from tests.simulation.backlog.loads import LOADS
from tests.simulation.backlog.world import BacklogWorld
from tests.simulation.sabotage_lanes import Patch

pytestmark = pytest.mark.slow

BACKLOG = 30
"""The calls that wait in each shard: a few more than a block has time for."""


@cache
def usual_rate(load):
    return max(check(BacklogWorld(load, backlog).run()) for backlog in (BACKLOG, 2 * BACKLOG))


def check(result):
    require(result.runs_per_call <= 1.15, f"a call runs {result.runs_per_call:.2f} times")
    require(not result.turns, "an ordinary call takes a turn")
    return result.per_s


def check_flood(load, best):
    result = BacklogWorld(load, 10 * BACKLOG).run()
    require(result.per_s >= 0.8 * best, f"the rate falls from {best:.0f} to {result.per_s:.0f}")
    check(result)


@pytest.mark.parametrize("load", [each for each in LOADS if each != "spread counter"])
def test_with_ten_times_the_backlog_a_load_keeps_four_fifths_of_its_rate(load):
    check_flood(load, usual_rate(load))


def test_the_mints_of_a_spread_collection_run_once_and_are_as_fast_as_one_pool():
    assert usual_rate("spread counter") > 0.8 * usual_rate("one pool")


def test_separate_pairs_on_eight_shards_are_five_times_as_fast_as_one_pool():
    assert usual_rate("pairs") > 5 * usual_rate("one pool")


@pytest.mark.parametrize("load", ["coin", "shops", "children"])
def test_a_dapp_under_one_key_is_twice_as_fast_if_cores_are_to_spare(load):
    assert usual_rate(load) > 2 * BacklogWorld(load, BACKLOG, has_cores=False).run().per_s


@pytest.mark.parametrize(
    ("load", "bug"),
    [
        ("one pool", Patch(Submitter, "_is_outside_window", lambda *_: False)),
        ("pairs", Patch(Router, "route", lambda _, __, usual_key: Route(usual_key))),
        ("shops", Patch(Router, "_meeting", lambda *_: None)),
        ("one pool", Patch(Predictor, "predict", lambda *_: NO_PREDICTION)),
    ],
    ids=["submits the whole backlog", "takes no routes", "knows no hot slot", "predicts nothing"],
)
def test_a_planted_bug_lowers_the_rate(load, bug, monkeypatch):
    best = usual_rate(load)
    bug.plant(monkeypatch)
    with pytest.raises(Violation, match="the rate falls"):
        check_flood(load, best)
