"""Calls through a router get the results of one plain chain wherever they run, despite crashes, lost messages and
splits. The router is created during the run, and its callers change their targets, so many routes are wrong. The
master's routes are random.

QUARKPARSEC_SIMULATION_SEEDS runs that many seeds instead of 8.
"""

from random import Random

import pytest

from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.root.load.balancer import Balancer
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.tallies import Tallies, changes_of
from quarkparsec.wire.routing import Routes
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
def routed(monkeypatch):
    """Gives each epoch random routes, with any slots that calls have changed. Collects the calls that take one."""
    changed, targets, found = {}, {}, set()
    note, take_route = Tallies.note, Candidate.routed

    def noting(tallies, call, *more, **named):
        journal = tallies._journal
        for key in changes_of(journal, call):
            changed[journal.contracts.spread_slots.get(key, key[:20]) + key[20:]] = None
        targets[call.to or b""] = None
        note(tallies, call, *more, **named)

    def plan(_, now_ms, present, __):
        random, shards = Random(now_ms), sorted(present)
        some = random.sample([*changed][-30:], min(len(changed), random.choice((0, 2, 10))))
        return Routes(
            {each: random.choice(shards) for each in some if shards},
            {each: random.random() < 0.7 for each in [*targets][-30:] if random.random() < 0.5},
            tuple(each for each in shards if random.random() < 0.7),
        )

    def watching(candidate, *more):
        found.add(candidate.transaction.hash)
        return take_route(candidate, *more)

    def run(seed, traffic):
        changed.clear()
        targets.clear()
        try:
            World(seed, Machines(), None, traffic, may_change_rules=True).run()
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
        return len(found)

    monkeypatch.setattr(Tallies, "note", noting)
    monkeypatch.setattr(Balancer, "plan", plan)
    monkeypatch.setattr(Candidate, "routed", watching)
    return run


def test_routes_change_no_result_of_calls_through_a_router(routed):
    seeds = range(amount("SIMULATION_SEEDS", 8, quick=3))
    counts = [routed(seed, router_traffic(Random(seed), draw_splits(seed))) for seed in seeds]
    assert counts[-1] > 10, "hardly a call has had a route"


@pytest.mark.slow
def test_routes_change_no_result_of_any_traffic(routed):
    counts = [routed(seed, None) for seed in range(amount("SIMULATION_SEEDS", 8))]
    assert counts[-1] > 10, "hardly a call has had a route"
