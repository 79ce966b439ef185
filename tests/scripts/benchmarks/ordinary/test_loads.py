"""The ordinary loads keep their shares, and nobody sends twice too early."""

from __future__ import annotations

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
    orders = list(Traffic(LOADS["mix"], 4, USERS).once_each())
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
    orders = [traffic.next() for _ in USERS]
    assert not traffic.has_repeated
    orders.append(traffic.next())
    assert traffic.has_repeated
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


def test_the_users_suffice_for_blocks_that_take_the_backlog_or_are_full():
    assert LOADS["pay"].users_for(epochs=9, backlog=100) == 100 + 10 * 100
    assert LOADS["pay"].users_for(epochs=9, backlog=5_000) == 5_000 + 10 * 1_428
