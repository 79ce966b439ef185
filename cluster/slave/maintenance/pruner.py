"""Prunes the databases of a slave in turn, whether it leads their shards or follows."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from cluster.disk.pruning import Pruning
from cluster.limits import DISK_LOOK_MS
from cluster.slave.open_shard import OpenShard
from quarkparsec.errors import Unavailable
from quarkparsec.shard.blocks.expiry import ShardPruner
from quarkparsec.state.stored import read_first_kept


async def keep_pruning(shards: Callable[[], list[OpenShard]]) -> None:
    """Run until the task is cancelled. `shards`: those that are open."""
    prunings: dict[OpenShard, Pruning] = {}
    while True:
        has_worked = False
        prunings = {
            each: prunings.get(each) or Pruning(each.store, ShardPruner(each.store))
            for each in shards()
        }
        for shard, pruning in prunings.items():
            with contextlib.suppress(
                Unavailable
            ):  # its disk is full or damaged, which its machine reports
                if _is_pruned(shard) and shard in shards():
                    has_worked |= await pruning.take_turn(shard.in_thread)
        if not has_worked:
            await asyncio.sleep(DISK_LOOK_MS / 1000)


def _is_pruned(shard: OpenShard) -> bool:
    with shard.in_use():
        return not shard.driver.failed.done() and read_first_kept(shard.store) > 0
