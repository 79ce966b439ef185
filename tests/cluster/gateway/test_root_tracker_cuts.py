"""A single master that is down makes no blocks. One on another machine that is silent may go on."""

import asyncio
from contextlib import asynccontextmanager, nullcontext

import pytest

from cluster.bus import connection
from cluster.bus.connection import listen
from cluster.configuration.cluster_file import MasterConfig
from cluster.gateway.root_tracker import RootNotices, RootTracker
from cluster.limits import MASTER_RESTART_MS, SILENCE_MS
from quarkparsec.errors import Unavailable
from quarkparsec.wire.session import Peer, Role
from tests.cluster.bus.peers import LOOPBACK, credentials
from tests.cluster.free_port import free_port
from tests.cluster.gateway.leasing_master import GATEWAY, Master, is_led, loop_ms
from tests.cluster.moving_cluster import until
from tests.cluster.steady_loop import run_steadily
from tests.system.hosts.network import CLIENT, Network, address

LONG_S = MASTER_RESTART_MS / 1000 + 1


class Pair:
    """A single master with several gateways, and the tracker of one of them."""

    def __init__(self, host: str, on_its_host) -> None:
        self.place, self._on_its_host = MasterConfig("one", host, free_port()), on_its_host
        self.master = Master()
        self.master.gateways = 2
        self.tracker = RootTracker([self.place], credentials(GATEWAY), RootNotices())

    async def start_master(self) -> None:
        me = credentials(Peer(Role.MASTER, "one"))
        with self._on_its_host():
            self.port = await listen(self.place.host, self.place.port, me, self.master)

    async def latest(self) -> int | None:
        """What a request is told; None if it is refused."""
        await self.tracker.until_head_known()
        return self.tracker.head().number if is_led(self.tracker) else None


@asynccontextmanager
async def following(host=LOOPBACK, on_its_host=nullcontext):
    pair = Pair(host, on_its_host)
    await pair.start_master()
    running = asyncio.create_task(pair.tracker.run())
    try:
        await until(lambda: pair.master.questions > 1)
        yield pair
    finally:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        pair.port.close()


@pytest.fixture
def _far(monkeypatch):
    """Loopback counts as a network."""
    monkeypatch.setattr(connection, "far_end", lambda it: it.get_extra_info("peername"))


@pytest.mark.slow
@pytest.mark.usefixtures("_far")
def test_no_block_is_the_latest_after_a_silence_until_the_master_itself_answers():
    async def scene():
        async with following() as pair:
            pair.master.answers.clear()
            pair.master.head = 8
            assert await pair.latest() is None
            with pytest.raises(Unavailable, match="the master can't be reached"):
                pair.tracker.check_head_known()
            pair.port.close()
            await asyncio.sleep(1.5)
            assert await pair.latest() is None, "it has made a block before it ended"
            pair.master.answers.set()
            await pair.start_master()
            await until(lambda: is_led(pair.tracker))
            assert await pair.latest() == 8

    run_steadily(scene())


@pytest.mark.slow
@pytest.mark.usefixtures("_far")
def test_the_last_block_of_a_master_that_is_down_stays_the_latest_until_it_is_back():
    async def scene():
        async with following() as pair:
            pair.port.close()
            began_ms = loop_ms()
            assert await pair.latest() == 7
            assert loop_ms() - began_ms > SILENCE_MS, "the first requests wait for a restart"
            await asyncio.sleep(1)
            began_ms = loop_ms()
            assert await pair.latest() == 7
            assert loop_ms() - began_ms < 100
            pair.master.head = 8
            await pair.start_master()
            assert await pair.latest() == 8

    run_steadily(scene())


@pytest.mark.usefixtures("_far")
def test_a_request_waits_for_a_master_that_restarts():
    async def scene():
        async with following() as pair:
            pair.port.close()
            request = asyncio.create_task(pair.latest())
            await asyncio.sleep(1)
            pair.master.head = 8
            await pair.start_master()
            assert await request == 8

    run_steadily(scene())


@pytest.mark.slow
@pytest.mark.parametrize("is_down", [False, True])
def test_a_gateway_that_is_cut_off_from_its_master_calls_no_block_the_latest(is_down):
    async def scene(network):
        async with following(address(1), lambda: network.on(1)) as pair:
            if is_down:
                pair.port.close()
                await asyncio.sleep(LONG_S)
            assert await pair.latest() == 7
            with network.cut_both_ways(1, CLIENT):
                pair.master.head = 8
                if is_down:
                    await pair.start_master()
                assert await pair.latest() is None
            await until(lambda: is_led(pair.tracker))
            assert await pair.latest() == 8

    with Network(1) as network:
        run_steadily(scene(network))


@pytest.mark.slow
def test_a_master_that_hangs_at_an_address_of_the_gateways_own_machine_makes_no_blocks():
    async def scene():
        async with following(address(CLIENT)) as pair:
            pair.master.answers.clear()
            assert await pair.latest() == 7

    with Network(1):
        run_steadily(scene())
