"""Adds a slave that has just been started to its cluster. It may not listen yet, or no master may lead just now."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Final

from cluster.access.rpc_client import RpcClient
from cluster.configuration.cluster_file import SlaveConfig
from cluster.local.directory.admin_port import read_status
from quarkparsec.errors import Rejected, Unavailable

_POLL_S: Final = 0.2


async def add_slave(
    admin: RpcClient,
    slave: SlaveConfig,
    timeout_s: float,
    advanced_s: Callable[[], float],
    on_added: Callable[[], None] = lambda: None,
) -> None:
    """Call `admin_addSlave` until `slave` is added and connected. Raises Rejected or Unavailable after `timeout_s`
    without progress.

    `advanced_s` returns the time of the latest progress. `on_added` is called once the cluster counts on the slave.
    """
    began_s = time.monotonic()
    while True:
        try:
            slaves = (await read_status(admin)).slaves
            if any(known.name == slave.name and known.connected for known in slaves):
                return
            await admin.call("admin_addSlave", slave.name, slave.host, slave.port)
            on_added()
        except (Rejected, Unavailable):
            if time.monotonic() > max(began_s, advanced_s()) + timeout_s:
                raise
        await asyncio.sleep(_POLL_S)
