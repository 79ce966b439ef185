"""A chain adopts the rule, and spreads its contracts one by one, despite crashes, lost messages and splits.

Each result is that of one plain chain. QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 6.
"""

from contextlib import suppress
from random import Random

import pytest

from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.root.live_spreading import Spreader
from quarkparsec.types import Address, home_key
from tests.settings import amount
from tests.simulation.scenery import factory_of, ledger_of, relay_of
from tests.simulation.traffic import draw_splits, draw_traffic
from tests.simulation.world import Machines, World

pytestmark = pytest.mark.slow

CONTRACTS = ledger_of(0), relay_of(0), factory_of(0)
REMOTE_QUERY_COST_MS = 100


class SpreadingWorld(World):
    """A world whose operator asks until all three contracts are spread."""

    def _start(self):
        super()._start()
        self.checker.audit._counts_tokens = False  # a ledger's words don't add up to 0
        self.at(self.now_ms + self.random.randrange(500), self._ask)

    def _left(self):
        steps = filter(None, (root.spreading for root in self.checker.roots))
        spread = {step.contract for step in steps if step.has_ended and step.cursor}
        return [contract for contract in CONTRACTS if contract not in spread]

    def _is_done(self):
        return super()._is_done() and not self._left()

    def _ask(self):
        if self._left():
            self.at(self.now_ms + REMOTE_QUERY_COST_MS, self._ask)
            with suppress(Rejected):
                self.master.do(self._spread)

    def _spread(self, master):
        if master.spreader.why_forbidden(master.head):
            return master.change_rules(self.now_ms, RuleChange(0, live_spreading=True))
        contract = Address(self._left()[0], home_key(self._left()[0]))
        return master.request(self.now_ms, master.spreader.want, master.head, contract)


@pytest.mark.parametrize("seed", range(amount("SIMULATION_SEEDS", 6, gate=2)))
def test_all_results_are_those_of_one_plain_chain(seed, monkeypatch):
    monkeypatch.setattr(Spreader, "_quota", lambda *_: 3 + seed % 3)
    world = SpreadingWorld(
        seed, Machines(), None, draw_traffic(Random(seed), splits=draw_splits(seed))
    )
    world.run()
    shard = world.checker.audit.replicas.shards[0]
    assert all(
        shard.own_entry(contract).spread and not shard.storage(contract) for contract in CONTRACTS
    )
