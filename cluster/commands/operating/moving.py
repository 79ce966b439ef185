"""Moves shards, one after the other, and shows the progress of each."""

from __future__ import annotations

import asyncio
from typing import Any, Final

from rich.console import Console
from rich.progress import BarColumn, DownloadColumn, Progress, TextColumn, TimeElapsedColumn

from cluster.access.rpc_client import RpcClient
from quarkparsec.errors import Rejected
from quarkparsec.root.topology import Move
from quarkparsec.wire.moves import MoveStage

POLL_S: Final = 0.1
OVER: Final = (MoveStage.DONE.value, MoveStage.FAILED.value)


async def do_moves(admin: RpcClient, moves: tuple[Move, ...], console: Console) -> None:
    """Carry out the moves in their order. Raises Rejected at the first one that fails."""
    with _progress(console) as progress:
        for move in moves:
            begun = await admin.call("admin_moveShard", move.shard_id, move.slave)
            latest = begun["moves"][-1:]
            if [(int(each["shardId"], 16), each["to"]) for each in latest] == [
                (move.shard_id, move.slave)
            ]:
                await _watch(admin, latest[0], progress)
            await _await_leader(admin, move, progress)


async def drain_host(admin: RpcClient, host: str, console: Console) -> None:
    """Move all replicas off a host, and remove its slaves. Raises Rejected if that fails."""
    status = await admin.call("admin_status")
    for slave in status["slaves"]:
        if status["places"].get(slave["name"], {}).get("host") == host:
            await drain(admin, slave["name"], console, host_leaves=True)


async def drain(
    admin: RpcClient, name: str, console: Console, *, host_leaves: bool = False
) -> None:
    """Remove a slave from the cluster, after its shards. Raises Rejected if that fails."""
    # A gateway of release 0.9.0 takes only the name.
    await admin.call("admin_removeSlave", *((name, True) if host_leaves else (name,)))
    with _progress(console) as progress:
        while True:
            status = await admin.call("admin_status")
            if status["leaving"]["stage"] == "failed":
                raise Rejected(f"cannot remove {name}: {status['leaving']['error']}")
            if status["leaving"]["stage"] == "gone":
                return
            under_way = [move for move in status["moves"] if move["stage"] not in OVER]
            if under_way:
                await _watch(admin, under_way[-1], progress)
            await asyncio.sleep(POLL_S)


async def _await_leader(admin: RpcClient, move: Move, progress: Progress) -> None:
    """The slave has a replica. Wait until it leads the shard. Raises Rejected if it is lost meanwhile."""

    async def leads() -> bool:
        shard = (await admin.call("admin_status"))["shards"][move.shard_id]
        if any(it["name"] == move.slave and not it["connected"] for it in shard["replicas"]):
            raise Rejected(f"{move.slave} can't lead shard {move.shard_id}: it isn't connected")
        return bool(shard["slave"] == move.slave)

    if await leads():
        return
    task = progress.add_task(f"shard {move.shard_id} to {move.slave}: handing over", total=None)
    while not await leads():  # noqa: ASYNC110 - another process decides
        await asyncio.sleep(POLL_S)
    done = f"shard {move.shard_id} to {move.slave}: {MoveStage.DONE.value}"
    progress.update(task, description=done, completed=1, total=1)


async def _watch(admin: RpcClient, move: Any, progress: Progress) -> None:
    """Show the progress of a move until it is over. Raises Rejected if it fails."""
    shard_id = int(move["shardId"], 16)
    name = f"shard {shard_id} to {move['to']}"
    task = progress.add_task(name, total=None)
    while move["stage"] not in OVER:
        total = int(move["totalBytes"], 16) or None
        progress.update(
            task,
            description=f"{name}: {move['stage']}",
            completed=int(move["bytes"], 16),
            total=total,
        )
        await asyncio.sleep(POLL_S)
        move = await _latest(admin, move)
    size = int(move["totalBytes"], 16)
    progress.update(task, description=f"{name}: {move['stage']}", completed=size, total=size)
    if move["stage"] == MoveStage.FAILED.value:
        raise Rejected(f"cannot move {name}: {move['error']}")


async def _latest(admin: RpcClient, move: Any) -> Any:
    """The latest state of a move."""
    status = await admin.call("admin_status")
    same = [
        each
        for each in status["moves"]
        if (each["shardId"], each["to"]) == (move["shardId"], move["to"])
    ]
    if not same:
        raise Rejected(
            "the master has restarted and forgotten the move; check where the shard is, then run this again"
        )
    return same[-1]


def _progress(console: Console) -> Progress:
    columns = TextColumn("{task.description}"), BarColumn(), DownloadColumn(), TimeElapsedColumn()
    return Progress(*columns, console=console)
