"""The promises of the whole simulation hold if every call is offered to the sums."""

import pytest

from quarkparsec.root.load import leg_plan
from quarkparsec.wire.sums import Copies
from tests.settings import amount
from tests.simulation.network import Network
from tests.simulation.traffic import Splits
from tests.simulation.world import simulate

pytestmark = pytest.mark.slow

SEEDS = amount("SIMULATION_SEEDS", 15, quick=2, gate=3)

LOADS = {
    "drawn": {},
    "contended, with a split": {"only": ("call", "relay", "recall"), "splits": Splits(2, 1)},
}


@pytest.mark.parametrize("load", LOADS)
def test_the_promises_hold_under_sums_despite_crashes(load, monkeypatch):
    def spy(network, sender, message):
        lent.extend(it for it in getattr(message, "sums", ()) if isinstance(it, Copies))
        send(network, sender, message)

    send, lent, crashes = Network.send, [], 0
    monkeypatch.setattr(Network, "send", spy)
    monkeypatch.setattr(leg_plan, "SUMMED_CALLS_MIN", 1)
    for seed in range(SEEDS):
        try:
            crashes += simulate(seed, **LOADS[load]).crashes
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
    assert crashes
    assert any(each.copies for each in lent), "no call has run by sums"
