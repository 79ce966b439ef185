"""Transactions that may never pay are offered by contract and by arrival, and not by their tips."""

from itertools import count

import pytest
from msgspec.structs import replace

from quarkparsec.shard.candidate import HEAVY_GAS_MIN, REPEATED_MISSES, Stage
from quarkparsec.shard.txpool.debts import Costs, Debts
from quarkparsec.shard.txpool.pool import HEAVY_CANDIDATES_MAX, Pool
from quarkparsec.types import Recipient, Wei
from quarkparsec.wire.borrowing import Need
from tests.shard.txpool.senders import ALICE, BOB, KEY, RULES, add, signed

POPULAR, OTHER = Recipient(b"\xa1" * 20), Recipient(b"\xa2" * 20)


def call(pool: Pool, sender, to=POPULAR, gas_limit=HEAVY_GAS_MIN, price=100):
    transaction = replace(signed(sender, price=price, gas_limit=gas_limit), to=to)
    add(pool, transaction)
    return transaction.hash


def miss(pool: Pool, name, **more) -> None:
    """A block has abandoned runs of a transaction."""
    known = pool.find(name).candidate
    misses = known.misses + REPEATED_MISSES
    pool.follow({}, (), [replace(known.counted(needs=(Need(BOB, KEY),), misses=misses), **more)])


def line(pool: Pool, debts=None) -> list:
    """The ranked transactions, as a block is offered them."""
    offered = pool.candidates(Wei(1), 1_000, debts=debts)
    return [each.hash for each in offered if each.candidate.is_ranked]


class Crowd:
    """Calls with high tips, each of a new sender, and of a new contract unless one is named."""

    def __init__(self, to=None, gas_limit=HEAVY_GAS_MIN):
        self.pool, self._to, self._gas_limit = Pool(RULES), to, gas_limit
        self.debts = Debts()
        self._addresses = (Recipient(each.to_bytes(20, "big")) for each in count(1_000))

    def send(self, amount: int) -> list:
        return [
            call(self.pool, next(new), self._to or next(new), self._gas_limit, price=900)
            for new in [self._addresses] * amount
        ]

    def runs_before(self, name, *, newcomers: int = 0) -> int:
        """Each block has time for one run, which never pays. How many come before the next one of this call?"""
        for runs in range(1_000):
            first, costs = line(self.pool, self.debts)[0], Costs(self.debts)
            costs.note(self.pool.find(first).transaction, 10)
            self.debts.add(costs)
            miss(self.pool, first, stage=Stage.RANKED)
            if first == name:
                return runs
            self.send(newcomers)
        raise AssertionError("it starves")


@pytest.mark.parametrize("size", [20, 400])
@pytest.mark.parametrize(
    ("to", "share_before"),
    [(OTHER, 0.5), (None, 0), (None, 1), (POPULAR, 0), (POPULAR, 1)],
    ids=["amid one contract", "before many", "after many", "before its own", "after its own"],
)
def test_a_call_waits_for_few_runs_of_a_crowd_of_any_size(size, to, share_before):
    crowd = Crowd(to)
    others = crowd.send(int(size * share_before))
    ordinary = call(crowd.pool, ALICE, price=2)
    others += crowd.send(size - len(others))
    miss(crowd.pool, others[0])
    assert max([crowd.runs_before(ordinary) for _ in range(4)]) <= 5


def test_amid_calls_of_new_contracts_the_lowest_gas_limit_is_tried_first():
    crowd = Crowd(gas_limit=HEAVY_GAS_MIN + 1)
    first, *_ = crowd.send(20)
    ordinary = call(crowd.pool, ALICE, price=2)
    crowd.send(20)
    miss(crowd.pool, first)
    assert line(crowd.pool)[0] == ordinary


def test_a_stream_of_calls_of_new_contracts_does_not_starve_a_call_that_has_missed():
    crowd = Crowd()
    miss(crowd.pool, old := call(crowd.pool, ALICE, gas_limit=HEAVY_GAS_MIN + 1))
    crowd.send(2)
    miss(crowd.pool, crowd.send(1)[0])
    assert [crowd.runs_before(old, newcomers=2) for _ in range(4)] == [2, 2, 2, 2]


def test_an_order_keeps_the_first_place_until_the_call_in_it_is_served():
    crowd = Crowd(POPULAR)
    oldest, middle, newest = crowd.send(3)
    miss(crowd.pool, middle)
    assert line(crowd.pool) == [oldest, newest, middle]
    miss(crowd.pool, newest)
    assert line(crowd.pool)[0] == oldest
    crowd.pool.drop(oldest)
    assert line(crowd.pool) == [newest, middle]


def test_a_call_that_waits_for_an_absent_shard_does_not_keep_the_first_place():
    crowd = Crowd(POPULAR)
    stuck, other = crowd.send(2)
    miss(crowd.pool, stuck)
    assert line(crowd.pool) == [stuck, other]
    crowd.pool.follow({}, (), stuck={stuck})
    assert line(crowd.pool) == [other, stuck]


def test_calls_that_want_a_turn_have_a_line_of_their_own():
    crowd = Crowd(POPULAR)
    names = crowd.send(9)
    miss(crowd.pool, names[4], stage=Stage.NEEDS_TURN)
    ranks = {each.hash: each.rank for each in crowd.pool.candidates(Wei(1), 1_000)}
    assert ranks.pop(names[4]) == 0
    assert sorted(ranks.values()) == list(range(8))


def test_the_contract_with_the_least_debt_is_first():
    crowd = Crowd()
    names, costs = crowd.send(3), Costs(crowd.debts)
    miss(crowd.pool, names[0])
    for name, cost_ms in zip(names, (3, 1, 2), strict=True):
        costs.note(crowd.pool.find(name).transaction, cost_ms)
    crowd.debts.add(costs)
    assert line(crowd.pool, crowd.debts)[0] == names[1]


def test_a_heavy_call_that_keeps_missing_gets_all_heavy_calls_ranked_and_no_others():
    crowd = Crowd()
    names = crowd.send(2 * HEAVY_CANDIDATES_MAX)
    heavy = call(crowd.pool, ALICE, price=2)
    light = call(crowd.pool, BOB, gas_limit=HEAVY_GAS_MIN - 1, price=2)
    assert heavy not in [each.hash for each in crowd.pool.candidates(Wei(1), 1_000)]
    miss(crowd.pool, light)
    assert line(crowd.pool) == [light]
    crowd.pool.drop(light)
    call(crowd.pool, BOB, gas_limit=HEAVY_GAS_MIN - 1, price=3)
    miss(crowd.pool, names[0])
    assert set(line(crowd.pool)) == {*names, heavy}


def test_a_replacement_stays_ranked_and_keeps_its_misses():
    pool = Pool(RULES)
    miss(pool, call(pool, ALICE))
    replacement = pool.find(call(pool, ALICE, price=900)).candidate
    assert (replacement.is_ranked, replacement.misses) == (True, REPEATED_MISSES)


@pytest.mark.parametrize(("misses", "place"), [(1, 0), (2, 1)])
def test_the_debt_of_a_first_miss_doesnt_put_a_call_behind_others(misses, place):
    pool, debts = Pool(RULES), Debts()
    indebted, other = call(pool, ALICE), call(pool, BOB, OTHER)
    miss(pool, indebted, misses=misses, stage=Stage.RANKED)
    miss(pool, other, stage=Stage.RANKED)
    (costs := Costs(debts)).note(pool.find(indebted).transaction, 10)
    debts.add(costs)
    assert line(pool, debts).index(indebted) == place
