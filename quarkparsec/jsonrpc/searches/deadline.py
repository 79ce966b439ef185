"""The time for a search that must be complete. Its refusal names the blocks that took half of that time."""

from typing import Final

from quarkparsec.jsonrpc.limits import SEARCH_TIME_MS
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import RangeTooWide


class Deadline:
    """The deadline of a search from block `first` on that begins now."""

    def __init__(self, node: Node, first: int) -> None:
        self._node: Final = node
        self._began_ms: Final = node.clock_ms()
        self._works = range(first, first + 1)

    def check(self, next_block: int, cause: str = "") -> None:
        """Raise RangeTooWide if there is no time left to search `next_block`. The first block is always finished."""
        first, taken_ms = self._works.start, self._node.clock_ms() - self._began_ms
        if next_block <= first:
            return
        if taken_ms <= SEARCH_TIME_MS / 2:
            self._works = range(first, next_block)
        elif taken_ms > SEARCH_TIME_MS:
            raise RangeTooWide(
                f"the search takes more than {SEARCH_TIME_MS // 1000} s{cause}", self._works
            )
