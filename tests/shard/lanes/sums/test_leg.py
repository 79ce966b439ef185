"""A leg bounds the runs for which nobody pays, exactly at its limits."""

import pytest

from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.sums import leg
from quarkparsec.shard.lanes.sums.leg import Leg
from tests.shard.lanes.sums.dapps import PAYING_CHASE, USERS, Do, chase, robot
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
    monkeypatch.setattr(Leg, "_is_scout", lambda *_: False)  # whose changes wouldn't count
    assert SummingShards().play((ANN, (PAYING_CHASE, b"walk"), LIGHT)).ways == "t"
    assert max(changes for _, changes, _ in noted) == 4


def test_a_call_leaves_with_its_second_heavy_run_on_guesses(noted, monkeypatch):
    def ways():
        return SummingShards().play((ANN, chase(1, 3), LIGHT)).ways

    assert ways() == "s"
    *_, second_gas, _ = sorted(gas for *_, gas in noted)
    monkeypatch.setattr(leg, "HEAVY_GAS_MIN", second_gas + 1)
    assert ways() == "s"
    monkeypatch.setattr(leg, "HEAVY_GAS_MIN", second_gas)
    assert ways() == "t"


def test_a_call_may_have_all_the_gas_that_the_block_has_left(monkeypatch):
    monkeypatch.setattr(BlockDraft, "gas_left", LIGHT["gas_limit"])
    assert SummingShards().play((ANN, robot(), LIGHT)).ways == "s"
