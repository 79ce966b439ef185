"""The libraries that applications use. Each program in programs/ is a test suite of its own."""

import asyncio
from typing import Any

import pytest
from web3 import AsyncWeb3, WebSocketProvider

from tests.system.clients.scene import Scene
from tests.system.clients.toolbox import KEYS, Toolbox, node_needed
from tests.system.processes.running_cluster import RunningCluster

pytestmark = [pytest.mark.processes, node_needed]


@pytest.mark.parametrize(
    ("library", "key"),
    [("ethers", KEYS[0]), ("viem", KEYS[1]), ("web3", KEYS[2])],
    ids=["ethers", "viem", "web3.js"],
)
def test_a_library_works_with_its_default_settings(
    cluster: RunningCluster, toolbox: Toolbox, library: str, key: bytes
) -> None:
    toolbox.run(cluster, library, key)


def test_libraries_are_told_the_news_over_websockets(
    cluster: RunningCluster, toolbox: Toolbox
) -> None:
    toolbox.run(cluster, "sockets", KEYS[6])


def test_web3_py_is_told_of_new_blocks_and_events(cluster: RunningCluster) -> None:
    asyncio.run(_follow(cluster))


async def _follow(cluster: RunningCluster) -> None:
    """Subscribe, pay, and wait for both notifications."""
    scene = await asyncio.to_thread(Scene, cluster, KEYS[7])
    async with AsyncWeb3(WebSocketProvider(cluster.url.replace("http", "ws"))) as w3:
        heads = await w3.eth.subscribe("newHeads")
        logs = await w3.eth.subscribe("logs", {"address": scene.token})
        receipt = await asyncio.to_thread(scene.pay)
        wanted = {heads, logs}
        async for message in w3.socket.process_subscriptions():
            wanted.discard(message["subscription"])
            if message["subscription"] == logs:
                log: Any = message["result"]
                assert log["transactionHash"].to_0x_hex() == receipt["transactionHash"]
            if not wanted:
                break
