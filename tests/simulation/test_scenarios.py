"""Each scripted scenario keeps all promises, and with a planted bug, the checkers name the violation that it causes.

No verdict depends on the seed. QUARKPARSEC_SCENARIO_SEEDS=20 shows that, with 20 seeds instead of one.
"""

from contextlib import nullcontext

import pytest

from quarkparsec.wire.lanes import Credits
from tests.plants import SEEDS, expect
from tests.runners.evm.engines import plain
from tests.simulation.planted import FOUND_IN, PLANTED
from tests.simulation.scenarios import epochs
from tests.simulation.scenarios.scene import SCENARIOS, Missed
from tests.simulation.symptoms import SYMPTOMS
from tests.simulation.world import Machines


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("name", SCENARIOS)
def test_a_scenario_reaches_its_situation_and_keeps_all_promises(name, seed):
    SCENARIOS[name].play(seed)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("bug", PLANTED)
def test_a_planted_bug_is_found(bug, seed, monkeypatch):
    planted = PLANTED[bug]
    machines = planted if isinstance(planted, Machines) else None
    for patch in [] if machines else planted if isinstance(planted, list) else [planted]:
        patch.plant(monkeypatch)
    # The native interpreter keeps original words in its cache, and would have that bug only on a miss.
    with plain() if bug == "finds no originals" else nullcontext():
        expect(SYMPTOMS[bug], lambda seed: FOUND_IN[bug].play(seed, machines), [seed])


def test_a_script_that_misses_its_situation_fails():
    def script(scene):
        epochs.pay_within_each_shard(scene)
        scene.hold(Credits).until_caught().release()

    with pytest.raises(Missed, match="Credits"):
        epochs.one_shard_is_slow_to_seal._replace(script=script).play(0)
