"""Least connections: of the processes that share a listening socket, the one with the fewest accepts the next.

The kernel would give nearly all of a client's pooled connections to whichever process wakes first. So the others wait
for the one whose turn it is, but only for ACCEPT_TURN_TIMEOUT_MS. Then every process accepts until the queue is
empty, except one that is full: it would evict a connection for which another process has room. A process that has
written no heartbeat in that time has died or hangs, and is skipped until its next heartbeat.
"""

import asyncio
import contextlib
import select
import socket
from collections.abc import Callable
from typing import Final

from cluster.disk.open_files import allow_connections
from cluster.gateway.port.shared_port import PortShare
from cluster.runtime.driver import now_ms

ACCEPT_TURN_TIMEOUT_MS: Final = 100
"""How long a process waits for the one whose turn it is: longer than one iteration of a busy event loop."""

ACCEPTS_AT_ONCE: Final = 16
"""Connections that are accepted before the event loop gets a turn, so that a flood of them doesn't hold up
requests."""

_POLL_S: Final = 0.001
_IDLE_HEARTBEAT_S: Final = 1.0
"""The heartbeat interval of an idle process. Without it, a skipped process might never be woken, because the others
accept every connection first.
"""


class Acceptor:
    """Accepts connections for one process until it is closed. It must be created on a running event loop."""

    def __init__(
        self,
        share: PortShare,
        protocol: Callable[[], asyncio.BaseProtocol],
        count: Callable[[], int],
    ) -> None:
        """`count` returns how many connections of `protocol` are open."""
        self._listener: Final = share.listener
        self._board: Final = share.scoreboard
        self._protocol: Final = protocol
        self._count: Final = count
        self._connections_max: Final = allow_connections()
        self._loop: Final = asyncio.get_running_loop()
        self._opening: Final[set[asyncio.Task[None]]] = set()
        self._skipped_at_ms: Final = [0] * share.scoreboard.processes
        """By process, its last heartbeat at the time when it was skipped. Process p takes part if heartbeats_ms[p] >
        _skipped_at_ms[p].
        """
        self._queue: Final = select.poll()
        self._queue.register(self._listener, select.POLLIN)
        self._listener.setblocking(False)
        self.recount()
        self._heartbeat()
        self._task: Final = self._loop.create_task(self._run())

    def close(self) -> None:
        """Stop accepting, and leave new connections to the other processes."""
        self._task.cancel()
        self._loop.remove_reader(self._listener)
        self._board.heartbeats_ms[self._board.column] = 0
        self._listener.close()

    async def wait_closed(self) -> None:
        """Wait until the connections that were already accepted have their protocols."""
        if self._opening:
            await asyncio.wait(self._opening)

    def recount(self) -> None:
        """Publish this process's number of connections on the scoreboard."""
        self._board.connections[self._board.column] = self._count() + len(self._opening)

    async def _run(self) -> None:
        while True:
            await self._until_connection_pending()
            began_ms = self._heartbeat()
            while self._queue.poll(0):
                patience_began_ms = self._heartbeat() - ACCEPT_TURN_TIMEOUT_MS
                is_overdue = patience_began_ms >= began_ms
                if is_overdue:
                    self._skip_processes_silent_since(patience_began_ms)
                accepted = 0
                while accepted < ACCEPTS_AT_ONCE and self._may_accept(is_overdue=is_overdue):
                    if not self._accept():
                        break
                    accepted += 1
                await asyncio.sleep(0 if accepted == ACCEPTS_AT_ONCE else _POLL_S)

    async def _until_connection_pending(self) -> None:
        """Wait until a connection is pending, but at most until the next heartbeat is due."""
        is_readable = asyncio.Event()
        self._loop.add_reader(self._listener, is_readable.set)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_IDLE_HEARTBEAT_S):
                await is_readable.wait()
        self._loop.remove_reader(self._listener)

    def _heartbeat(self) -> int:
        """Publish a heartbeat on the scoreboard, and return its time."""
        self._board.heartbeats_ms[self._board.column] = at_ms = now_ms()
        return at_ms

    def _skip_processes_silent_since(self, since_ms: int) -> None:
        for column, heartbeat_ms in enumerate(self._board.heartbeats_ms):
            if heartbeat_ms < since_ms:
                self._skipped_at_ms[column] = heartbeat_ms

    def _may_accept(self, *, is_overdue: bool) -> bool:
        """Return whether no live process has fewer connections than this one. If the queue `is_overdue`, it is enough
        to have room."""
        board = self._board
        own = board.connections[board.column]
        if is_overdue and own < self._connections_max:
            return True
        rows = zip(board.connections, board.heartbeats_ms, self._skipped_at_ms, strict=True)
        return not any(
            count < own and heartbeat_ms > skipped_ms for count, heartbeat_ms, skipped_ms in rows
        )

    def _accept(self) -> bool:
        """Accept one connection. Return False if another process was quicker, or no file descriptor is free."""
        try:
            client, _ = self._listener.accept()
        except OSError:
            return False
        task = self._loop.create_task(self._open(client))
        self._opening.add(task)
        task.add_done_callback(self._opened)
        self.recount()
        return True

    async def _open(self, client: socket.socket) -> None:
        try:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await self._loop.connect_accepted_socket(self._protocol, client)
        except OSError:  # the client has left
            client.close()

    def _opened(self, task: asyncio.Task[None]) -> None:
        self._opening.discard(task)
        self.recount()
