"""A leg bounds the runs for which nobody pays, exactly at its limits."""

from collections import Counter
from unittest.mock import MagicMock

import pytest

from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.runners.patterns.word_runner import WordRun
from quarkparsec.shard.lanes.block_time import UNPAID_TIME_MS
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.predictor import UNPREDICTED_CALLS_MAX
from quarkparsec.shard.lanes.sums.call import Call, State
from quarkparsec.shard.lanes.sums.guess_limit import GuessLimit
from quarkparsec.shard.lanes.sums.leg import Leg
from quarkparsec.shard.txpool.debts import DEBT_MS_MIN, PAID_RUNS, Costs
from quarkparsec.state.word_table import EXISTS
from quarkparsec.wire.sums import Standing
from tests.runners.scene import Scene
from tests.shard.lanes.sums.dapps import (
    CHASE,
    EVERYBODY,
    MINT,
    PAYING_CHASE,
    POOL,
    USERS,
    Do,
    chase,
    robot,
    swap,
)
from tests.shard.lanes.sums.summing_shards import SummingShards, legs_at

ANN, LIGHT = USERS[0][0], {"gas_limit": 400_000}


@pytest.fixture
def noted(monkeypatch):
    """For each run in a leg: the pass, the call's changes so far, and the gas if it has run on guesses."""
    found, usual = [], Leg._run

    def run(self, call, **options):
        result = usual(self, call, **options)
        guessed_gas = result.done.gas_used if result.done and call.has_guessed else 0
        found.append((self._passes, call.changes, guessed_gas))
        return result

    monkeypatch.setattr(Leg, "_run", run)
    return found


@pytest.mark.parametrize("count", [8, 9])
def test_eight_unknown_calls_run_on_guesses(count, noted):
    senders = [*USERS[0], *USERS[1], *USERS[2]][:count]
    intents = [(sender, robot((Do.LOAD, 1)), LIGHT) for sender in senders]
    assert SummingShards().play(*intents, plan=legs_at(0)).ways == "s" * count
    assert sum(bool(gas) for passes, _, gas in noted if passes == noted[0][0]) == 8


def test_a_call_leaves_with_its_fourth_change(noted, monkeypatch):
    monkeypatch.setattr(GuessLimit, "is_unknown", lambda *_: False)  # whose changes wouldn't count
    played = SummingShards().play((ANN, (PAYING_CHASE, b"walk"), LIGHT))
    assert [each.needs_turn for each in played.settled.learned] == [True]
    assert max(changes for _, changes, _ in noted) == 4


@pytest.mark.parametrize(
    ("run_ms", "ways"), [(UNPAID_TIME_MS / 2 - 1, "s"), (UNPAID_TIME_MS / 2, "t")]
)
def test_a_call_leaves_once_its_unpaid_runs_have_used_their_time(run_ms, ways, noted, runs):
    shards = SummingShards()
    shards.clock = lambda: run_ms * runs.total()
    assert shards.play((ANN, chase(1, 5), LIGHT)).ways == ways
    assert len(noted) == PAID_RUNS + 2 + (ways == "s")


def test_a_call_may_have_all_the_gas_that_the_block_has_left(monkeypatch):
    monkeypatch.setattr(BlockDraft, "gas_left", LIGHT["gas_limit"])
    assert SummingShards().play((ANN, robot(), LIGHT)).ways == "s"


@pytest.mark.parametrize(("has_failed", "first_pass"), [(False, 2), (True, 3)])
def test_a_group_waits_for_another_pass_if_its_first_calls_fail(
    has_failed, first_pass, noted, monkeypatch
):
    shards, usual = SummingShards(), Leg._run
    swaps = [(user, swap(1_000), LIGHT) for user in 2 * EVERYBODY[:10]]
    for _ in range(3):
        shards.play(*swaps, plan=plan_legs)

    def run(leg, call, **options):
        with monkeypatch.context() as patch:
            if has_failed and leg._passes == 1:
                patch.setattr(leg._ahead, "run", lambda *_: (WordRun(None, {}, {}, False), 0))
            return usual(leg, call, **options)

    monkeypatch.setattr(Pattern, "is_reliable", property(lambda _: False, lambda *_: None), False)
    monkeypatch.setattr(Leg, "_run", run)
    noted.clear()
    assert set(shards.play(*swaps, plan=plan_legs).ways) == {"s"}
    runs = Counter(passes for passes, _, _ in noted)
    assert (
        min(passes for passes in runs if runs[passes] > UNPREDICTED_CALLS_MAX // 2) == first_pass
    )


def test_honest_debtors_that_need_two_runs_lose_their_debts_although_the_unpaid_time_is_short(
    runs,
):
    shards = SummingShards()
    shards.clock = lambda: runs.total() * 0.4 * UNPAID_TIME_MS
    walks = [(user, chase(10 * index + 1, 1), LIGHT) for index, user in enumerate(EVERYBODY[:3])]
    debts = shards.caches[0].debts
    costs = Costs(debts)
    costs.by_caller.update({(user.recipient, CHASE): DEBT_MS_MIN for user, _, _ in walks})
    costs.costly_senders.update(user.recipient for user, _, _ in walks)
    debts.add(costs)
    assert debts.has_debtors
    assert shards.play(*walks, plan=legs_at(0)).ways == "sss"
    shards.caches[0].begin_block(shards.epoch + 1)
    assert not debts.has_debtors


def lone_leg(earlier_legs=0):
    """A leg without calls, and a call for it. The leg's runs are whatever a test makes them."""
    work, time = MagicMock(), MagicMock()
    work.draft.context = Scene().block
    leg = Leg(work, MagicMock(), time, MagicMock(), earlier_legs)
    return leg, Call(Scene().transaction(POOL), 0, 0, 1, state=State.WAITING)


@pytest.mark.parametrize(
    ("has_strays", "has_guessed", "state"),
    [
        (False, False, State.UNSETTLED),
        (True, False, State.RETURNED),
        (True, True, State.UNSETTLED),
    ],
)
def test_a_call_isnt_blamed_for_changes_behind_a_leg_whose_calls_lack_their_group(
    has_strays, has_guessed, state
):
    leg, call = lone_leg(earlier_legs=1)
    call.runs, call.has_changed, call.has_guessed = PAID_RUNS, True, has_guessed
    leg._take_standings([Standing(1, 0, False, True, has_strays=has_strays)])
    leg._give_up(call)
    assert call.state is state


@pytest.mark.parametrize(
    ("status", "barred", "state"),
    [(1, POOL + EXISTS, State.BARRED), (0, POOL + EXISTS, State.WAITING), (0, MINT, State.BARRED)],
)
def test_two_barred_runs_on_guesses_bar_a_call_unless_they_have_only_undone_writes(
    status, barred, state, monkeypatch
):
    leg, call = lone_leg()
    leg.table.guessed.add(POOL)
    leg.table.barred.add(barred)
    run = WordRun(MagicMock(status=status, row_credits=()), {POOL: 0, barred: 0}, {}, True)
    monkeypatch.setattr(leg._ahead, "run", lambda *_: (run, 0))
    for _ in range(2):
        leg._run(call, is_closing=False)
    assert call.state is state
