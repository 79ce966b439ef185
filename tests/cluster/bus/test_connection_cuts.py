"""Both ends notice that the network between them is cut, though nothing tells them, and connect again afterwards."""

import asyncio

import pytest

from cluster.bus.connection import Credentials, listen, stay_connected
from tests.cluster.bus.peers import GENESIS, MASTER, SECRET, SLAVE, Recorder
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.system.hosts.network import CLIENT, Network, address

pytestmark = pytest.mark.slow

PORT = 18_545


@pytest.mark.parametrize(("source", "target"), [(1, CLIENT), (CLIENT, 1)])
def test_a_cut_in_one_direction_ends_a_connection_until_it_is_healed(
    source: int, target: int
) -> None:
    async def scenario(network: Network) -> None:
        ends = Recorder(), Recorder()
        with network.on(1):
            server = await listen(address(1), PORT, Credentials(MASTER, SECRET, GENESIS), ends[0])
        staying = asyncio.create_task(
            stay_connected(address(1), PORT, Credentials(SLAVE, SECRET, GENESIS), ends[1])
        )
        async with asyncio.timeout(PATIENCE_S):
            await asyncio.gather(*(end.met() for end in ends))
            with network.cut(source, target):
                await asyncio.gather(*(end.connections[0].lost.wait() for end in ends))
            await asyncio.gather(*(end.met(2) for end in ends))
        staying.cancel()
        await asyncio.gather(staying, return_exceptions=True)
        server.close()

    with Network(1) as network:
        run_steadily(scenario(network))
