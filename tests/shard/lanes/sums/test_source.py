"""Where the master's plan lets calls run, how often they run, and that each gets into a block."""

from functools import partial
from itertools import chain

import pytest

from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.shard.lanes.caches import MEMORY_EPOCHS
from quarkparsec.shard.lanes.sums import lane
from quarkparsec.shard.lanes.sums.lane import EXCHANGES_MAX
from quarkparsec.shard.lanes.sums.leg import Leg
from quarkparsec.shard.lanes.sums.source import Source
from quarkparsec.shard.txpool.debts import PAID_RUNS, Debts
from quarkparsec.wire.sums import Fate
from tests.plants import Symptom, expect
from tests.serializability.violation import require
from tests.shard.four_shards import SHARDS
from tests.shard.lanes.sums import dapps
from tests.shard.lanes.sums.dapps import MERCHANT, SPREAD_TOKEN, USERS, Do, chase, robot, transfer
from tests.shard.lanes.sums.summing_shards import SummingShards, legs_at

pytestmark = pytest.mark.slow

CROWD = [each for some in USERS.values() for each in some[:3]]
LONER = USERS[0][3]
LIGHT = {"gas_limit": 200_000}


def crowd(call_of):
    return [(each, call_of(2 + index), LIGHT) for index, each in enumerate(2 * CROWD)]


PAYMENTS = crowd(partial(transfer, MERCHANT, token=SPREAD_TOKEN))


@pytest.fixture
def runs(runs, monkeypatch):
    """Without those of the plain EVM."""
    compare = SummingShards._compare

    def uncounted(*arguments):
        before = runs.copy()
        compare(*arguments)
        runs.subtract(runs - before)

    monkeypatch.setattr(SummingShards, "_compare", uncounted)
    return runs


def practised(intents, shards=None):
    """The fourth round with these calls."""
    shards = shards or SummingShards()
    return [shards.play(*intents, plan=plan_legs) for _ in range(4)][-1]


@pytest.mark.parametrize(
    ("intents", "legs"),
    [
        pytest.param(PAYMENTS, 4, id="a merchant"),
        pytest.param(crowd(lambda _: dapps.mint()), 4, id="a counter"),
        pytest.param(crowd(lambda size: dapps.swap(1_000 * size)), 1, id="a pool"),
        pytest.param([(LONER, call, LIGHT) for _, call, _ in PAYMENTS[:18]], 4, id="one sender"),
    ],
)
def test_known_calls_run_once_and_share_a_leg_only_for_a_conflict_key(intents, legs, runs):
    played = practised(intents)
    assert (set(played.ways), set(played.statuses)) == ({"s"}, {1})
    assert len(set(played.shards)) == legs
    assert {runs[each.hash] for each in played.calls} == {1}
    assert played.exchanges <= 5


def test_each_shard_has_the_first_leg_in_turn():
    shards, firsts = SummingShards(), set()
    for _ in SHARDS:
        played = shards.play(*PAYMENTS, plan=plan_legs)
        firsts |= {it for it in SHARDS if played.settled.block(it).legs.calls[0].position == 1}
    assert firsts == set(SHARDS)


def test_a_sender_whose_calls_never_settle_soon_gets_few_exchanges(runs):
    shards, exchanges = SummingShards(), []
    shards.clock = lambda: runs.total() / 2
    usual = practised(PAYMENTS, shards).exchanges
    for start in range(1, 400, 80):
        for period in (1, 2, 3) if start > 300 else ():
            shards.caches[0].begin_block(period * MEMORY_EPOCHS)
        played = shards.play((LONER, chase(start, 40), LIGHT), *PAYMENTS)
        require(played.exchanges <= EXCHANGES_MAX, "the exchanges go on")
        assert played.ways[0] != "s"
        assert set(played.ways[1:]) == {"s"}
        assert {runs[each.hash] for each in played.calls[1:]} == {1}
        assert runs[played.calls[0].hash] <= EXCHANGES_MAX + 5
        exchanges.append(played.exchanges)
    debtors = PAID_RUNS + 4
    assert usual < debtors < exchanges[0]
    require(max(exchanges[1:4]) == debtors, "one sender slows every epoch")
    assert exchanges[4] > debtors, "its debt is forgiven"


def test_a_call_that_keeps_changing_a_shared_word_makes_the_others_run_three_times_at_most(runs):
    shards = SummingShards()
    shards.clock = lambda: runs.total() / 2
    practised(PAYMENTS, shards)
    played = shards.play((LONER, (dapps.PAYING_CHASE, b""), LIGHT | {"tip": 50}), *PAYMENTS)
    assert played.ways[0] != "s"
    assert set(played.ways[1:]) == {"s"}
    # At first, in the first closing pass, and once the call has left.
    require(max(runs[call.hash] for call in played.calls[1:]) <= 3, "the others run in every pass")
    for caches in shards.caches.values():
        caches.begin_block(shards.epoch + 1)
    debtors = [
        [call for call in played.calls if it.debts.is_debtor(call)]
        for it in shards.caches.values()
    ]
    assert [*chain(*debtors)] == played.calls[:1]


def test_a_leg_that_runs_outdated_calls_at_once_is_found(runs, monkeypatch):
    monkeypatch.setattr(Leg, "_is_too_early", lambda *_: False)
    check = test_a_call_that_keeps_changing_a_shared_word_makes_the_others_run_three_times_at_most
    expect(Symptom("the others run in every pass"), lambda _: check(runs), [0])


def test_calls_that_each_change_once_do_so_in_the_same_pass():
    shards, payer = SummingShards(), USERS[1][3]
    practised(PAYMENTS, shards)
    uncovered = LONER, transfer(payer.recipient, 20 * dapps.TOKENS, SPREAD_TOKEN), LIGHT
    payments = 12 * [(payer, transfer(MERCHANT, dapps.TOKENS, SPREAD_TOKEN), LIGHT)]
    played = shards.play(uncovered, *payments)
    assert played.statuses == [0, 1, *[0] * 11]
    assert played.exchanges <= 7


def test_a_source_without_a_pattern_fills_the_leg_although_gas_limits_are_generous():
    shards, swaps = SummingShards(gas_limit=1_000_000), [(LONER, dapps.swap(9), LIGHT)] * 15
    counts = []
    for _ in range(2):
        counts.append(shards.play(*swaps, plan=legs_at(3)).ways.count("s"))
    assert counts == [5, 15]


def test_the_calls_for_which_a_factorys_block_has_no_gas_run_in_their_senders_shards():
    shards = SummingShards(gas_limit=400_000, children_at_home=True)
    played = practised([(user, robot((Do.CREATE,)), LIGHT) for user in CROWD], shards)
    executed = [call for call, way in zip(played.calls, played.ways, strict=True) if way == "t"]
    assert len({played.settled.done(call).shard_id for call in executed}) > 1


def test_the_highest_tips_get_the_room():
    shards = SummingShards(gas_limit=400_000)
    for _ in range(2):  # these small blocks must have enough runs for a study
        practised(crowd(lambda _: dapps.swap(9)), shards)
    intents = [(it, dapps.swap(9), LIGHT | {"tip": 2 + 7 * n}) for n, it in enumerate(CROWD)]
    ways = practised(intents, shards).ways
    assert ways == "".join(sorted(ways))
    assert set(ways) == {"-", "s"}


@pytest.mark.parametrize(
    "intent",
    [
        pytest.param((chase(1, 40), LIGHT), id="unsettled"),
        pytest.param((robot((Do.CREATE,)), LIGHT), id="barred"),
        pytest.param((PAYMENTS[0][1], {"gas_limit": 400_000}), id="with a block's gas limit"),
        pytest.param((dapps.swap(5), LIGHT), id="with a conflict key"),
    ],
)
def test_no_call_starves_while_the_legs_are_full(intent):
    shards, load = (
        SummingShards(gas_limit=400_000),
        2 * crowd(lambda _: transfer(MERCHANT, 2, SPREAD_TOKEN)),
    )
    assert {"s", "-"} <= set(practised(load, shards).ways)
    rounds = (shards.play((LONER, *intent), *load, plan=plan_legs) for _ in range(8))
    require(any(each.ways[0] != "-" for each in rounds), "a call starves")


PLANTS = {
    "exchanges without a limit": (
        [(lane, "OPEN_EXCHANGES", 999), (lane, "EXCHANGES_MAX", 999)],
        "the exchanges go on",
    ),
    "no debts": ([(Debts, "add", lambda *_: None)], "one sender slows every epoch"),
}


@pytest.mark.parametrize("bug", PLANTS)
def test_a_planted_bug_lets_one_sender_hold_up_the_others(bug, runs, monkeypatch):
    patches, words = PLANTS[bug]
    for patch in patches:
        monkeypatch.setattr(*patch)
    check = test_a_sender_whose_calls_never_settle_soon_gets_few_exchanges
    expect(Symptom(words), lambda _: check(runs), [0])


def test_a_source_that_takes_no_tickets_is_found(monkeypatch):
    def settle(source, outcomes, usual=Source.apply_outcomes):
        usual(source, [(call, (min(fate, Fate.LATER), gas)) for call, (fate, gas) in outcomes])

    monkeypatch.setattr(Source, "apply_outcomes", settle)
    check = test_no_call_starves_while_the_legs_are_full
    expect(Symptom("a call starves"), lambda _: check((robot((Do.CREATE,)), LIGHT)), [0])
