"""No wrong guess changes a result. QUARKPARSEC_SUM_CASES=3375 runs all cases with each guess."""

from collections import Counter

import pytest

from tests.settings import amount
from tests.shard.lanes.sums.scopes import CONTRACTS, GUESSES, LIMITS, Scope, sample

SIZE = amount("SUM_CASES", 300, quick=10, gate=50)


@pytest.mark.slow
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
