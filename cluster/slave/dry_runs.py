"""Dry runs of waiting transactions (`shard.candidate.DryRun`). They run in the sandboxes, like calls.

A dry run is repeated while the sandboxes or other shards are too busy for it, but it always ends. If it fails, the
transaction finds out by itself what it needs, and is given up if that takes too many runs.
"""

from __future__ import annotations

import asyncio
from typing import Final

from cluster.limits import DRY_RUN_PAUSE_MS, DRY_RUN_TIMEOUT_MS, REQUEST_TIMEOUT_MS
from cluster.slave.calls import Calls
from cluster.slave.shard_host import ShardHost
from quarkparsec.calls.messages import environment_in
from quarkparsec.errors import Elsewhere, PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.shard.events import StartDryRun
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.queries import DryRunTransaction, NeedsResponse

DRY_RUNS: Final = "dry runs"
"""They take turns with the clients' calls as if they all came from one more client."""


class DryRuns:
    """The dry runs that are under way in one slave."""

    def __init__(self, calls: Calls) -> None:
        self._calls: Final = calls
        self._tasks: Final[set[asyncio.Task[None]]] = set()

    def begin(self, host: ShardHost, effect: StartDryRun) -> None:
        """Begin one, and report its result to the shard."""
        task = asyncio.get_running_loop().create_task(self._dry_run(host, effect))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def close(self) -> None:
        """Stop all dry runs."""
        for task in self._tasks:
            task.cancel()

    async def _dry_run(self, host: ShardHost, effect: StartDryRun) -> None:
        needs: tuple[Need, ...] = ()
        try:
            async with asyncio.timeout(DRY_RUN_TIMEOUT_MS / 1000):
                while (found := await self._attempt(host, effect)) is None:  # noqa: ASYNC110 - no event says when
                    await asyncio.sleep(DRY_RUN_PAUSE_MS / 1000)
                needs = found
        except (QuarkparsecError, TimeoutError):
            pass
        host.end_dry_run(effect.candidate.transaction.hash, needs)

    async def _attempt(self, host: ShardHost, effect: StartDryRun) -> tuple[Need, ...] | None:
        """What the transaction needs, or None if another attempt may find out."""
        if host.driver.failed.done():  # its database may have been closed during the pause
            return ()
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_MS / 1000):
                with host.in_use():
                    answer = await self._calls.handle(host, _query(host, effect))
        except (Elsewhere, PrunedHistory):
            return ()
        except (Unavailable, TimeoutError):
            return None
        return answer.needs if isinstance(answer, NeedsResponse) else ()


def _query(host: ShardHost, effect: StartDryRun) -> DryRunTransaction:
    transaction, frame_key = effect.candidate.transaction, effect.candidate.frame_key
    environment = environment_in(effect.block, host.state.shard_count)
    count, raw, sender = host.state.shard_count, transaction.raw, transaction.sender
    return DryRunTransaction(host.shard_id, count, raw, sender, frame_key, environment, DRY_RUNS)
