"""Finds what failed transactions have reverted with. No block stores that, so their shard's block runs again.

It runs once for all its failed transactions and all clients, in a sandbox. A receipt waits only briefly for that, and
never fails because of it.
"""

from __future__ import annotations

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
"""Transactions whose revert data is remembered: several full blocks, 32 MB at most, and usually 2."""

REPLAYS_MAX: Final = 64
"""Blocks that run again at once. Calls wait for the same sandboxes."""


class RevertData:
    """The revert data that one gateway knows, or is looking for."""

    def __init__(self, traces: RemoteTraces) -> None:
        self._traces: Final = traces
        self._known: Final = Cache[tuple[Hash32, Hash32], bytes](REASONS_MAX)
        """By the hashes of block and transaction: a development chain may mine a transaction twice."""
        self._hopeless: Final = Cache[tuple[Hash32, ShardId], bool](REASONS_MAX)
        """Blocks that can't be run again. That may have taken a trace's whole time to find."""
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
            if self._known.get((block.hash, transaction_hash)) is None
        }
        replays = [
            task for shard_id in sorted(missing) if (task := self._replay(block, shard_id, client, pay))
        ]
        if replays:  # they go on for the next request if this one gives up
            await asyncio.wait(replays, timeout=REVERT_WAIT_MS / 1000)
        return {transaction_hash: found for transaction_hash in wanted if (found := self._known.get((block.hash, transaction_hash)))}

    def close(self) -> None:
        """Stop looking."""
        for task in self._replays.values():
            task.cancel()

    def _replay(
        self, block: RootBlock, shard_id: ShardId, client: str, pay: Callable[[], bool]
    ) -> asyncio.Task[None] | None:
        """The task that runs a shard's block again, if there can be one."""
        key = block.hash, shard_id
        if key not in self._replays:
            if self._hopeless.get(key) or len(self._replays) >= REPLAYS_MAX or not pay():
                return None
            task = self._replays[key] = asyncio.create_task(self._learn(block, shard_id, client))
            task.add_done_callback(lambda _: self._replays.pop(key))
        return self._replays[key]

    async def _learn(self, block: RootBlock, shard_id: ShardId, client: str) -> None:
        try:
            found = await self._traces.revert_data(block, shard_id, client)
        except QuarkparsecError as error:
            if isinstance(error, PrunedHistory) or not isinstance(error, Unavailable):
                self._hopeless.put((block.hash, shard_id), value=True)
            return
        for transaction_hash, output in found.items():
            self._known.put((block.hash, transaction_hash), output if len(output) <= REVERT_BYTES_MAX else b"")
