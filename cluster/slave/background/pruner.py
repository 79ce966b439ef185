"""Prunes the databases of a slave in turn, whether it leads their shards or follows."""

import asyncio
import contextlib
from collections.abc import Callable
from functools import partial
from typing import Final

from cluster.disk.pruning import Pruner, Pruning
from cluster.limits import DISK_CHECK_MS
from cluster.slave.open_shard import OpenShard
from quarkparsec.errors import Unavailable
from quarkparsec.primitives.store import Reader
from quarkparsec.shard.blocks.expiry import ProofWindow, ShardPruner
from quarkparsec.state.saved_tries import epochs_with_saved_nodes
from quarkparsec.state.stored import read_first_kept

PROOF_WINDOW_INTERVAL_MS: Final = 10_000
"""How often saved tries are checked for expiry. Their window is minutes long."""

Shards = Callable[[], list[OpenShard]]
"""Returns the shards that are open."""


async def keep_pruning(shards: Shards) -> None:
    """Delete the blocks before the first kept one, until the task is cancelled."""
    await _prune_in_turn(
        shards, ShardPruner, lambda store: read_first_kept(store) > 0, DISK_CHECK_MS
    )


async def keep_proof_window(shards: Shards, window_ms: int) -> None:
    """Delete the saved tries that are older than `window_ms`, until the task is cancelled."""
    window = partial(ProofWindow, window_ms=window_ms)
    await _prune_in_turn(
        shards,
        window,
        lambda store: any(epochs_with_saved_nodes(store, 0)),
        PROOF_WINDOW_INTERVAL_MS,
    )


async def _prune_in_turn(
    shards: Shards,
    pruner: Callable[[Reader], Pruner],
    is_due: Callable[[Reader], bool],
    interval_ms: int,
) -> None:
    """Run a `pruner` on each open database in turn, for ever. Sleep for `interval_ms` when none has work.

    A database is skipped, and so needs no thread, until `is_due` first returns True for it.
    """
    prunings: dict[OpenShard, Pruning] = {}
    while True:
        has_worked = False
        prunings = {shard: prunings[shard] for shard in shards() if shard in prunings}
        for shard in shards():
            # A disk that is full or damaged is reported by its shard's machine.
            with contextlib.suppress(Unavailable), shard.in_use():
                if shard.driver.failed.done() or shard not in shards():
                    continue
                if shard not in prunings and is_due(shard.store):
                    prunings[shard] = Pruning(shard.store, pruner(shard.store))
                has_worked |= shard in prunings and await prunings[shard].run_step_and_pause(
                    shard.in_thread
                )
        if not has_worked:
            await asyncio.sleep(interval_ms / 1000)
