"""Follows the chain block by block until all transactions are committed.

The transaction hashes of a block say which ones are committed. Asking for all receipts would cost the node more than
the load itself. At the end, one receipt is requested, that of the last transaction, because only a receipt
acknowledges a transaction.
"""

from __future__ import annotations

import asyncio
import itertools
import time
from typing import Any

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.progress import Tally
from cluster.commands.sending.asking import wait_for_receipt
from quarkparsec.errors import Rejected, Unavailable

BLOCKS_PER_BATCH = 50
POLL_S = 0.01
RECEIPT_TIMEOUT_S = 10.0


async def follow(client: RpcClient, first_block: int, tally: Tally, blocks: list[int]) -> None:
    """Watch the chain from `first_block` on until all is committed. `blocks` collects the blocks that hold a part."""
    number, last = first_block, None
    while not tally.is_done:
        new = await _blocks_from(client, number)
        for block in new:
            last = await _cross_off(block, tally, blocks) or last
        number += len(new)
        if not new:
            await asyncio.sleep(POLL_S)
    if last is not None:
        try:
            await wait_for_receipt(client, bytes.fromhex(last[2:]), POLL_S, RECEIPT_TIMEOUT_S)
        except (Rejected, Unavailable) as error:
            tally.failed("the last receipt", error)
        else:
            tally.last_committed = time.perf_counter()


async def _blocks_from(client: RpcClient, number: int) -> list[dict[str, Any]]:
    """The blocks from `number` on that exist now."""
    try:
        head = int(await client.call("eth_blockNumber"), 16)
        numbers = range(number, min(head + 1, number + BLOCKS_PER_BATCH))
        if not numbers:
            return []
        found = await client.batch(
            [("eth_getBlockByNumber", [hex(each), False]) for each in numbers]
        )
    except (Rejected, Unavailable):
        return []  # the node may come back; the load test has a time limit
    return list(itertools.takewhile(lambda block: isinstance(block, dict), found))


async def _cross_off(block: dict[str, Any], tally: Tally, blocks: list[int]) -> str | None:
    """Note the transactions of a block. Returns its last transaction if any of them is ours."""
    before = len(tally.committed)
    await tally.saw_block(block["transactions"], time.perf_counter())
    if len(tally.committed) == before:
        return None
    blocks.append(int(block["number"], 16))
    last: str = block["transactions"][-1]
    return last
