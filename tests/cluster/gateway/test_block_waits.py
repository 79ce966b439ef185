"""Requests that wait for a block, with real shards."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from cluster.gateway import block_waits
from cluster.gateway.cluster_node import ClusterNode
from cluster.gateway.root_tracker import RootTracker
from quarkparsec.chain.block import BodyEntry
from quarkparsec.jsonrpc.limits import BLOCK_WAITS_MAX, NAMED_BLOCK_WAITS_MAX
from quarkparsec.types import Hash32
from quarkparsec.wire.network import NetworkStatus
from quarkparsec.wire.root_queries import RootCommitted
from tests.chain.blocks import root_block, summary
from tests.cluster.gateway.node_scenes import ENDLESS_MS, HOME, OTHER, ask, send
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import make_identity, running
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

pytestmark = pytest.mark.slow


def test_a_request_waits_until_the_block_of_its_transaction_is_the_head(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        mined = await node.committed(await send(node), HOME, ENDLESS_MS)
        assert mined is not None
        assert 0 < mined.block.epoch <= node.head().number

    ask(tmp_path, scene)


def test_nobody_waits_for_an_unknown_transaction_and_not_for_ever_for_a_queued_one(
    tmp_path: Path,
) -> None:
    async def scene(node: ClusterNode) -> None:
        async with asyncio.timeout(PATIENCE_S):
            assert await node.committed(Hash32(bytes(32)), HOME, ENDLESS_MS) is None
            queued = await send(node, nonce=1)
            assert await node.committed(queued, HOME, 50) is None
        assert isinstance(await node.find_transaction(queued), BodyEntry)

    ask(tmp_path, scene)


def test_one_client_takes_at_most_half_of_the_places(tmp_path: Path) -> None:
    async def scene(node: ClusterNode) -> None:
        queued = await send(node, nonce=1)
        waiting = [
            asyncio.create_task(node.committed(queued, HOME, ENDLESS_MS))
            for _ in range(BLOCK_WAITS_MAX // 2)
        ]
        await asyncio.sleep(0)
        async with asyncio.timeout(PATIENCE_S):
            assert await node.committed(queued, HOME, ENDLESS_MS) is None
            await send(node)
            assert all(await asyncio.gather(*waiting))
            assert await node.committed(queued, OTHER, ENDLESS_MS) is not None

    ask(tmp_path, scene)


NEXT, LATER = root_block(1, summary(0)), root_block(2, summary(0))


def with_still_chain(
    folder: Path, scene: Callable[[ClusterNode, RootTracker], Awaitable[None]], *, follows: bool
) -> None:
    """Run a scene at block 0. The gateway is told its role, and a follower's blocks come from the scene."""

    async def run() -> None:
        identity = make_identity(folder, heartbeat_ms=0, confirmations=0)
        async with running(identity) as (router, admission), asyncio.timeout(PATIENCE_S):
            # Before the master's first lease, `refresh` returns without waiting.
            await until(lambda: router.root._lease.gateways > 0)
            router.root.apply_notice(NetworkStatus(follows=follows))
            await scene(ClusterNode(identity, router, admission, "test"), router.root)

    run_steadily(run())


@pytest.fixture
def _endless_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(block_waits, "NAMED_BLOCK_WAIT_MS", ENDLESS_MS)


@pytest.mark.usefixtures("_endless_waits")
def test_a_follower_waits_for_a_block_that_is_named_by_number_or_by_hash(tmp_path: Path) -> None:
    async def scene(node: ClusterNode, root: RootTracker) -> None:
        async def head_after(number: int, *hashes: Hash32) -> int:
            await node.until_blocks(number, hashes, HOME)
            return node.head().number

        asked = [(0, node.head().hash), (1,), (0, NEXT.hash), (2,), (1, LATER.hash)]
        waiting = [asyncio.create_task(head_after(*each)) for each in asked]
        for block in (NEXT, LATER):
            for _ in range(3):  # the master has answered their questions by then
                await root.refresh()
            root.apply_notice(RootCommitted(block.encode()))
        assert await asyncio.gather(*waiting) == [0, 1, 1, 2, 2]

    with_still_chain(tmp_path, scene, follows=True)


def test_a_follower_gives_up_on_a_block_that_never_comes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(block_waits, "NAMED_BLOCK_WAIT_MS", 20)

    async def scene(node: ClusterNode, _: RootTracker) -> None:
        await node.until_blocks(1, [NEXT.hash], HOME)
        assert node.head().number == 0

    with_still_chain(tmp_path, scene, follows=True)


@pytest.mark.usefixtures("_endless_waits")
def test_a_producer_does_not_wait_for_a_block_that_it_has_not_made(tmp_path: Path) -> None:
    async def scene(node: ClusterNode, _: RootTracker) -> None:
        await node.until_blocks(1, [NEXT.hash], HOME)
        assert node.head().number == 0

    with_still_chain(tmp_path, scene, follows=False)


@pytest.mark.usefixtures("_endless_waits")
def test_a_producers_gateway_waits_for_a_notice_that_is_on_its_way(tmp_path: Path) -> None:
    async def scene(node: ClusterNode, root: RootTracker) -> None:
        asyncio.get_running_loop().call_soon(root.apply_notice, RootCommitted(NEXT.encode()))
        await node.until_blocks(1, [], HOME)
        assert node.head().number == 1

    with_still_chain(tmp_path, scene, follows=False)


@pytest.mark.usefixtures("_endless_waits")
def test_one_client_takes_at_most_half_of_the_places_for_named_blocks(tmp_path: Path) -> None:
    async def scene(node: ClusterNode, root: RootTracker) -> None:
        clients = [HOME] * (NAMED_BLOCK_WAITS_MAX // 2) + [OTHER]
        waiting = [asyncio.create_task(node.until_blocks(1, [], each)) for each in clients]
        await root.refresh()
        await node.until_blocks(1, [], HOME)
        assert not any(each.done() for each in waiting)
        root.apply_notice(RootCommitted(NEXT.encode()))
        await asyncio.gather(*waiting)
        again = asyncio.create_task(node.until_blocks(2, [], HOME))
        await root.refresh()
        assert not again.done()
        again.cancel()

    with_still_chain(tmp_path, scene, follows=True)
