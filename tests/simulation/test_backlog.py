"""More offered load doesn't lower the rate, and ordinary calls of new users run once and need no turn."""

from contextlib import nullcontext
from functools import cache
from unittest.mock import patch

import pytest

from quarkparsec.root import schedule
from quarkparsec.root.load import leg_plan
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.runners.patterns.study import Study
from quarkparsec.shard.txpool.debts import Debts
from quarkparsec.state.word_table import WordTable
from tests.runners.evm.engines import native
from tests.serializability.violation import Violation, require
from tests.settings import amount
from tests.simulation.backlog.loads import COSTLY, LOADS, unsettled_calls
from tests.simulation.backlog.world import BacklogWorld
from tests.simulation.sabotage_lanes import Patch

pytestmark = pytest.mark.slow

BACKLOG = 30
"""The calls that wait in each shard: together, more than one shard's block has time for."""


@cache
def usual_rate(load):
    return max(check(BacklogWorld(load, backlog).run()) for backlog in (BACKLOG, 2 * BACKLOG))


def rate_of_tickets(load, backlog):
    with patch.object(leg_plan, "SUMMED_CALLS_MIN", 0):
        return BacklogWorld(load, backlog).run().per_s


def check(result):
    require(result.runs_per_call <= 1.15, f"a call runs {result.runs_per_call:.2f} times")
    require(not result.turns, "an ordinary call takes a turn")
    return result.per_s


def check_flood(load, best):
    result = BacklogWorld(load, 10 * BACKLOG).run()
    require(result.per_s >= 0.8 * best, f"the rate falls from {best:.0f} to {result.per_s:.0f}")
    check(result)


@pytest.mark.parametrize("load", LOADS)
def test_with_ten_times_the_backlog_a_load_keeps_four_fifths_of_its_rate(load):
    # Only the native interpreter tells which instruction reads a word.
    with native() if load == "computed slots" else nullcontext():
        check_flood(load, usual_rate(load))


def test_the_mints_of_a_spread_collection_run_once_and_are_as_fast_as_one_pool():
    assert usual_rate("spread counter") > 0.8 * usual_rate("one pool")


def test_separate_pairs_on_eight_shards_are_five_times_as_fast_as_one_pool():
    assert usual_rate("pairs") > 5 * usual_rate("one pool")


@pytest.mark.parametrize("load", ["coin", "shops", "children"])
def test_a_dapp_under_one_key_is_twice_as_fast_as_in_its_own_shard(load):
    assert usual_rate(load) > 2 * rate_of_tickets(load, BACKLOG)


def test_calls_that_take_tickets_keep_four_fifths_of_their_rate_with_ten_times_the_backlog():
    assert rate_of_tickets("one pool", 10 * BACKLOG) >= 0.8 * rate_of_tickets("one pool", BACKLOG)


def check_beside_a_sender_whose_calls_never_settle(blocks):
    alone = BacklogWorld("total", BACKLOG).run().per_s
    world = BacklogWorld("total", BACKLOG, unsettled_calls(4 * BACKLOG), blocks=blocks)
    require(world.run().per_s >= 0.8 * alone, "one sender takes the others' time")
    assert 0 < world.extra_done < BACKLOG


def test_a_sender_whose_calls_never_settle_costs_the_others_less_than_a_fifth():
    check_beside_a_sender_whose_calls_never_settle(blocks=72)


def share_beside(costly, senders):
    """The share of their rate that the others keep, once the first costly calls have run."""
    calls = [*costly.calls(senders, max(40, 4 * senders))]
    world = BacklogWorld("total", BACKLOG, calls, blocks=34, warm_blocks=6)
    return world.run().per_s / BacklogWorld("total", BACKLOG).run().per_s


@pytest.mark.parametrize("senders", [1, 100])
@pytest.mark.parametrize("number", range(amount("COSTLY_CONTRACTS", len(COSTLY), gate=2)))
def test_the_callers_of_a_generated_costly_contract_cost_the_others_less_than_a_fifth(
    number, senders
):
    require(
        share_beside(COSTLY[number % len(COSTLY)], senders) >= 0.8, "they take the others' time"
    )


@pytest.mark.parametrize("number", range(amount("COSTLY_CONTRACTS", len(COSTLY), gate=2)))
def test_a_new_crowd_on_a_busy_chain_slows_at_most_five_of_the_next_twenty_blocks(number):
    calls = [*COSTLY[-1 - number % len(COSTLY)].calls(100, 400)]
    world = BacklogWorld("total", BACKLOG, calls, blocks=20, is_extra_late=True)
    world.run()
    slow = [ms for ms in world.intervals_ms if ms > 1.25 * min(world.intervals_ms)]
    assert 0 < len(slow) <= 5


def test_a_pool_that_keeps_no_debts_is_found(monkeypatch):
    monkeypatch.setattr(Debts, "add", lambda *_: None)
    assert share_beside(COSTLY[1], 100) < 0.8


def test_a_master_that_gives_turns_without_a_pause_is_found(monkeypatch):
    monkeypatch.setattr(schedule, "UNPAID_PAUSES", 0)
    with pytest.raises(Violation, match="one sender takes the others' time"):
        check_beside_a_sender_whose_calls_never_settle(blocks=30)


@pytest.mark.parametrize(
    ("load", "bug"),
    [
        ("pairs", Patch(Study, "_is_conflict_key", lambda *_: False)),
        ("spread counter", Patch(Study, "_is_conflict_key", lambda *_: True)),
        ("spread counter", Patch(Pattern, "promise", lambda _, calls, __: [{} for _ in calls])),
    ],
    ids=[
        "knows no conflict key",
        "takes every shared word for a conflict key",
        "predicts nothing",
    ],
)
def test_a_planted_bug_lowers_the_rate(load, bug, monkeypatch):
    best = usual_rate(load)
    bug.plant(monkeypatch)
    with pytest.raises(Violation, match="the rate falls"):
        check_flood(load, best)


def test_a_table_that_learns_no_usual_words_is_found(monkeypatch):
    monkeypatch.setattr(WordTable, "learn_usual_words", lambda _: None)
    with pytest.raises(Violation, match="a call runs"):
        check(BacklogWorld("computed slots", BACKLOG).run())


class CountingMaster(BacklogWorld):
    """Counts the events that the master handles."""

    master_steps = 0

    def stepped(self, process):
        self.master_steps += process is self.master


def test_the_master_does_nothing_for_a_single_transaction():
    few, many = CountingMaster("coin", BACKLOG // 3), CountingMaster("coin", 3 * BACKLOG)
    small, large = (world.run().per_block for world in (few, many))
    assert large > 3 * small
    assert 0 < many.master_steps < 1.2 * few.master_steps
