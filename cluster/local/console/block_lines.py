"""What the launcher prints about blocks: one line for each block with transactions.

A busy cluster makes so many blocks that nobody could read them all. So after a few lines in a row, there is only one
a second, which sums up all blocks since the last one.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from rich.console import Console

from quarkparsec.jsonrpc.answers.admin import BlockSize

BLOCK_POLL_MS: Final = 250
"""How often the launcher asks for new blocks."""

BLOCK_LINES_MAX: Final = 10
"""Lines about blocks that it prints at once. After that, there is one a second."""


class BlockLines:
    """A rate limiter (token bucket) for the lines about blocks."""

    def __init__(self, now_s: float) -> None:
        self._allowed = float(BLOCK_LINES_MAX)
        """How many lines may be printed now. Invariant: 0 ≤ `_allowed` ≤ BLOCK_LINES_MAX."""
        self._since_s = now_s
        self._waiting: list[BlockSize] = []

    def take(self, blocks: Sequence[BlockSize], now_s: float) -> list[str]:
        """Add new `blocks`, and return the lines to print now."""
        self._allowed = min(BLOCK_LINES_MAX, self._allowed + now_s - self._since_s)
        self._since_s = now_s
        self._waiting += [block for block in blocks if block.transactions and not block.quiet]
        if not self._waiting or self._allowed < 1:
            return []
        if len(self._waiting) <= self._allowed:
            lines = [_line([block]) for block in self._waiting]
        else:
            lines = [_line(self._waiting)]
        self._allowed -= len(lines)
        self._waiting = []
        return lines


async def follow_blocks(
    console: Console, head: int, read_blocks: Callable[[int], Awaitable[Sequence[BlockSize]]]
) -> None:
    """Print the blocks after `head`, until the task is cancelled. `read_blocks` gives the last ones after a number.

    It asks for `head` too, because a development chain may have been reverted.
    """
    lines = BlockLines(time.monotonic())
    while True:
        await asyncio.sleep(BLOCK_POLL_MS / 1000)
        latest = await read_blocks(max(0, head - 1))
        blocks = [block for block in latest if block.number > head]
        if not latest and head > 1:
            latest = await read_blocks(0)
            head = min([head, *(block.number for block in latest[-1:])])
        head = max([head, *(block.number for block in blocks)])
        for line in lines.take(blocks, time.monotonic()):
            console.print(line, highlight=False, soft_wrap=True)


def _line(blocks: Sequence[BlockSize]) -> str:
    """Format one line for `blocks`, such as `21:07:15  block 12: 3 transactions, 63,000 gas`."""
    first, last = blocks[0].number, blocks[-1].number
    count, gas = (
        sum(block.transactions for block in blocks),
        sum(block.gas_used for block in blocks),
    )
    clock = time.strftime("%H:%M:%S", time.localtime(blocks[-1].timestamp))
    numbers = f"block {first}" if first == last else f"blocks {first} to {last}"
    return f"{clock}  {numbers}: {count:,} transaction{'' if count == 1 else 's'}, {gas:,} gas"
