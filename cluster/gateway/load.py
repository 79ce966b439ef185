"""The recent load of each shard, by which an operator moves shards. It covers a time, whatever the pace of blocks."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import QuarkparsecError, answer_of
from quarkparsec.jsonrpc.node import Node
from quarkparsec.root.load.advice import unknown
from quarkparsec.types import Epoch
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.load import Limit, LoadReport, ReadLoad

LOAD_S: Final = 600
"""The time before the head that counts. A burst of seconds is no reason to move a shard, nor is an old one."""

SAMPLED_BLOCKS_MAX: Final = 1_024
"""Blocks that are read. Ten minutes may have 30,000, so these are spread evenly over them."""

KEPT_S: Final = 1.0
"""Clients get the same answer for this long, even if it says that the master gave none."""

PATIENCE_S: Final = 1.5
"""The time for the master to answer. `status` waits a little longer than this."""


async def recent_transactions(node: Node, head: RootBlock) -> list[int]:
    """The transactions of each shard in the last LOAD_S; an estimate if that time has many blocks."""
    recent = range(await _first_since(node, head, head.header.timestamp - LOAD_S), head.number + 1)
    size = min(len(recent), SAMPLED_BLOCKS_MAX)
    sample = [Epoch(recent[index * len(recent) // size]) for index in range(size)]
    counts = [0.0] * head.shard_count
    for block in await node.root_blocks(sample):
        for shard_id in block.participants:
            parts = range(shard_id, head.shard_count, block.shard_count)  # after later splits
            for part in parts:
                counts[part] += block.summaries[shard_id].transaction_count / len(parts)
    return [round(count and count * len(recent) / size) for count in counts]


async def _first_since(node: Node, head: RootBlock, time_s: int) -> int:
    """The first kept block after block 0 that isn't older than a time, by bisection."""
    low, high = max(1, node.first_kept), int(head.number)
    while low < high:
        (block,) = await node.root_blocks([Epoch((low + high) // 2)])
        low, high = (
            (block.number + 1, high) if block.header.timestamp < time_s else (low, block.number)
        )
    return low


# A cache of the master's report on the load. All clients share one query, so no number of them loads the master.


class LoadCache:
    """The last report that one gateway process has got."""

    def __init__(self, request: Callable[[Message], Awaitable[Message]]) -> None:
        """`request` asks the leading master."""
        self._request: Final = request
        self._asking: asyncio.Task[LoadReport] | None = None
        self._kept_until_s = 0.0

    async def report(self) -> LoadReport:
        """A recent report, or one that says why there is none."""
        is_old = asyncio.get_running_loop().time() >= self._kept_until_s
        if self._asking is None or (self._asking.done() and is_old):
            self._asking = asyncio.create_task(self._ask())
        return await asyncio.shield(self._asking)  # a client that leaves doesn't end it

    async def _ask(self) -> LoadReport:
        try:
            async with asyncio.timeout(PATIENCE_S):
                return answer_of("the master", await self._request(ReadLoad()), LoadReport)
        except TimeoutError:
            return LoadReport(Limit.UNKNOWN, unknown("the master doesn't answer"))
        except QuarkparsecError as error:
            return LoadReport(Limit.UNKNOWN, unknown(str(error)))
        finally:
            self._kept_until_s = asyncio.get_running_loop().time() + KEPT_S
