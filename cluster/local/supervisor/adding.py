"""Adds a slave that has just been started to its cluster. It may not listen yet, or no master may lead just now."""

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
    """Call `admin_addSlave` until `slave` is added and connected, and wait for its first report to the master. Raises
    Rejected or Unavailable after `timeout_s` without progress.

    `advanced_s` returns the time of the latest progress. `on_added` is called once the cluster counts on the slave.
    """
    began_s = time.monotonic()
    while True:
        try:
            status = await read_status(admin)
            if not any(known.name == slave.name and known.connected for known in status.slaves):
                await admin.call("admin_addSlave", slave.name, slave.host, slave.port)
                on_added()
            # Until its first report, the master calls the slave away, and commands wouldn't count on it.
            elif any(seen.name == slave.name and not seen.away_since for seen in status.processes):
                return
            else:
                raise Unavailable(f"{slave.name} hasn't reported to the leading master")
        except Rejected, Unavailable:
            if time.monotonic() > max(began_s, advanced_s()) + timeout_s:
                raise
        await asyncio.sleep(_POLL_S)
