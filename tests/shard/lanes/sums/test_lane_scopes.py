"""No wrong guess changes a result. QUARKPARSEC_SUM_CASES=3375 runs all cases with each guess."""

from collections import Counter

import pytest
from msgspec.structs import replace

from quarkparsec.errors import InvalidBlock, InvariantBroken
from quarkparsec.runners.patterns.word_runner import WordRunner
from quarkparsec.shard.lanes.sums import lane
from quarkparsec.shard.lanes.sums.borrower import Borrower
from quarkparsec.shard.lanes.sums.owner import agreeing_legs
from tests.plants import Symptom, expect
from tests.settings import amount
from tests.shard.lanes.sums.scopes import CONTRACTS, GUESSES, LIMITS, Scope, sample

pytestmark = pytest.mark.slow

SIZE = amount("SUM_CASES", 300, gate=40)


@pytest.mark.parametrize("guess", GUESSES)
def test_a_wrong_guess_changes_no_result(guess, monkeypatch):
    scope = Scope(guess, monkeypatch)
    ways = Counter("".join([scope.play(each).ways for each in sample(guess, SIZE)]))
    assert ways["s"]
    if guess in (*LIMITS, *CONTRACTS, "users with code"):
        assert ways["t"], "the guess has had no effect"
    else:
        assert ways["s"] > 3 * ways["t"]
    assert not ways["-"]


def _overlooks_changes(standings):
    return agreeing_legs([replace(each, has_changed=False) for each in standings])


def _forgets_reads(*arguments, run=WordRunner.run):
    whole = run(*arguments)
    seen = {key: word for key, word in whole.seen.items() if word or key in whole.added}
    return replace(whole, seen=seen)


def _trusts_its_memory(self, recipient, facts, revise=Borrower._revise):
    return not self._table.contracts.get(recipient) and revise(self, recipient, facts)


def _skips_no_positions(self, open_round, plan, tickets, begin=lane.SumLane.__init__):
    tickets.skip_to = lambda _: None
    begin(self, open_round, plan, tickets)


PLANTS = {
    "legs agree although sums have changed": (
        (lane, "agreeing_legs", _overlooks_changes),
        "no amounts",
        Symptom("the words that the earlier legs leave", InvariantBroken),
    ),
    "a guessed zero isn't confirmed": (
        (WordRunner, "run", _forgets_reads),
        "no keys",
        Symptom("hasn't borrowed|gives another block", InvalidBlock),
    ),
    "a remembered contract isn't confirmed": (
        (Borrower, "_revise", _trusts_its_memory),
        "contracts with other codes",
        Symptom("hasn't borrowed|gives another block", InvalidBlock),
    ),
    "tickets take the positions of legs": (
        (lane.SumLane, "__init__", _skips_no_positions),
        "closing at once",
        Symptom("a follower refuses|gives another block", InvalidBlock),
    ),
}


@pytest.mark.parametrize("bug", PLANTS)
def test_a_planted_bug_is_found(bug, monkeypatch):
    plant, guess, symptom = PLANTS[bug]
    scope = Scope(guess, monkeypatch)
    monkeypatch.setattr(*plant)
    expect(symptom, scope.play, sample(guess, 100))
