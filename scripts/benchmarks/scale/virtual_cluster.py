"""The node's own master, slaves and gateways as virtual processes."""

from __future__ import annotations

import asyncio
import itertools
import os
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import aiohttp
import orjson
from msgspec.structs import replace

from benchmarks.scale.virtual.world import VirtualProcess, World
from cluster.access.rpc_client import RpcClient
from cluster.bus.identity import Identity, load_identity
from cluster.gateway.process import run_gateway
from cluster.local.directory.admin_port import admin_client
from cluster.local.supervisor.adding import add_slave
from cluster.master.process import run_master
from cluster.network.keys import DEVNET_KEY
from cluster.slave.process import run_slave
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.versions import DATA_FORMAT

HOST: Final = "127.0.0.1"
FIRST_PORT: Final = 2_000
FIRST_FOLLOWER_PORT: Final = 4_000
"""No real port is opened."""
START_POLLS_MAX: Final = 600


class VirtualCluster:
    """A master, and a shard and a gateway for each slave.

    One more gateway serves whoever watches the blocks, and its work takes no time. That in the master stays unused.
    """

    def __init__(
        self,
        world: World,
        folder: Path,
        genesis: bytes,
        slaves: int,
        joining: int = 0,
        replicas: int = 1,
        source: str = "",
    ) -> None:
        """Start the processes.

        `joining`: further slaves, for `start_joining`. Their gateways run from the start.

        `source`: the URL of a cluster that this one follows.
        """
        self._world: Final = world
        self._whole: Final = load_identity(
            _write_files(folder, genesis, slaves + joining, replicas, source)
        )
        config = replace(self._whole.config, slaves=self._whole.config.slaves[:slaves])
        if joining:
            config = replace(config, autopilot=True, max_shards=slaves + joining)
        self._identity = self._whole._replace(config=config)
        self._tasks: Final[list[asyncio.Task[None]]] = []
        _, watching, *gateways = config.gateways
        self.urls: Final = [f"http://{HOST}:{gateway.port}" for gateway in gateways]
        self.watched: Final = f"http://{HOST}:{watching.port}"
        self.processes: Final = {
            "master": [self._start(run_master, master.name) for master in config.masters],
            "slave": [self._start(run_slave, slave.name) for slave in config.slaves],
            "gateway": [self._start(run_gateway, gateway.name) for gateway in gateways],
        }
        self._start(run_gateway, watching.name, is_free=True)

    async def start_joining(self) -> None:
        """Start the further slaves, and let them join as `quarkparsec run-slave` does."""
        joining = self._whole.config.slaves[len(self._identity.config.slaves) :]
        self._identity = self._whole
        async with admin_client(self._whole.folder) as admin:
            for slave in joining:
                self._start(run_slave, slave.name)
                await add_slave(admin, slave, START_POLLS_MAX / 10, lambda: 0)

    def _start(
        self,
        run: Callable[[Identity, str, asyncio.Event], Awaitable[None]],
        name: str,
        *,
        is_free: bool = False,
    ) -> VirtualProcess:
        async def forever() -> None:
            await run(self._identity, name, asyncio.Event())

        def ended(task: asyncio.Task[None]) -> None:
            process.call_exception_handler({"message": "exited", "exception": task.exception()})

        process = VirtualProcess(self._world, name, is_free=is_free)
        self._tasks.append(process.start(forever()))
        self._tasks[-1].add_done_callback(ended)
        return process

    async def wait_until_ready(self, session: aiohttp.ClientSession) -> None:
        """Wait until all shards take part. Raises Unavailable."""
        for _ in range(START_POLLS_MAX):
            await asyncio.sleep(0.1)
            with suppress(Rejected, Unavailable):
                found = await RpcClient(session, self.watched).call("qp_getCluster")
                if all(shard["available"] for shard in found["shards"]):
                    return
        raise Unavailable("the virtual cluster did not start")


async def scrape(session: aiohttp.ClientSession, url: str) -> dict[str, float]:
    """Return the totals among the metrics of the gateway at `url`."""
    async with session.get(f"{url}/metrics") as answer:
        answer.raise_for_status()
        return totals_of(await answer.text())


def totals_of(exposition: str) -> dict[str, float]:
    """Return the counters, and the sums and counts of the histograms, without the labels of processes and shards."""
    totals = defaultdict[str, float](float)
    for line in exposition.splitlines():
        series, _, value = line.rpartition(" ")
        name, _, labels = series.removesuffix("}").partition("{")
        if name.startswith("quarkparsec_") and name.endswith(("_total", "_sum", "_count")):
            kept = [
                label
                for label in labels.split(",")
                if not label.startswith(("process=", "shard="))
            ]
            totals[" ".join([name, *kept]).strip()] += float(value)
    return dict(totals)


def _write_files(folder: Path, genesis: bytes, slaves: int, replicas: int, source: str) -> Path:
    """Write a data directory, and return the path of its configuration."""
    ports = itertools.count(FIRST_FOLLOWER_PORT if source else FIRST_PORT)

    def place(**fields: object) -> dict[str, Any]:
        return {"host": HOST, "port": next(ports), **fields}

    config = {
        "genesis": "genesis.json",
        "secret": "secret",
        "token": "token",
        "format": DATA_FORMAT,
        "replicas": replicas,
        "masters": [place(name="master-0")],
        "slaves": [place(name=f"slave-{number}") for number in range(slaves)],
        "gateways": [
            place(name=f"gateway-{number}", admin=place(), page=False)
            for number in range(slaves + 2)
        ],
    }
    files = {
        "cluster.json": orjson.dumps(config | ({"follow": [source]} if source else {})),
        "genesis.json": genesis,
        "secret": os.urandom(32),
        "token": os.urandom(32).hex().encode(),
        "producer.key": (os.urandom(32) if source else DEVNET_KEY).hex().encode(),
    }
    for name, content in files.items():
        (folder / name).touch(0o600)
        (folder / name).write_bytes(content)
    return folder / "cluster.json"
