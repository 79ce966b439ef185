"""Pubsub: sends notifications to the subscribers of one gateway.

Each subscription, or class of subscriptions, has a *reporter*: a task that runs while anybody has subscribed. It
encodes each report once for all of them. Reports of blocks and logs follow the chain without gaps: if a shard is
unreachable, its logs come later. Subscriptions are independent of the gateway's connections, so they outlive splits,
restarted slaves and masters.
"""

import asyncio
import logging
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple
from weakref import WeakValueDictionary

from cluster.gateway.port.monitors import ActivityMonitor, LiveNode, SupplyMonitor
from cluster.gateway.port.outbox import NotificationThrottle, Outbox
from cluster.limits import (
    ARRIVALS_POLL_MS,
    LOG_BACKLOG_BYTES_MAX,
    NOTIFICATION_RETRY_MS,
    REPEATED_LOGS_MAX,
    WATCH_MS_MAX,
    WATCH_MS_MIN,
)
from cluster.runtime.logs import REPORT_BUG
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.log import LogFilter
from quarkparsec.codec.json_text import to_json
from quarkparsec.errors import PrunedHistory, QuarkparsecError
from quarkparsec.jsonrpc.node import NewArrivals
from quarkparsec.jsonrpc.pubsub.filter_positions import FilterPosition
from quarkparsec.jsonrpc.pubsub.kinds import (
    Activity,
    Cluster,
    Heads,
    Incoming,
    Logs,
    SubscriptionKind,
    Supply,
    Syncing,
    TransactionProgress,
)
from quarkparsec.jsonrpc.pubsub.log_pages import MatchingPages, find_pages, removed_pages
from quarkparsec.jsonrpc.pubsub.reports import (
    Report,
    cluster_report,
    head_report,
    incoming_views,
    notifications,
    progress_report,
    syncing_report,
)
from quarkparsec.jsonrpc.pubsub.subscriptions import Subscription, Subscriptions
from quarkparsec.jsonrpc.views.marks import log_count
from quarkparsec.root.gaps import end_of_gap
from quarkparsec.types import Epoch

log = logging.getLogger("pubsub")


_Publish = Callable[[RootBlock, FilterPosition], Awaitable[bool]]
"""Notifies subscribers of the block at a filter position. Returns False if the block was reverted meanwhile."""


_OWED_BYTES: Final = 200
"""The memory that one entry in a feed's queue takes."""


class Publisher:
    """The subscriptions of one gateway, and the reporters for them."""

    def __init__(self, node: LiveNode) -> None:
        self._node: Final = node
        self._subscriptions: Final = Subscriptions[Outbox]()
        self._feeds: Final = LogFeeds(self._subscriptions)
        self._reporters: Final[
            dict[SubscriptionKind | type[SubscriptionKind], asyncio.Task[None]]
        ] = {}

    def close(self) -> None:
        """Stop all reporters."""
        for reporter in self._reporters.values():
            reporter.cancel()
        self._feeds.close()

    async def subscribe(
        self, outbox: Outbox, subscription_id: str, kind: SubscriptionKind
    ) -> None:
        """Start a subscription, which misses nothing from now on. Raises Unavailable if there are too many."""
        cursor: Mapping[str, int] = {}
        if isinstance(kind, Incoming) and Incoming not in self._reporters:
            cursor = (await self._node.arrivals(cursor)).place
        since = self._node.filter_positions.at(self._node.last_seen_head().number)
        self._subscriptions.add(Subscription(subscription_id, outbox, since), kind, outbox.network)
        if isinstance(kind, Syncing):
            self._start(
                kind, lambda: self._publish_changes(kind, partial(syncing_report, self._node))
            )
        elif isinstance(kind, Heads):
            self._start(Heads, lambda: self._follow(Heads, since, self._publish_head))
        elif isinstance(kind, Logs):
            self._start(Logs, lambda: self._follow(Logs, since, self._publish_logs))
        elif isinstance(kind, Incoming):
            self._start(Incoming, lambda: self._publish_incoming(cursor))
        elif isinstance(kind, TransactionProgress):
            poll = partial(progress_report, self._node, kind.transaction_hash)
            self._start(kind, lambda: self._publish_changes(kind, poll))
        elif isinstance(kind, Cluster):
            self._start(
                kind, lambda: self._publish_changes(kind, partial(cluster_report, self._node))
            )
        elif isinstance(kind, Activity):
            self._start(kind, lambda: self._publish_activity(ActivityMonitor(self._node, since)))
        elif isinstance(kind, Supply):
            self._start(kind, lambda: self._publish_changes(kind, SupplyMonitor(self._node).poll))

    def unsubscribe(self, outbox: Outbox, subscription_id: str) -> bool:
        """End a subscription. Returns False if this client has none with this id."""
        return self._subscriptions.end(outbox, subscription_id, outbox.network)

    def leave(self, outbox: Outbox) -> None:
        """End all subscriptions of the client with this `outbox`."""
        self._subscriptions.leave(outbox, outbox.network)

    # --- reporters

    def _start(
        self,
        key: SubscriptionKind | type[SubscriptionKind],
        reporter: Callable[[], Awaitable[None]],
    ) -> None:
        """Start `reporter` for `key`, a kind or a class of kinds, unless one is running."""
        if key not in self._reporters:
            task = self._reporters[key] = asyncio.create_task(self._report(key, reporter))
            task.add_done_callback(partial(self._on_done, key))

    async def _report(
        self,
        key: SubscriptionKind | type[SubscriptionKind],
        reporter: Callable[[], Awaitable[None]],
    ) -> None:
        """Run `reporter`, which returns once it has no subscribers. The next subscription then starts a new one."""
        try:
            await reporter()
        finally:
            del self._reporters[key]

    def _on_done(
        self, key: SubscriptionKind | type[SubscriptionKind], task: asyncio.Task[None]
    ) -> None:
        """If a reporter has crashed, log that and disconnect its subscribers, who would miss notifications."""
        if task.cancelled() or (error := task.exception()) is None:
            return
        log.error(
            "sending notifications failed, disconnecting their subscribers; %s",
            REPORT_BUG,
            exc_info=error,
        )
        kinds = [key] if isinstance(key, SubscriptionKind) else self._subscriptions.kinds(key)
        for kind in kinds:
            self._disconnect(kind)

    def _disconnect(self, kind: SubscriptionKind) -> None:
        """Disconnect the subscribers of a kind. They will connect again, and look for what they have missed."""
        for subscription in self._subscriptions.of(kind):
            subscription.listener.disconnect()

    async def _follow(
        self,
        kind: type[SubscriptionKind],
        reported: FilterPosition,
        publish: _Publish,
    ) -> None:
        """Call `publish` for every block after the position `reported`, as long as `kind` has subscribers."""
        while self._subscriptions.kinds(kind):
            reported = await _with_retries(partial(self._publish_next, kind, reported, publish))

    async def _publish_next(
        self,
        kind: type[SubscriptionKind],
        reported: FilterPosition,
        publish: _Publish,
    ) -> FilterPosition:
        """Wait for the block after the position `reported`, `publish` it, and return the new position.

        If the chain was rewound to before `reported`, return the position of the last remaining block instead.
        """
        filter_positions = self._node.filter_positions
        while (
            filter_positions.find(reported) == reported.epoch
            and reported.epoch >= self._node.last_seen_head().number
        ):
            await self._node.until_head_changed()
        if (kept := filter_positions.find(reported)) < reported.epoch:
            if kind is Logs:
                self._publish_removed(reported)
            return filter_positions.at(kept)
        following = filter_positions.at(Epoch(kept + 1))
        try:
            (block,) = await self._node.root_blocks([following.epoch])
            if (last := end_of_gap(block.header)) is not None:
                return following._replace(epoch=last)
            if not await publish(block, following):
                return reported
        except PrunedHistory:
            return self._skip_pruned(kind, Epoch(max(following.epoch, self._node.first_kept - 1)))
        return following

    def _skip_pruned(self, kind: type[SubscriptionKind], last: Epoch) -> FilterPosition:
        """Skip the pruned blocks up to `last`. Subscribers that miss one are disconnected, so that they notice."""
        for subscribed in self._subscriptions.kinds(kind):
            for subscription in self._audience(subscribed, last):
                subscription.listener.disconnect()
        return self._node.filter_positions.at(last)

    async def _publish_head(self, block: RootBlock, _: FilterPosition) -> bool:
        await self._publish(Heads(), [head_report(block)], block.number)
        return True

    async def _publish_logs(self, block: RootBlock, position: FilterPosition) -> bool:
        kinds = [kind for kind in self._subscriptions.kinds(Logs) if kind.covers(block.number)]
        found = await find_pages(self._node, block, {kind.wanted for kind in kinds})
        if self._node.filter_positions.find(position) < block.number:
            return False  # these may be the logs of the block that has replaced it
        owed = [
            OwedLogs(subscription, kind.wanted, found[kind.wanted])
            for kind in kinds
            if kind.wanted in found
            for subscription in self._audience(kind, block.number)
        ]
        self._feeds.add(owed, log_count(block))
        return True

    def _publish_removed(self, reported: FilterPosition) -> None:
        """Send the logs of the dropped blocks up to the position `reported` again, marked as removed."""
        kinds = self._subscriptions.kinds(Logs)
        try:
            dropped = self._node.filter_positions.dropped(reported)
        except PrunedHistory:
            for kind in kinds:
                self._disconnect(kind)
            return
        for block in dropped:
            found = removed_pages(block.removed, {kind.wanted for kind in kinds})
            owed = [
                OwedLogs(subscription, kind.wanted, found[kind.wanted])
                for kind in kinds
                if kind.wanted in found and kind.covers(block.number)
                for subscription in self._subscriptions.of(kind)
                if subscription.since.ways_back < block.ways_back.stop
            ]
            self._feeds.add(owed, len(block.removed.logs))

    async def _publish_activity(self, watch: ActivityMonitor) -> None:
        while self._subscriptions.of(Activity()):
            await self._publish(Activity(), [await _with_retries(watch.next_report)])

    async def _publish_incoming(self, cursor: Mapping[str, int]) -> None:
        """Publish every transaction that the txpools accept after `cursor`."""
        while self._subscriptions.kinds(Incoming):
            await asyncio.sleep(ARRIVALS_POLL_MS / 1000)
            new = await _with_retries(partial(self._node.arrivals, cursor))
            cursor = new.place
            for kind in self._subscriptions.kinds(Incoming):
                await self._publish(kind, await self._incoming_reports(new, full=kind.full))

    async def _incoming_reports(self, new: NewArrivals, *, full: bool) -> list[bytes]:
        def reports() -> list[bytes]:
            return list(map(to_json, incoming_views(new, full=full)))

        return await self._node.render_view(len(new.entries), reports)

    async def _publish_changes(
        self, kind: SubscriptionKind, poll: Callable[[], Awaitable[Report]]
    ) -> None:
        """Call `poll` at growing intervals, and send each subscriber of `kind` the first report and every changed
        one.
        """
        last_sent: dict[str, bytes] = {}
        pause = self._node.until_cluster_changed if isinstance(kind, Cluster) else asyncio.sleep
        pause_ms: float = WATCH_MS_MIN
        while self._subscriptions.of(kind):
            report = await _with_retries(poll)
            listening = self._subscriptions.of(kind)
            for subscription in listening:
                if last_sent.get(subscription.id) != report.encoded:
                    subscription.listener.notify(
                        notifications(kind.namespace, subscription.id, [report.encoded])
                    )
                    pause_ms = WATCH_MS_MIN
                if report.is_final:
                    self.unsubscribe(subscription.listener, subscription.id)
            last_sent = dict.fromkeys(
                (subscription.id for subscription in listening), report.encoded
            )
            await pause(pause_ms / 1000)
            pause_ms = min(pause_ms * 1.5, WATCH_MS_MAX)

    async def _publish(
        self, kind: SubscriptionKind, reports: Sequence[bytes], epoch: Epoch | None = None
    ) -> None:
        """Send `reports` to the subscribers of `kind`, with pauses: hundreds may want thousands of transactions a
        second.
        """
        pace = NotificationThrottle()
        for subscription in self._audience(kind, epoch) if reports else ():
            await pace.notify(kind.namespace, subscription, reports)

    def _audience(self, kind: SubscriptionKind, epoch: Epoch | None) -> list[Subscription[Outbox]]:
        """Return the subscriptions to `kind`. With an `epoch`, return only those that began before that block."""
        return [
            subscription
            for subscription in self._subscriptions.of(kind)
            if epoch is None or epoch > self._node.filter_positions.find(subscription.since)
        ]


async def _with_retries[Result](attempt: Callable[[], Awaitable[Result]]) -> Result:
    """Retry `attempt` until the shards that it needs are available, and return its result."""
    while True:
        try:
            return await attempt()
        except QuarkparsecError:
            await asyncio.sleep(NOTIFICATION_RETRY_MS / 1000)


class OwedLogs(NamedTuple):
    """The logs of one block for one subscription."""

    subscription: Subscription[Outbox]
    wanted: LogFilter
    found: MatchingPages


class _Feed(NamedTuple):
    """The logs that one WebSocket still has to get, and the task that sends them."""

    queue: deque[tuple[int, OwedLogs]]
    """Each entry comes with the value of `LogFeeds._added_bytes` just after its block was added."""
    task: asyncio.Task[None]


class LogFeeds:
    """Fair queuing of logs: sends them to each subscriber as fast as it reads.

    A block may have more logs than fit in an outbox, and one client may want them a thousand times. So each WebSocket
    has a *feed*: a queue of the pages that it is still owed, and a task that sends the next one when the last has
    been read. Networks take turns page by page, and so do the feeds of a network, so nobody waits until another has
    all its logs. A feed exists while its queue isn't empty.
    """

    def __init__(self, subscriptions: Subscriptions[Outbox]) -> None:
        self._subscriptions: Final = subscriptions
        self._feeds: Final[dict[Outbox, _Feed]] = {}
        self._added_bytes = 0
        """The total size of all blocks ever added. A feed's backlog is this minus the value in its first entry."""
        self._pace: Final = NotificationThrottle()
        self._lock: Final = asyncio.Lock()
        self._locks_of_networks: Final = WeakValueDictionary[str, asyncio.Lock]()

    def add(self, block: Sequence[OwedLogs], log_count: int) -> None:
        """Queue the logs of one `block`, which has `log_count` in all. Disconnects clients that are far behind, or
        that want too many copies of them.
        """
        for outbox, feed in list(self._feeds.items()):
            if self._added_bytes - feed.queue[0][0] > LOG_BACKLOG_BYTES_MAX:
                self._drop(outbox)
        pages = {page for owed in block for page in owed.found.pages}
        self._added_bytes += sum(page.size_bytes for page in pages) + _OWED_BYTES * len(block)
        by_outbox = defaultdict[Outbox, list[OwedLogs]](list)
        for owed in block:
            by_outbox[owed.subscription.listener].append(owed)
        for outbox, entries in by_outbox.items():
            if sum(owed.found.log_count for owed in entries) > log_count + REPEATED_LOGS_MAX:
                self._drop(outbox)
            else:
                self._feed(outbox).queue.extend((self._added_bytes, owed) for owed in entries)

    def close(self) -> None:
        """Stop all feeds."""
        for feed in self._feeds.values():
            feed.task.cancel()

    def _feed(self, outbox: Outbox) -> _Feed:
        if outbox not in self._feeds:
            task = asyncio.create_task(self._send(outbox))
            task.add_done_callback(partial(self._on_done, outbox))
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
                        await self._pace.notify(Logs.namespace, subscription, page.reports(wanted))
            queue.popleft()
        del self._feeds[outbox]

    def _on_done(self, outbox: Outbox, task: asyncio.Task[None]) -> None:
        """If a feed has crashed, log that and disconnect its client, who would miss logs."""
        if not task.cancelled() and (error := task.exception()) is not None:
            log.error(
                "sending logs failed, disconnecting their subscriber; %s",
                REPORT_BUG,
                exc_info=error,
            )
            self._drop(outbox)

    def _drop(self, outbox: Outbox) -> None:
        outbox.disconnect()
        if (feed := self._feeds.pop(outbox, None)) is not None:
            feed.queue.clear()
            feed.task.cancel()
