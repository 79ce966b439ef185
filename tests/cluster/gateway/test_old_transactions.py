"""An old transaction and its receipt come from one shard, and say the same as their root block."""

import asyncio
from contextlib import nullcontext

import pytest

from cluster.gateway.cluster_node import ClusterNode
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.methods.eth.transactions import (
    get_transaction_by_hash,
    get_transaction_receipt,
)
from tests.cluster.gateway.node_scenes import ENDLESS_MS, HOME
from tests.cluster.one_loop import KEYS, make_identity, running, transfer
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow

CLIENT = Client(HOME, lambda _: True, lambda _: True, nullcontext())


async def answers(node, hashes):
    return [
        (
            await get_transaction_by_hash(node, each),
            await get_transaction_receipt(node, CLIENT, each),
        )
        for each in hashes
    ]


@pytest.mark.parametrize("shard_count", [1, 4])
def test_an_old_receipt_needs_no_root_block(tmp_path, monkeypatch, shard_count):
    monkeypatch.setattr("quarkparsec.shard.blocks.recent.TRANSACTIONS_MAX", 1)
    identity = make_identity(tmp_path, slave_count=1, shard_count=shard_count)
    raws = [transfer(key, payee, nonce) for key in KEYS for nonce, payee in enumerate(KEYS[:4])]
    hashes = list(map(keccak, raws))

    async def scene():
        async with running(identity) as (router, admission):
            node = ClusterNode(identity, router, admission, "test")
            await node.submit(raws)
            assert all(
                await asyncio.gather(
                    *(node.committed(each, each.hex(), ENDLESS_MS) for each in hashes)
                )
            )
            with monkeypatch.context() as patch:
                patch.setattr(
                    "quarkparsec.shard.blocks.store.BlockStore.inclusion", lambda *_: b""
                )
                from_root_blocks = await answers(node, hashes)
            monkeypatch.delattr(ClusterNode, "root_blocks")
            assert await answers(node, hashes) == from_root_blocks
            places = {
                (view["blockNumber"], view["transactionIndex"]) for view, _ in from_root_blocks
            }
            assert len(places) == len(raws)

    run_steadily(scene())
