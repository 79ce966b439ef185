"""Requests that wait for a block, with real shards."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cluster.gateway.cluster_node import ClusterNode
from quarkparsec.chain.block import BodyEntry
from quarkparsec.jsonrpc.limits import BLOCK_WAITS_MAX
from quarkparsec.types import Hash32
from tests.cluster.gateway.test_cluster_node import ask
from tests.cluster.one_loop import ALICE, BOB, transfer

HOME, OTHER = "192.0.2.1", "192.0.2.2"


async def send(node: ClusterNode, nonce: int = 0) -> Hash32:
    """Send a payment of Alice's, and return its hash."""
    (sent,) = await node.submit([transfer(ALICE, BOB, nonce)])
    assert not isinstance(sent, Exception)
    return sent.transaction_hash


def test_a_request_waits_until_the_block_of_its_transaction_is_the_head(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        mined = await node.committed(await send(node), HOME, 5_000)
        assert mined is not None
        assert 0 < mined.block.epoch <= node.head().number

    ask(tmp_path, scene)


def test_nobody_waits_for_an_unknown_transaction_and_not_for_ever_for_a_queued_one(
    tmp_path: Path,
) -> None:
    async def scene(node: ClusterNode) -> None:
        async with asyncio.timeout(5):
            assert await node.committed(Hash32(bytes(32)), HOME, 60_000) is None
            queued = await send(node, nonce=1)
            assert await node.committed(queued, HOME, 50) is None
        assert isinstance(await node.find_transaction(queued), BodyEntry)

    ask(tmp_path, scene)


def test_one_client_takes_at_most_half_of_the_places(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        queued = await send(node, nonce=1)
        waiting = [
            asyncio.create_task(node.committed(queued, HOME, 60_000))
            for _ in range(BLOCK_WAITS_MAX // 2)
        ]
        await asyncio.sleep(0)
        async with asyncio.timeout(5):
            assert await node.committed(queued, HOME, 60_000) is None
            await send(node)
            assert all(await asyncio.gather(*waiting))
            assert await node.committed(queued, OTHER, 60_000) is not None

    ask(tmp_path, scene)
