"""The send buffer of one WebSocket, with backpressure for its answers and notifications.

Everything goes to the transport at once, in whole frames. A client that doesn't read fills the transport's buffer,
and is disconnected

- when an answer isn't read in time, piece by piece, as over HTTP,
- when too many notifications are waiting for it, or they exceed the memory budget (quarkparsec.jsonrpc.quotas).

A client must receive a subscription's id before any of its notifications, and a long answer has several
frames that must follow each other. Until such an answer is complete, notifications are held back.
"""

import asyncio
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Final

from cluster.gateway.port.pacing import BrokenStream, limit_unsent
from cluster.limits import (
    HTTP_PIECE_BYTES,
    HTTP_PIECE_TIMEOUT_MS,
    NOTIFICATION_BYTES_AT_ONCE,
    UNREAD_LOGS_MS_MAX,
    UNREAD_NOTIFICATION_BYTES_MAX,
    UNREAD_POLL_MS,
    UNREAD_REVIEW_MS,
)
from quarkparsec.jsonrpc.limits import SMALL_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.pubsub.kinds import Namespace
from quarkparsec.jsonrpc.pubsub.reports import message, notifications
from quarkparsec.jsonrpc.pubsub.subscriptions import Subscription
from quarkparsec.jsonrpc.quotas import MemoryBudget
from quarkparsec.jsonrpc.streams import Reply, Stream
from quarkparsec.primitives.duty_cycle import rest_s


class Outbox:
    """The sending side of one WebSocket."""

    def __init__(self, transport: asyncio.Transport, budget: MemoryBudget, network: str) -> None:
        self._transport: Final = transport
        self._budget: Final = budget
        self.network: Final = network
        self._held_bytes = 0
        """The bytes that are reserved in the memory budget for unread notifications."""
        self._recheck: asyncio.TimerHandle | None = None
        """A timer that releases the reservation once the client has read them."""
        self._lock: Final = asyncio.Lock()
        """Held while an answer is sent."""
        self._holds = 0
        """The number of open `holding_notifications` contexts. If it is 0, `_held_back` is empty."""
        self._held_back: list[bytes] = []
        """Notifications that are held back."""
        self._held_back_bytes = 0
        """The total size of `_held_back`."""

    def notify(self, notifications: bytes) -> None:
        """Send the frames `notifications`, or queue them while they are held back. Disconnects a client that doesn't
        read.
        """
        if self._transport.is_closing():
            return
        if self._holds:
            self._held_back.append(notifications)
            self._held_back_bytes += len(notifications)
        else:
            self._transport.write(notifications)
        if not self._update_reservation():
            self._transport.abort()

    async def respond(self, answer: Reply) -> None:
        """Send an answer, and return when the client has read most of it. Disconnects a client that doesn't."""
        if not isinstance(answer, bytes) or len(answer) > HTTP_PIECE_BYTES:
            limit_unsent(self._transport)
        async with self._lock:
            with self.holding_notifications():
                if not isinstance(answer, bytes):
                    await self._send_stream(answer)
                elif not await self._send(message(answer)):
                    self._transport.abort()

    async def is_ready(self) -> bool:
        """Wait until the client has read most of its notifications. Returns False if it is gone, or takes too
        long."""
        waited_ms = 0
        while not self._transport.is_closing() and waited_ms < UNREAD_LOGS_MS_MAX:
            if self._unread_bytes() <= SMALL_RESPONSE_BYTES_MAX:
                return True
            pause_ms = UNREAD_POLL_MS + waited_ms // 4  # thousands may never read
            waited_ms += pause_ms
            await asyncio.sleep(pause_ms / 1000)
        return False

    @contextmanager
    def holding_notifications(self) -> Iterator[None]:
        """Hold back notifications while the context lasts."""
        self._holds += 1
        try:
            yield
        finally:
            self._holds -= 1
            if not self._holds and self._held_back:
                late, self._held_back, self._held_back_bytes = self._held_back, [], 0
                self.notify(b"".join(late))

    def disconnect(self) -> None:
        """Disconnect the client at once."""
        self._transport.abort()

    def close(self) -> None:
        """Release the reserved memory, after the connection has closed."""
        if self._recheck is not None:
            self._recheck.cancel()
        self._budget.give_back(self.network, self._held_bytes)
        self._held_bytes = 0

    async def _send(self, frames: Iterable[bytes]) -> bool:
        """Write `frames` one at a time. Return whether the client has read them in time."""
        for frame in frames:
            self._transport.write(frame)
            if not await self._wait_until_read():
                return False
        return True

    async def _send_stream(self, stream: Stream) -> None:
        """Send a streamed answer. Unless all of it is made and read in time, the client is disconnected."""
        with suppress(BrokenStream), ExitStack() as unless_complete:
            unless_complete.callback(self._transport.abort)
            piece, is_first = await anext(stream), True
            async for following in stream:
                if not await self._send(message(piece, is_first=is_first, is_last=False)):
                    return
                piece, is_first = following, False
            if await self._send(message(piece, is_first=is_first)):
                unless_complete.pop_all()

    async def _wait_until_read(self) -> bool:
        """Wait until at most one piece is unread. Returns False if that takes too long."""
        left_ms = HTTP_PIECE_TIMEOUT_MS
        while self._transport.get_write_buffer_size() > HTTP_PIECE_BYTES:
            if left_ms <= 0:
                return False
            left_ms -= UNREAD_POLL_MS
            await asyncio.sleep(UNREAD_POLL_MS / 1000)
        return True

    def _unread_bytes(self) -> int:
        return self._held_back_bytes + self._transport.get_write_buffer_size()

    def _update_reservation(self) -> bool:
        """Adjust the reservation to the size of the unread notifications. Return False if a limit doesn't allow
        that.
        """
        unread_bytes = self._unread_bytes()
        needed_bytes = unread_bytes if unread_bytes > SMALL_RESPONSE_BYTES_MAX else 0
        if needed_bytes <= self._held_bytes:
            self._budget.give_back(self.network, self._held_bytes - needed_bytes)
        elif unread_bytes > UNREAD_NOTIFICATION_BYTES_MAX or not self._budget.take(
            self.network, needed_bytes - self._held_bytes
        ):
            return False
        self._held_bytes = needed_bytes
        if needed_bytes and self._recheck is None:
            loop = asyncio.get_running_loop()
            self._recheck = loop.call_later(UNREAD_REVIEW_MS / 1000, self._recheck_reservation)
        return True

    def _recheck_reservation(self) -> None:
        self._recheck = None
        self._update_reservation()


class NotificationThrottle:
    """Limits the writing of notifications by pausing in proportion to its time: this process may be the master,
    too.
    """

    def __init__(self) -> None:
        self._written_bytes = 0
        self._worked_s = 0.0

    async def notify(
        self, namespace: Namespace, subscription: Subscription[Outbox], reports: Iterable[bytes]
    ) -> None:
        """Send `reports` to one `subscription`, and pause if much has been written. Encoding lazy reports counts as
        work.
        """
        began_s = time.monotonic()
        frames = notifications(namespace, subscription.id, reports)
        subscription.listener.notify(frames)
        self._written_bytes += len(frames)
        self._worked_s += time.monotonic() - began_s
        if self._written_bytes > NOTIFICATION_BYTES_AT_ONCE:
            worked_s, self._written_bytes, self._worked_s = self._worked_s, 0, 0.0
            await asyncio.sleep(rest_s(worked_s))
