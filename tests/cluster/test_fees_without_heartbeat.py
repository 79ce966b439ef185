"""Prices and lifetimes on real shards, while only transactions and the operator make blocks."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from cluster.bus.identity import load_identity
from cluster.configuration.cluster_file import save_config
from cluster.gateway.cluster_node import ClusterNode
from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.types import Epoch, Stage
from tests.cluster.one_loop import ALICE, BOB, admit, make_identity, running, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.attacks.forging import typed

GWEI = 10**9


@asynccontextmanager
async def quiet_chain(folder, limits=None, **chain):
    """The node of a chain without empty blocks, and a function that sends a transaction."""
    identity = make_identity(folder, heartbeat_ms=0, confirmations=0, **chain)
    if limits:
        save_config(folder / "cluster.json", replace(identity.config, limits=limits))
        identity = load_identity(folder / "cluster.json")
    async with running(identity) as (router, admission), asyncio.timeout(PATIENCE_S):
        yield ClusterNode(identity, router, admission, "0"), lambda raw: admit(admission, raw)


async def pay(node, send, raw):
    assert await node.committed((await send(raw)).transaction_hash, "", int(1_000 * PATIENCE_S))


async def until_base_fee(node, wanted):
    while node.head().header.base_fee != wanted:
        await node.until_head_changed()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "price"),
    [("min_base_fee", 25 * GWEI), ("fixed_base_fee", 25 * GWEI), ("fixed_base_fee", 5)],
)
def test_a_block_shows_a_new_base_fee_at_once(tmp_path, rule, price):
    async def scene():
        async with quiet_chain(tmp_path) as (node, send):
            changed = await node.change_rules(
                RuleChange(Epoch(0), **{rule: price}), is_dry_run=False
            )
            # The master has made it before it answers, so a gateway only has to ask.
            await node.until_blocks(changed.block, (), "")
            assert node.head().header.base_fee == price
            assert node.head().number == changed.block
            await pay(node, send, typed(key=ALICE, tip=1, fee_cap=2 * price + 1))
            assert node.head().number == changed.block + 1

    run_steadily(scene())


def test_a_first_block_shows_a_base_fee_that_block_0_lacks(tmp_path):
    async def scene():
        async with quiet_chain(tmp_path, min_base_fee=25 * GWEI) as (node, _):
            await until_base_fee(node, 25 * GWEI)

    run_steadily(scene())


def test_a_price_below_the_usual_lowest_base_fee_is_refused(tmp_path):
    async def scene():
        async with quiet_chain(tmp_path) as (node, send):
            await pay(node, send, transfer(ALICE, BOB))
            with pytest.raises(Rejected, match=r"underpriced.* lowest base fee, 1000000$"):
                await send(typed(key=ALICE, nonce=1, tip=10, fee_cap=10**6 - 1))
            await send(typed(key=ALICE, nonce=1, tip=10, fee_cap=10**6))

    run_steadily(scene())


def test_a_transaction_expires_without_a_block(tmp_path):
    async def scene():
        async with quiet_chain(tmp_path, {"txpool.lifetime": "200ms"}) as (node, send):
            late = transfer(ALICE, BOB, nonce=1)
            await send(late)
            while (await node.transaction_status(keccak(late))).stage is not Stage.REFUSED:  # noqa: ASYNC110 - a pool tells nobody
                await asyncio.sleep(0.05)
            assert node.head().number == 0

    run_steadily(scene())
