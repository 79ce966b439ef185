"""Moves shards between slaves through the admin port, one at a time, with a progress bar for each."""

import asyncio
from typing import Final

from rich.console import Console
from rich.progress import BarColumn, DownloadColumn, Progress, TextColumn, TimeElapsedColumn

from cluster.access.rpc_client import RpcClient
from cluster.commands.operating.planner_input import PlannerInput
from cluster.hosts.progress import OVER
from cluster.hosts.status_snapshot import topology_of
from cluster.local.directory.admin_port import read_status
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.answers.admin import LastMoves, ShardMove
from quarkparsec.replication.placement.planner import next_step
from quarkparsec.root.topology import Move, Topology
from quarkparsec.wire.moves import MoveStage

POLL_S: Final = 0.1
SETTLING_S: Final = 5.0
"""How long to wait for leader transfers. They take less, unless the new leader is unable to lead."""


async def balance_shards(admin: RpcClient, inputs: PlannerInput, console: Console) -> None:
    """Carry out the planner's moves until the load in `inputs` is balanced.

    Raises Rejected at the first failure.

    Each move is planned from the current topology, because the autopilot may have moved a replica meanwhile.
    """
    snapshot = inputs.snapshot.with_topology(await settled_topology(admin))
    with _new_progress_bar(console) as progress:
        while step := next_step(snapshot, inputs.rules):
            try:
                await _move(admin, step.move, progress)
            except Rejected:
                replicas = (await settled_topology(admin)).groups[step.move.shard_id].replicas
                if {*replicas} == {*snapshot.topology.groups[step.move.shard_id].replicas}:
                    raise
            snapshot = snapshot.with_topology(await settled_topology(admin))


async def settled_topology(admin: RpcClient) -> Topology:
    """Wait up to `SETTLING_S` until each shard is led by its first replica, and return the topology."""
    for _ in range(round(SETTLING_S / POLL_S)):
        topology = topology_of(await read_status(admin))
        if all(group.leader == group.replicas[0] for group in topology.groups):
            break
        await asyncio.sleep(POLL_S)
    return topology


async def _move(admin: RpcClient, move: Move, progress: Progress) -> None:
    """Start `move`, and wait until it is complete, with its leader transfer if it has one. Raises Rejected."""
    slaves = filter(None, (move.slave, move.instead_of))
    begun = LastMoves.read(await admin.call("admin_moveShard", move.shard_id, *slaves))
    for latest in begun.moves[-1:]:
        is_this = (latest.shard_id, latest.target) == (move.shard_id, move.slave)
        if is_this and latest.stage != MoveStage.FAILED.value:
            await _watch(admin, latest, progress)
    if not move.instead_of:
        await _await_leader(admin, move, progress)


async def drain(admin: RpcClient, name: str, console: Console) -> None:
    """Move all replicas off the slave `name`, and remove it from the cluster. Raises Rejected if that fails."""
    await admin.call("admin_removeSlave", name)
    with _new_progress_bar(console) as progress:
        while True:
            status = await read_status(admin)
            if status.leaving is None:
                raise Rejected(
                    f"the master has restarted, which cancelled the removal of {name}; run this again"
                )
            if status.leaving.stage == "failed":
                raise Rejected(f"cannot remove {name}: {status.leaving.error}")
            if status.leaving.stage == "gone":
                return
            under_way = [move for move in status.moves if move.stage not in OVER]
            if under_way:
                await _watch(admin, under_way[-1], progress)
            await asyncio.sleep(POLL_S)


async def _await_leader(admin: RpcClient, move: Move, progress: Progress) -> None:
    """Wait until the target of `move`, which has a replica, leads the shard. Raises Rejected if it disconnects."""

    async def is_leader() -> bool:
        shard = (await read_status(admin)).shards[move.shard_id]
        if any(replica.name == move.slave and not replica.connected for replica in shard.replicas):
            raise Rejected(f"{move.slave} can't lead shard {move.shard_id}: it isn't connected")
        return shard.slave == move.slave

    if await is_leader():
        return
    task = progress.add_task(f"shard {move.shard_id} to {move.slave}: handing over", total=None)
    while not await is_leader():  # noqa: ASYNC110 - another process decides
        await asyncio.sleep(POLL_S)
    done = f"shard {move.shard_id} to {move.slave}: {MoveStage.DONE.value}"
    progress.update(task, description=done, completed=1, total=1)


async def _watch(admin: RpcClient, move: ShardMove, progress: Progress) -> None:
    """Show the progress of `move` until it ends. Raises Rejected if it fails."""
    shard_id = move.shard_id
    name = f"shard {shard_id} to {move.target}"
    task = progress.add_task(name, total=None)
    while move.stage not in OVER:
        total = move.total_bytes or None
        progress.update(
            task,
            description=f"{name}: {move.stage}",
            completed=move.size_bytes,
            total=total,
        )
        await asyncio.sleep(POLL_S)
        move = await _refresh_move(admin, move)
    size = move.total_bytes
    progress.update(task, description=f"{name}: {move.stage}", completed=size, total=size)
    if move.stage == MoveStage.FAILED.value:
        raise Rejected(f"cannot move {name}: {move.error}")


async def _refresh_move(admin: RpcClient, move: ShardMove) -> ShardMove:
    """Fetch the current state of `move`. Raises Rejected if the master no longer knows it."""
    status = await read_status(admin)
    same = [
        candidate
        for candidate in status.moves
        if (candidate.shard_id, candidate.target) == (move.shard_id, move.target)
    ]
    if not same:
        raise Rejected(
            "the master has restarted and lost track of the move; check where the shard is, then run this again"
        )
    return same[-1]


def _new_progress_bar(console: Console) -> Progress:
    columns = TextColumn("{task.description}"), BarColumn(), DownloadColumn(), TimeElapsedColumn()
    return Progress(*columns, console=console)
