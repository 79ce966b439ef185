"""Sends logs to their subscribers, to each as fast as it reads.

A block may have more logs than fit in an outbox, and one client may want them a thousand times. So each WebSocket has
a *feed*: a queue of the pages that it is still owed, and a task that sends the next one when the last has been read.
Networks take turns page by page, and so do the feeds of a network. Nobody waits until another has all its logs.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict, deque
from collections.abc import Sequence
from functools import partial
from typing import Final, NamedTuple
from weakref import WeakValueDictionary

from cluster.gateway.port.outbox import NotificationPace, Outbox
from cluster.limits import LOG_BACKLOG_BYTES_MAX, REPEATED_LOGS_MAX
from cluster.runtime.logs import REPORT_BUG
from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.pubsub.kinds import Logs
from quarkparsec.jsonrpc.pubsub.log_pages import MatchingPages
from quarkparsec.jsonrpc.pubsub.subscriptions import Subscription, Subscriptions

log = logging.getLogger("pubsub")

_OWED_BYTES: Final = 200
"""What an entry in a queue takes."""


class OwedLogs(NamedTuple):
    """The logs of one block for one subscription."""

    subscription: Subscription[Outbox]
    wanted: LogFilter
    found: MatchingPages


class _Feed(NamedTuple):
    queue: deque[tuple[int, OwedLogs]]
    """Each entry has the size of all blocks up to its own."""
    task: asyncio.Task[None]


class LogFeeds:
    """The feeds of one gateway. A feed exists while its queue isn't empty."""

    def __init__(self, subscriptions: Subscriptions[Outbox]) -> None:
        self._subscriptions: Final = subscriptions
        self._feeds: Final[dict[Outbox, _Feed]] = {}
        self._added_bytes = 0
        """The size of all blocks until now."""
        self._pace: Final = NotificationPace()
        self._lock: Final = asyncio.Lock()
        self._locks_of_networks: Final = WeakValueDictionary[str, asyncio.Lock]()

    def add(self, block: Sequence[OwedLogs], log_count: int) -> None:
        """Queue a block with so many logs. Disconnects those that are far behind, or want them too often."""
        for outbox, feed in list(self._feeds.items()):
            if self._added_bytes - feed.queue[0][0] > LOG_BACKLOG_BYTES_MAX:
                self._drop(outbox)
        pages = {page for owed in block for page in owed.found.pages}
        self._added_bytes += sum(page.size_bytes for page in pages) + _OWED_BYTES * len(block)
        by_outbox = defaultdict[Outbox, list[OwedLogs]](list)
        for owed in block:
            by_outbox[owed.subscription.listener].append(owed)
        for outbox, some in by_outbox.items():
            if sum(owed.found.log_count for owed in some) > log_count + REPEATED_LOGS_MAX:
                self._drop(outbox)
            else:
                self._feed(outbox).queue.extend((self._added_bytes, owed) for owed in some)

    def close(self) -> None:
        """Stop all feeds."""
        for feed in self._feeds.values():
            feed.task.cancel()

    def _feed(self, outbox: Outbox) -> _Feed:
        if outbox not in self._feeds:
            task = asyncio.create_task(self._send(outbox))
            task.add_done_callback(partial(self._ended, outbox))
            self._feeds[outbox] = _Feed(deque(), task)
        return self._feeds[outbox]

    async def _send(self, outbox: Outbox) -> None:
        queue = self._feeds[outbox].queue
        network_lock = self._locks_of_networks.setdefault(outbox.network, asyncio.Lock())
        while queue:
            _, (subscription, wanted, found) = queue[0]
            for page in found.pages:
                if not await outbox.is_ready():
                    self._drop(outbox)
                    return
                async with network_lock, self._lock:
                    if self._subscriptions.has(subscription):
                        await self._pace.tell(Logs.namespace, subscription, page.reports(wanted))
            queue.popleft()
        del self._feeds[outbox]

    def _ended(self, outbox: Outbox, task: asyncio.Task[None]) -> None:
        """After a bug, disconnect the client, because it would miss something."""
        if not task.cancelled() and (fault := task.exception()) is not None:
            log.error("a feed has failed; %s", REPORT_BUG, exc_info=fault)
            self._drop(outbox)

    def _drop(self, outbox: Outbox) -> None:
        outbox.disconnect()
        if (feed := self._feeds.pop(outbox, None)) is not None:
            feed.queue.clear()
            feed.task.cancel()
