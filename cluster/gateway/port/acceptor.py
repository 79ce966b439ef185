"""Least connections: of the processes that share a listening socket, the one with the fewest accepts the next.

The system would give nearly all of a client's pooled connections to whichever process wakes first. So the others
wait for the one whose turn it is, but only for ACCEPT_PATIENCE_MS. Then everybody accepts until the queue is empty.
A process that hasn't even looked in that time has died or hangs, and gets no turn until it looks again.
"""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
from collections.abc import Callable
from typing import Final

from cluster.gateway.port.shared_port import PortShare
from cluster.runtime.driver import now_ms

ACCEPT_PATIENCE_MS: Final = 100
"""Longer than a busy process takes for one iteration of its event loop."""

ACCEPTS_AT_ONCE: Final = 16
"""Connections that are accepted before the event loop gets a turn, so that a flood of them doesn't hold up
requests."""

_POLL_S: Final = 0.001
_IDLE_LOOK_S: Final = 1.0
"""A process that was passed over may never see a waiting connection, because the others are quicker."""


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
        self._loop: Final = asyncio.get_running_loop()
        self._opening: Final[set[asyncio.Task[None]]] = set()
        self._passed_over_ms: Final = [0] * share.scoreboard.processes
        """The last look of each process when it lost its turn. It is back after another one."""
        self._queue: Final = select.poll()
        self._queue.register(self._listener, select.POLLIN)
        self._listener.setblocking(False)
        self.recount()
        self._look()
        self._task: Final = self._loop.create_task(self._run())

    def close(self) -> None:
        """Leave new connections to the other processes."""
        self._task.cancel()
        self._loop.remove_reader(self._listener)
        self._board.looks_ms[self._board.column] = 0
        self._listener.close()

    async def wait_closed(self) -> None:
        """Wait until the connections that it has accepted are open."""
        if self._opening:
            await asyncio.wait(self._opening)

    def recount(self) -> None:
        """Tell the others how many connections this process has."""
        self._board.connections[self._board.column] = self._count() + len(self._opening)

    async def _run(self) -> None:
        while True:
            await self._until_somebody_waits()
            began_ms = self._look()
            while self._queue.poll(0):
                is_overdue = self._look() - began_ms >= ACCEPT_PATIENCE_MS
                if is_overdue:
                    self._pass_over_those_silent_since(began_ms)
                accepted = 0
                while accepted < ACCEPTS_AT_ONCE and (is_overdue or self._has_turn()):
                    if not self._accept():
                        break
                    accepted += 1
                await asyncio.sleep(0 if accepted == ACCEPTS_AT_ONCE else _POLL_S)

    async def _until_somebody_waits(self) -> None:
        is_readable = asyncio.Event()
        self._loop.add_reader(self._listener, is_readable.set)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_IDLE_LOOK_S):
                await is_readable.wait()
        self._loop.remove_reader(self._listener)

    def _look(self) -> int:
        """Show the others that this process is there. Returns the time."""
        self._board.looks_ms[self._board.column] = at_ms = now_ms()
        return at_ms

    def _pass_over_those_silent_since(self, since_ms: int) -> None:
        for column, look_ms in enumerate(self._board.looks_ms):
            if look_ms < since_ms:
                self._passed_over_ms[column] = look_ms

    def _has_turn(self) -> bool:
        board = self._board
        own = board.connections[board.column]
        rows = zip(board.connections, board.looks_ms, self._passed_over_ms, strict=True)
        return not any(count < own and look_ms > passed_ms for count, look_ms, passed_ms in rows)

    def _accept(self) -> bool:
        """Take a connection. Returns False if another process was quicker, or no file can be opened."""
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
