"""The search for logs in all shards. One block can always be read, and any other refusal names a range that works.

The shards search side by side, a page at a time. Once they have found too much together, the range is cut before the
block that exceeds the limit. Those that aren't there yet go on, because they may cut it further.
"""

from typing import Final

from quarkparsec.chain.log import LogFilter
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.limits import RPC_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.method import Client
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import RangeTooWide
from quarkparsec.jsonrpc.searches.deadline import Deadline
from quarkparsec.operator_limits import Limits
from quarkparsec.types import ShardId
from quarkparsec.wire.queries import LogRow, LogsResponse, ReadLogs

PAGE_LOGS_MIN: Final = 256
"""The shards share the limit on results, but smaller pages would take too many rounds."""

FoundLog = tuple[ShardId, LogRow]


async def search_logs(
    node: Node, client: Client, wanted: LogFilter, first: int, last: int
) -> list[FoundLog] | None:
    """Return the logs of the blocks `first` … `last` that match `wanted`, in any order. Raises RangeTooWide,
    Unavailable.

    Return None if the range is one block, whose logs have to be streamed.
    """
    recipients = list[bytes](sorted(wanted.recipients))
    topics = [list[bytes](sorted(choices or ())) for choices in wanted.topics]
    places = {ShardId(shard): (first, 0) for shard in range(node.head().shard_count)}
    results, deadline = _Results(client, node.limits, first, last), Deadline(node, first)
    while places:
        deadline.check(min(places.values())[0])
        count = max(PAGE_LOGS_MIN, node.limits.log_count // len(places) + 1)
        asked = [
            ReadLogs(shard_id, *place, results.last, recipients, topics, count)
            for shard_id, place in places.items()
        ]
        pages = dict(zip(places, await node.search(asked, LogsResponse), strict=True))
        results.add(pages)
        if first == last and results.size_bytes > RPC_RESPONSE_BYTES_MAX:
            return None
        places = {
            shard_id: page.next
            for shard_id, page in pages.items()
            if page.next is not None and page.next[0] <= results.last
        }
    if results.refusal is not None:
        raise results.refusal
    return results.found


class _Results:
    """What the shards have found in the part of the range that may still work."""

    def __init__(self, client: Client, limits: Limits, first: int, last: int) -> None:
        self.found: list[FoundLog] = []
        self.last = last
        self.refusal: RangeTooWide | None = None
        """Why the range was cut, if it was."""
        self._client: Final = client
        self._limits: Final = limits
        self._first: Final = first
        self.size_bytes = self._held_bytes = 0

    def add(self, pages: dict[ShardId, LogsResponse]) -> None:
        """Add the shards' `pages`, and shorten the range if a limit is exceeded. Raises RangeTooWide if only the
        first block is left, and Unavailable if the memory budget is exhausted.
        """
        for shard_id, page in pages.items():
            self.found += [(shard_id, row) for row in page.logs]
            self.size_bytes += page.size_bytes
        if self._first < self.last and self._why_too_large(len(self.found), self.size_bytes):
            self._cut()
        # What one block has beyond the limit is paid for with the answer, as its receipts are.
        missing_bytes = min(self.size_bytes, self._limits.log_bytes) - self._held_bytes
        if missing_bytes > 0 and not self._client.add_bytes(missing_bytes):
            raise Unavailable("too many large searches at once, try again in a moment")
        self._held_bytes += max(missing_bytes, 0)

    def _cut(self) -> None:
        self.found.sort(key=lambda pair: pair[1].epoch)
        size_bytes = 0
        for count, (_, row) in enumerate(self.found, 1):
            size_bytes += row.json_bytes
            if reason := self._why_too_large(count, size_bytes):
                self.last = max(self._first, row.epoch - 1)
                works = range(self._first, self.last + 1)
                limit = count - 1 if count > self._limits.log_count else None
                self.refusal = RangeTooWide(reason, works, limit)
                break
        if self.refusal is not None and self.last == self._first:
            raise self.refusal
        self.found = [pair for pair in self.found if pair[1].epoch <= self.last]
        self.size_bytes = sum(row.json_bytes for _, row in self.found)

    def _why_too_large(self, count: int, size_bytes: int) -> str | None:
        """Return the reason to refuse `count` results of `size_bytes`, or None if they are within the limits."""
        limits = self._limits
        if count > limits.log_count:
            return (
                f"query returned more than {limits.log_count} results; {limits.cite('rpc.logcap')}"
            )
        if size_bytes > limits.log_bytes:
            cited = limits.cite("rpc.logsizecap")
            return f"response size should not greater than {limits.log_bytes} bytes; {cited}"
        return None
