"""Requests wait for a master and for slaves that start later than the gateway."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import Endpoint, GatewayConfig
from cluster.disk.monitor import disk_monitor
from cluster.gateway import startup
from cluster.gateway.process import serve
from cluster.gateway.startup import Startup
from cluster.master.process import run_master
from cluster.slave.process import run_slave
from quarkparsec.wire.health import DiskState
from tests.cluster.free_port import free_port
from tests.cluster.one_loop import ALICE, BOB, make_identity, settled, transfer
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S

ON_SLAVE_0, ON_SLAVE_1 = "0x" + "00" * 20, "0x" + "00" * 19 + "01"


class Starting:
    """A gateway that listens, and the other processes, which a scene starts and stops."""

    def __init__(self, identity: Identity, session: aiohttp.ClientSession) -> None:
        self.identity, self._session = identity, session
        self._running: dict[str, tuple[asyncio.Event, asyncio.Task[None]]] = {}
        self._url = ""

    async def listen(self) -> None:
        host, stop, port = "127.0.0.1", asyncio.Event(), asyncio.Future[int]()
        config = GatewayConfig("gateway", host, free_port(), Endpoint(host, free_port()))
        identity = self.identity._replace(config=replace(self.identity.config, gateways=[config]))
        serving = serve(identity, config, stop, has_admin=False, on_listening=port.set_result)
        self._running["gateway"] = stop, asyncio.create_task(serving)
        self._url = f"http://{host}:{await port}"

    def start(self, *names: str) -> None:
        for name in names:
            run, stop = run_master if name == "master-0" else run_slave, asyncio.Event()
            self._running[name] = stop, asyncio.create_task(run(self.identity, name, stop))

    async def stop(self, *names: str) -> None:
        await settled()
        for name in names or list(self._running):
            stop, task = self._running.pop(name)
            stop.set()
            await task
        await settled()

    def ask(self, method: str, *params: object) -> asyncio.Task[Any]:
        """A task with the result of a call, or the message of its error."""

        async def asking() -> Any:
            request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
            async with self._session.post(self._url, json=request) as response:
                answer = await response.json()
            return answer["error"]["message"] if "error" in answer else answer["result"]

        return asyncio.create_task(asking())

    async def health(self) -> int:
        async with self._session.get(f"{self._url}/health") as response:
            return response.status


def play(folder: Path, scene: Callable[[Starting], Awaitable[None]]) -> None:
    async def run() -> None:
        async with aiohttp.ClientSession() as session, asyncio.timeout(PATIENCE_S):
            cluster = Starting(make_identity(folder), session)
            await cluster.listen()
            try:
                await scene(cluster)
            finally:
                await cluster.stop()

    run_steadily(run())


@pytest.fixture(autouse=True)
def _endless_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(startup, "START_WAIT_MS", 10**9)
    monkeypatch.setattr(startup, "START_TIMEOUT_MS", 10**9)


def test_a_request_waits_for_the_master_and_for_the_shards_that_it_needs(tmp_path: Path) -> None:
    async def scene(cluster: Starting) -> None:
        number = cluster.ask("eth_blockNumber")
        first, second = (cluster.ask("eth_getBalance", each) for each in (ON_SLAVE_0, ON_SLAVE_1))
        sent = cluster.ask("eth_sendRawTransaction", "0x" + transfer(ALICE, BOB).hex())
        logs = cluster.ask("eth_getLogs", {})
        assert await cluster.health() == 503
        cluster.start("master-0")
        assert await number == "0x0"
        cluster.start("slave-0")
        assert (await first, len(await sent), second.done()) == ("0x0", 66, False)
        cluster.start("slave-1")
        assert (await second, await logs) == ("0x0", [])

    play(tmp_path, scene)


def test_a_shard_that_has_started_is_not_waited_for_again(tmp_path: Path) -> None:
    async def scene(cluster: Starting) -> None:
        cluster.start("master-0", "slave-0")
        assert await cluster.ask("eth_getCode", ON_SLAVE_0) == "0x"
        await cluster.stop("slave-0")
        assert "slave-0" in await cluster.ask("eth_getCode", ON_SLAVE_0)

    play(tmp_path, scene)


@pytest.mark.parametrize("limit", ["START_WAIT_MS", "START_TIMEOUT_MS"])
def test_the_wait_ends_with_what_is_missing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(startup, limit, 50)

    async def scene(cluster: Starting) -> None:
        assert await cluster.ask("eth_blockNumber") == "the gateway has not reached the master yet"
        cluster.start("master-0")
        while await cluster.ask("eth_blockNumber") != "0x0":  # noqa: ASYNC110 - a client polls
            await asyncio.sleep(0.01)
        assert await cluster.ask("eth_getCode", ON_SLAVE_0) == "slave-0 can't be reached"

    play(tmp_path, scene)


def test_no_request_waits_for_a_master_in_this_process_whose_disk_is_faulty(monkeypatch):
    async def waits():
        starting = Startup()
        starting.is_starting = True
        request = asyncio.create_task(starting.until_master())
        await asyncio.sleep(0)
        return not request.done()

    assert asyncio.run(waits())
    monkeypatch.setattr(disk_monitor, "state", DiskState("it is full"))
    assert not asyncio.run(waits())
