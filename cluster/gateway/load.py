"""Load figures: each shard's recent transactions, by which an operator moves shards, and the master's load report.

Transactions are counted over a fixed time, so the figures don't depend on the block rate.
"""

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
"""The length of the window, which ends at the head. A short or old burst is no reason to move a shard."""

SAMPLED_BLOCKS_MAX: Final = 1_024
"""The most blocks that are read. The window may have 30,000, so the sample is spread evenly over it."""

REPORT_CACHE_S: Final = 1.0
"""How long a load report is cached, even one that says that the master didn't answer."""

REPORT_TIMEOUT_S: Final = 1.5
"""How long the master has to answer. `quarkparsec status` waits a little longer than this."""


async def recent_transactions(node: Node, head: RootBlock) -> list[int]:
    """Count each shard's transactions in the LOAD_S before `head`, from a sample if there are many blocks."""
    recent = range(await _first_since(node, head, head.header.timestamp - LOAD_S), head.number + 1)
    size = min(len(recent), SAMPLED_BLOCKS_MAX)
    sample = [Epoch(recent[index * len(recent) // size]) for index in range(size)]
    counts = [0.0] * head.shard_count
    for block in await node.root_blocks(sample):
        for shard_id in block.participants:
            # The shards that it has become by splits.
            descendants = range(shard_id, head.shard_count, block.shard_count)
            for descendant in descendants:
                counts[descendant] += block.summaries[shard_id].transaction_count / len(
                    descendants
                )
    return [round(count and count * len(recent) / size) for count in counts]


async def _first_since(node: Node, head: RootBlock, time_s: int) -> int:
    """Find by bisection the first kept block after block 0 whose timestamp is at least `time_s`."""
    low, high = max(1, node.first_kept), int(head.number)
    while low < high:
        (block,) = await node.root_blocks([Epoch((low + high) // 2)])
        low, high = (
            (block.number + 1, high) if block.header.timestamp < time_s else (low, block.number)
        )
    return low


class LoadCache:
    """A cache of the master's load report. All clients share one query, so they can't overload the master."""

    def __init__(self, request: Callable[[Message], Awaitable[Message]]) -> None:
        """`request` asks the leading master."""
        self._request: Final = request
        self._query: asyncio.Task[LoadReport] | None = None
        self._expires_s = 0.0

    async def report(self) -> LoadReport:
        """Return a recent load report. If the master gives none, the report has an unknown limit and says why."""
        is_old = asyncio.get_running_loop().time() >= self._expires_s
        if self._query is None or (self._query.done() and is_old):
            self._query = asyncio.create_task(self._fetch())
        return await asyncio.shield(self._query)  # other clients share the query

    async def _fetch(self) -> LoadReport:
        try:
            async with asyncio.timeout(REPORT_TIMEOUT_S):
                return answer_of("the master", await self._request(ReadLoad()), LoadReport)
        except TimeoutError:
            return LoadReport(Limit.UNKNOWN, unknown("the master doesn't answer"))
        except QuarkparsecError as error:
            return LoadReport(Limit.UNKNOWN, unknown(str(error)))
        finally:
            self._expires_s = asyncio.get_running_loop().time() + REPORT_CACHE_S
