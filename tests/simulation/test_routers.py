"""Calls through a router get the results of one plain chain wherever they run, despite crashes, lost messages and
splits. The router is created during the run, and its callers change their targets, so many routes are wrong.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 8.
"""

from random import Random

from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.shard.lanes.predictor import Predictor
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


def test_routes_change_no_result(monkeypatch):
    main_contract, found = Predictor.main_contract, set()

    def watching(predictor, call, shard):
        if (main := main_contract(predictor, call, shard)) is not None:
            found.add(call.hash)
        return main

    monkeypatch.setattr(Predictor, "main_contract", watching)
    for seed in range(amount("SIMULATION_SEEDS", 8, quick=3)):
        traffic = router_traffic(Random(seed), draw_splits(seed))
        try:
            World(seed, Machines(), None, traffic, may_change_rules=True).run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
    assert len(found) > 10, "hardly a call has had a route"
