"""`quarkparsec reshard`: doubles the shards until a given count, and waits for the garbage collection after each."""

import asyncio
import time
from pathlib import Path
from typing import Final

import click
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn, TimeElapsedColumn

from cluster.access.rpc_client import RpcClient
from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.moving import balance_shards
from cluster.commands.operating.planner_input import read_planner_input
from cluster.local.directory.admin_port import admin_client, read_status
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus, Resharded
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import is_shard_count

POLL_S: Final = 0.2
RETRY_TIMEOUT_S: Final = 60.0
"""How long to retry while the master doesn't answer."""

COMPLETE_PERCENT: Final = 100


@click.command(cls=Command, examples=["reshard --shards 8"])
@click.option(
    "--shards", type=int, required=True, help="Number of shards to reach, a power of two."
)
@data_dir_option
def main(shards: int, data_dir: Path) -> None:
    """Double the number of shards in a running cluster, repeatedly, until it has as many as you want.

    After each doubling, every shard deletes the entries that now belong to its other half, a few with each block.
    Meanwhile the cluster works as usual, but the next doubling has to wait. At the end, slaves without shards get
    some. Ctrl-C stops this command but not the cluster; you can run the command again. A split can't be undone.
    """
    asyncio.run(_reshard(shards, data_dir, Console()))


async def _reshard(wanted: int, data_dir: Path, console: Console) -> None:
    async with admin_client(data_dir) as admin:
        count = (await read_status(admin)).shard_count
        if not is_shard_count(wanted):
            raise Rejected(f"{wanted} is not a power of two")
        if wanted > max(count, SHARDS_MAX):  # before the first doubling, which can't be undone
            raise Rejected(f"{wanted} shards are more than the maximum of {SHARDS_MAX}")
        if wanted < count:
            raise Rejected(
                f"the cluster has {counted(count, 'shard')}; their number can only grow"
            )
        columns = TextColumn("{task.description}"), BarColumn(), TaskProgressColumn()
        with Progress(*columns, TimeElapsedColumn(), console=console) as progress:
            await _wait_for_garbage_collection(admin, progress)
            while count < wanted:
                count = Resharded.read(await admin.call("admin_reshard", 2 * count)).shard_count
                await _wait_for_garbage_collection(admin, progress)
        console.print(f"The cluster has {counted(count, 'shard')}")
        await _fill_empty_slaves(admin, console)


async def _fill_empty_slaves(admin: RpcClient, console: Console) -> None:
    """Rebalance if some slave holds no replica. A slave with only secondaries gets to lead some by itself."""
    status = await read_status_with_retries(admin)
    holders = {replica.name for shard in status.shards for replica in shard.replicas}
    if all(slave.name in holders for slave in status.slaves):
        return
    await balance_shards(admin, await read_planner_input(admin), console)


async def _wait_for_garbage_collection(admin: RpcClient, progress: Progress) -> None:
    """Show the progress of the garbage collection after a split, until all shards have finished it."""
    status = await read_status(admin)
    task = progress.add_task(
        f"{counted(status.shard_count, 'shard')}, cleaning up", total=COMPLETE_PERCENT
    )
    while (percent := status.swept_percent) < COMPLETE_PERCENT:
        progress.update(task, completed=percent)
        await asyncio.sleep(POLL_S)
        status = await read_status_with_retries(admin)
    progress.update(
        task,
        completed=COMPLETE_PERCENT,
        description=f"{counted(status.shard_count, 'shard')}, cleaned up",
    )


async def read_status_with_retries(admin: RpcClient) -> AdminStatus:
    """Return the answer to `admin_status`. Retries for `RETRY_TIMEOUT_S`, because the master may be restarting."""
    deadline = time.monotonic() + RETRY_TIMEOUT_S
    while True:
        try:
            return await read_status(admin)
        except Rejected, Unavailable:
            if time.monotonic() > deadline:
                raise
        await asyncio.sleep(POLL_S)
