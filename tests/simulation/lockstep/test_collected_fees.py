"""Under `collect_base_fee`, the coinbase gets all that senders pay, in every kind of leg."""

from functools import cache
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from quarkparsec.runners.block_context import BlockContext
from quarkparsec.types import home_key
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import Clients, genesis_with, send_all_scenes, user


def cluster(*, collects, follows=False):
    genesis = replace(genesis_with(4), collect_base_fee=collects)
    return Cluster(genesis, new_disks(genesis), follows=follows)


@cache
def after_all_scenes(*, collects):
    producer = cluster(collects=collects)
    send_all_scenes(producer)
    return producer


def blocks_of(producer):
    return [producer.block(number + 1) for number in range(producer.chain.head_number())]


def balances(cluster):
    return {key: row.balance for key, row in cluster.state.items() if hasattr(row, "balance")}


def place_of_coinbase(cluster):
    coinbase = cluster.genesis.coinbase
    return next(
        (shard_id, key)
        for shard_id, key in cluster.state
        if key[1:] == coinbase and shard_id == home_key(coinbase) % len(cluster.shards)
    )


@pytest.mark.slow
def test_the_coinbase_gets_all_fees_and_every_other_balance_is_as_with_burning():
    collecting, burning = (after_all_scenes(collects=collects) for collects in (True, False))
    roots = [block.root for block in blocks_of(collecting)]
    receipts = [receipt for root in roots for _, receipt in collecting.results(root.number)]
    paid = sum(receipt.gas_used * receipt.effective_gas_price for receipt in receipts)
    burned = burning.genesis.supply - burning.chain.head().supply
    assert burned == sum(root.header.gas_used * root.header.base_fee for root in roots) > 0
    assert {root.supply for root in roots} == {collecting.genesis.supply}
    coinbase = place_of_coinbase(collecting)
    assert balances(collecting) == balances(burning) | {coinbase: paid}
    assert balances(burning)[coinbase] == paid - burned


@pytest.mark.slow
def test_a_follower_collects_the_same():
    producer, follower = after_all_scenes(collects=True), cluster(collects=True, follows=True)
    assert follower.follow(blocks_of(producer)) is None
    assert follower.state == producer.state


@pytest.mark.parametrize("collects", [False, True])
def test_a_follower_refuses_a_producer_that_ignores_the_rule(collects):
    producer = cluster(collects=collects)
    opposite = property(lambda block: block.base_fee if block.collect_base_fee else 0)
    with patch.object(BlockContext, "burned_per_gas", opposite):
        producer.send([Clients().pay(user(0), user(1).recipient)])
    refuted = cluster(collects=collects, follows=True).follow(blocks_of(producer))
    assert refuted.is_provable
