"""The processes of a development chain: the master's does everything."""

from __future__ import annotations

import asyncio
import logging
from contextlib import closing, suppress

from cluster.bus.identity import Identity
from cluster.command_line.progress import print_at_launcher
from cluster.development.disks import FolderDisks, MemoryDisks
from cluster.development.ports import keep_listening
from cluster.development.service import ChainService
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology
from cluster.gateway.process import serve
from cluster.limits import REPORT_MS
from cluster.runtime.engine import start_engine, warn_of_fallbacks
from cluster.runtime.exit_status import Removed
from cluster.runtime.tasks import until_one_ends
from quarkparsec.errors import InvalidInput

log = logging.getLogger("master")


async def run_chain(
    identity: Identity, name: str, stop: asyncio.Event, *, in_memory: bool = False
) -> None:
    """Run the chain and its first gateway until `stop`. Raises the error that has stopped the chain."""
    config = identity.config.gateway_in_master
    if config is None:
        raise InvalidInput("a development chain has one master, and a gateway in its process")
    identity.config.master(name)
    start_engine()
    warn_of_fallbacks()
    disks = MemoryDisks() if in_memory else FolderDisks(identity.folder, name)
    with closing(disks), closing(ChainService(identity, disks, print_at_launcher)) as service:
        gateway = serve(identity, config, stop, has_public=not config.own_process, local=service)
        await until_one_ends(
            [gateway, keep_listening(identity, service), _failure(service), service.watch_disk()]
        )


async def _failure(service: ChainService) -> None:
    await service.failed


async def stand_by(identity: Identity, name: str, stop: asyncio.Event) -> None:
    """What a slave does if somebody starts one: nothing, until `stop`. Raises Removed if the topology loses it."""
    identity.config.slave(name)
    path = identity.folder / name / TOPOLOGY_FILE

    def has_left() -> bool:
        """A slave gets this file when it joins, and keeps it."""
        topology = load_topology(path)
        return topology is not None and topology.slave(name) is None

    joins_again = has_left()
    log.info("%s has no work, because a development chain runs in its master's process", name)
    while not stop.is_set():
        if not has_left():
            joins_again = False
        elif not joins_again:
            raise Removed(f"{name} was removed from the cluster")
        with suppress(TimeoutError):
            async with asyncio.timeout(REPORT_MS / 1000):
                await stop.wait()
