"""Recovers the notifications of pending transactions (*arrivals*) that were lost when a slave stopped.

A slave has its arrivals only in memory (`shard.txpool.arrivals`). Each one that nobody had fetched is either offered
to a pool again, and arrives anew, or it is in a block. So when a slave stops answering or has restarted, a poll also
returns the transactions of the blocks since the last one. Some of those may have been returned before.

The state of this search is in the poll's cursor, beside the number for each slave.
"""

from collections.abc import Mapping
from typing import Final

from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.jsonrpc.block_contents import read_entries
from quarkparsec.jsonrpc.node import NewArrivals, Node
from quarkparsec.limits import ARRIVALS_BYTES_MAX
from quarkparsec.types import Epoch, Recipient
from quarkparsec.wire.queries import ArrivalsResponse

SEARCHED_BLOCKS_MAX: Final = 256
"""Blocks that one poll reads. The next one goes on from there."""

_OPEN_BLOCKS: Final = 2
"""Blocks after the head that a slave may have sealed before it stopped."""

_SEARCHED, _WANTED, _SILENT = "#searched", "#wanted", "#silent"
"""Fields of a place: the last block that needs no search, the last one that needs it, and the slaves without an
answer."""


async def with_lost_arrivals(
    node: Node, head: int, after: Mapping[str, int], answers: Mapping[str, ArrivalsResponse | None]
) -> NewArrivals:
    """Merge the slaves' `answers` to a poll at the cursor `after`, and add the transactions of blocks that may hide
    lost arrivals.

    An answer is None if its slave gave none. `head` is the latest block before the slaves were asked.
    """
    given = {slave: answer for slave, answer in answers.items() if answer is not None}
    entries = {
        arrival.raw: Recipient(arrival.sender)
        for answer in given.values()
        for arrival in answer.arrivals
    }
    silent = len(answers) - len(given)
    has_restarted = any(0 < after.get(slave, 0) < answer.first for slave, answer in given.items())
    searched, wanted = after.get(_SEARCHED, head), after.get(_WANTED, 0)
    if after and (has_restarted or silent > after.get(_SILENT, 0)):
        wanted = head + _OPEN_BLOCKS
    if searched < wanted:
        searched = await _search(node, searched, min(head, wanted), entries)
    place = {slave: answer.last for slave, answer in given.items()}
    place |= {_SEARCHED: searched if searched < wanted else head, _WANTED: wanted, _SILENT: silent}
    return NewArrivals(list(entries.items()), {**after, **place})


async def _search(node: Node, searched: int, last: int, found: dict[bytes, Recipient]) -> int:
    """Add the transactions of some blocks after `searched` to `found`. Returns the last block that is done."""
    size_bytes = 0
    for number in range(searched + 1, min(last, searched + SEARCHED_BLOCKS_MAX) + 1):
        try:
            (block,) = await node.root_blocks([Epoch(number)])
            entries = await read_entries(node, block)
        except PrunedHistory:
            return max(number, node.first_kept - 1)
        except Unavailable:  # its shard is still unavailable
            break
        found.update({entry.raw: entry.sender for entry in entries})
        searched, size_bytes = number, size_bytes + sum(len(entry.raw) for entry in entries)
        if size_bytes > ARRIVALS_BYTES_MAX:
            break
    return searched
