"""Wrong clocks move no chain far and delete nothing, and the checker names each bug that would let them.

QUARKPARSEC_CLOCK_SEEDS=500 runs that many seeds instead of 6.
"""

import pytest

from tests.plants import SEEDS
from tests.serializability.violation import Violation
from tests.settings import amount
from tests.simulation.clocks.planted import PLANTED
from tests.simulation.clocks.world import ClockWorld


@pytest.mark.parametrize("seed", range(amount("CLOCK_SEEDS", 6, quick=1)))
def test_a_producer_and_a_follower_keep_time_and_history_whatever_befalls_their_clocks(seed):
    ClockWorld(seed).run()


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_bug_in_the_keeping_of_time_is_found_by_name(name, seed, monkeypatch):
    *patch, reason = PLANTED[name]
    monkeypatch.setattr(*patch)
    with pytest.raises(Violation, match=reason):
        ClockWorld(seed).run()
