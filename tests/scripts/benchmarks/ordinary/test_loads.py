"""The ordinary loads keep their shares, and nobody sends twice too early."""

import shutil
from collections import Counter

import orjson
import pytest
from benchmarks.ordinary.keys import addresses, sign_orders
from benchmarks.ordinary.loads import LOADS, Kind, Traffic

USERS = addresses(200)
needs_npm = pytest.mark.skipif(shutil.which("npm") is None, reason="Uniswap comes from npm")


@needs_npm
def test_in_a_mix_each_user_sends_once_and_the_kinds_have_their_shares():
    orders = Traffic(LOADS["mix"], 4, USERS).orders(200)
    assert sorted(each.user for each in orders) == list(range(200))
    assert Counter(each.kind for each in orders[:100]) == {
        Kind.PAYMENT: 30,
        Kind.SPREAD_TOKEN: 20,
        Kind.MANY_TOKENS: 25,
        Kind.WETH_PAIRS: 15,
        Kind.HOT_PAIR: 10,
    }


def test_a_user_comes_back_after_all_others_and_payees_never_do():
    traffic = Traffic(LOADS["pay"], 4, USERS)
    orders = traffic.orders(201)
    assert {order.unsigned.nonce for order in orders[:-1]} == {0}
    assert (orders[-1].user, orders[-1].unsigned.nonce) == (0, 1)
    assert len({each.unsigned.to for each in orders} - set(USERS)) == 201
    assert len({each.hash for each in sign_orders(orders)}) == 201


@needs_npm
@pytest.mark.parametrize(("name", "spread"), [("weth", 0), ("weth-spread", 1)])
def test_each_shard_has_four_pairs(name, spread):
    accounts = orjson.loads(Traffic(LOADS[name], 4, USERS).genesis(4))["alloc"].values()
    shards = Counter(each["shard_key"] % 4 for each in accounts if "shard_key" in each)
    assert shards == dict.fromkeys(range(4), 4)
    assert sum(each.get("spread", False) for each in accounts) == spread


def test_the_backlog_has_two_blocks_for_each_shard_unless_one_txpool_gets_it_all():
    assert [LOADS["coin"].backlog_for(shards) for shards in (1, 16)] == [4_400, 37_400]
    assert [LOADS["payroll"].backlog_for(shards) for shards in (1, 16)] == [4_400, 16_000]
