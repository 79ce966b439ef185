"""Finds the revert data of failed transactions. No block stores it, so their shard's block is replayed.

It runs once for all its failed transactions and all clients, in a sandbox. A receipt waits only briefly for that, and
never fails because of it.
"""

import asyncio
from collections.abc import Callable, Mapping
from typing import Final

from cluster.gateway.tracing.remote_traces import RemoteTraces
from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import PrunedHistory, QuarkparsecError, Unavailable
from quarkparsec.primitives.cache import Cache
from quarkparsec.types import Hash32, ShardId

REVERT_WAIT_MS: Final = 2_000
"""How long a receipt waits for its reason. A small block runs again in milliseconds."""

REVERT_BYTES_MAX: Final = 4_096
"""Longer revert data isn't shown in a receipt. A message or a custom error has some hundred bytes."""

REASONS_MAX: Final = 8_192
"""The number of transactions whose revert data is cached: several full blocks. That is 32 MB at most, and usually 2
MB.
"""

REPLAYS_MAX: Final = 64
"""The most shard blocks that are replayed at once. Calls wait for the same sandboxes."""


class RevertData:
    """One gateway's cache of revert data, and the replays that fill it."""

    def __init__(self, traces: RemoteTraces) -> None:
        self._traces: Final = traces
        self._cached: Final = Cache[tuple[Hash32, Hash32], bytes](REASONS_MAX)
        """Revert data by the hashes of block and transaction, because a development chain may mine a transaction
        twice.
        """
        self._unreplayable: Final = Cache[tuple[Hash32, ShardId], bool](REASONS_MAX)
        """Shard blocks whose replay has failed for a permanent reason. Finding that out again could take a trace's
        whole timeout.
        """
        self._replays: Final[dict[tuple[Hash32, ShardId], asyncio.Task[None]]] = {}

    async def find(
        self,
        block: RootBlock,
        wanted: Mapping[Hash32, ShardId],
        client: str,
        pay: Callable[[], bool],
    ) -> dict[Hash32, bytes]:
        """See `Node.revert_data`."""
        missing = {
            shard_id
            for transaction_hash, shard_id in wanted.items()
            if self._cached.get((block.hash, transaction_hash)) is None
        }
        replays = [
            task
            for shard_id in sorted(missing)
            if (task := self._replay(block, shard_id, client, pay))
        ]
        if replays:  # after the timeout they continue, for later requests
            await asyncio.wait(replays, timeout=REVERT_WAIT_MS / 1000)
        return {
            transaction_hash: found
            for transaction_hash in wanted
            if (found := self._cached.get((block.hash, transaction_hash)))
        }

    def close(self) -> None:
        """Cancel all replays."""
        for task in self._replays.values():
            task.cancel()

    def _replay(
        self, block: RootBlock, shard_id: ShardId, client: str, pay: Callable[[], bool]
    ) -> asyncio.Task[None] | None:
        """Return the task that replays a shard's part of `block`, starting it if needed. Return None if the replay
        has failed before, too many are running, or the client can't `pay`.
        """
        key = block.hash, shard_id
        if key not in self._replays:
            if self._unreplayable.get(key) or len(self._replays) >= REPLAYS_MAX or not pay():
                return None
            task = self._replays[key] = asyncio.create_task(
                self._replay_and_cache(block, shard_id, client)
            )
            task.add_done_callback(lambda _: self._replays.pop(key))
        return self._replays[key]

    async def _replay_and_cache(self, block: RootBlock, shard_id: ShardId, client: str) -> None:
        """Replay a shard's part of `block`, and cache the revert data or the permanent failure."""
        try:
            found = await self._traces.revert_data(block, shard_id, client)
        except QuarkparsecError as error:
            if isinstance(error, PrunedHistory) or not isinstance(error, Unavailable):
                self._unreplayable.put((block.hash, shard_id), value=True)
            return
        for transaction_hash, output in found.items():
            self._cached.put(
                (block.hash, transaction_hash), output if len(output) <= REVERT_BYTES_MAX else b""
            )
