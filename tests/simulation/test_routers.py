"""Calls through a router get the results of one plain chain wherever they run, despite crashes, lost messages and
splits. The router is created during the run, and its callers change their targets, so many predictions are wrong.
The master's legs are random.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 8.
"""

from random import Random

import pytest
from msgspec.structs import replace

from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.root import epoch_plan
from quarkparsec.root.load import leg_plan
from quarkparsec.shard.lanes.tallies import Tallies
from tests.settings import amount
from tests.simulation.contracts import ROUTER, labelled, words
from tests.simulation.scenery import WALLETS_PER_SHARD, factory_of, ledger_of
from tests.simulation.traffic import CREATION_GAS, TRANSACTIONS_MAX, Traffic, draw_splits
from tests.simulation.wallet import wallets
from tests.simulation.world import Machines, World

NEW_ROUTER = labelled(f"{len(ROUTER)} DUP1 @code 0 CODECOPY 0 RETURN .code") + ROUTER


def router_traffic(random, splits):
    shard_count = splits.shard_count or random.choice((2, 4))
    groups = shard_count << splits.times
    people = [each for some in wallets(groups, WALLETS_PER_SHARD).values() for each in some]
    creator = random.choice(people)
    router = create_address(creator.recipient, 0)

    def draw(wallet, nonce):
        group, value = random.randrange(groups), random.choice((0, 0, 5))
        if random.random() < 0.2:
            data = words(factory_of(group), random.randrange(9), value, random.randrange(2))
        else:
            payee, watched = random.choice(people).recipient, random.choice((0, router))
            data = words(ledger_of(group), payee, value, int(random.random() < 0.1), watched)
        listed = (PLACEMENT,) if random.random() < 0.15 else ()
        return wallet.sign(nonce, router, value, data, CREATION_GAS, listed=listed)

    length = min(10, TRANSACTIONS_MAX // len(people))
    rows = {each.recipient: [draw(each, nonce) for nonce in range(length)] for each in people}
    rows[creator.recipient][0] = creator.sign(0, None, 0, NEW_ROUTER, CREATION_GAS)
    return Traffic(shard_count, rows, splits=splits.times)


@pytest.fixture
def summed(monkeypatch):
    """Gives each epoch random legs, however few its calls are. Counts the calls that these execute."""
    found, note = set(), Tallies.note

    def plan(census, participants, present, rotation, calls_min):
        random = Random(rotation)
        legs = random.sample(sorted(present), random.randint(1, len(present)))
        busy = {it: replace(each, calls=100 * each.calls) for it, each in census.items()}
        return leg_plan.plan_legs(busy, participants, legs, rotation, calls_min)

    def noting(tallies, call, took_ms, summed=None, **named):
        found.update([call.hash] if summed else [])
        note(tallies, call, took_ms, summed, **named)

    def run(seed, traffic):
        try:
            World(seed, Machines(), None, traffic, may_change_rules=True).run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        return len(found)

    monkeypatch.setattr(Tallies, "note", noting)
    monkeypatch.setattr(epoch_plan, "plan_legs", plan)
    return run


def test_legs_change_no_result_of_calls_through_a_router(summed):
    seeds = range(amount("SIMULATION_SEEDS", 8, quick=3))
    counts = [summed(seed, router_traffic(Random(seed), draw_splits(seed))) for seed in seeds]
    assert counts[-1] > 10, "hardly a call has run in a leg"


@pytest.mark.slow
def test_legs_change_no_result_of_any_traffic(summed):
    counts = [summed(seed, None) for seed in range(amount("SIMULATION_SEEDS", 8))]
    assert counts[-1] > 10, "hardly a call has run in a leg"
