"""Holds the master's messages back until the topology that came before them is on the slave's disk.

A slave must not act on a topology that a restart would forget, nor on a later message without that topology
(docs/internals/specification/replication.md). Saving takes two syncs. They run in a thread, because on a slow disk
the slave would otherwise fall silent at every failover, and so cause the next one.

A slave whose disk fails meanwhile can follow nothing further. It goes offline until the topology is saved.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from typing import Final

from cluster.disk.monitor import disk_monitor
from cluster.limits import DISK_CHECK_MS
from quarkparsec.root.topology import Topology

HELD_MESSAGES_MAX: Final = 10_000
"""With more messages waiting, the slave goes offline. The master repeats them on the next connection."""

REQUEST_WAIT_MS: Final = 1_000
"""How long a request waits for a topology that its sender may know already."""

log = logging.getLogger("slave")


class TopologyGate:
    """Delays the master's messages at one slave while a topology is being saved, and keeps their order."""

    def __init__(
        self, save: Callable[[Topology], None], follow: Callable[[Topology], None]
    ) -> None:
        """`save` may block or raise OSError. `follow` gets each topology once it is saved."""
        self.is_stuck: Final = asyncio.Event()
        """Set while the slave must be offline."""
        self._save: Final = save
        self._follow: Final = follow
        self._held: Final[deque[Callable[[], None]]] = deque()
        self._saving: asyncio.Task[None] | None = None

    def in_order(self, handle_message: Callable[[], None]) -> None:
        """Call `handle_message` now, or after the topology that is being saved."""
        if self.is_stuck.is_set() or len(self._held) >= HELD_MESSAGES_MAX:
            self._go_offline("its disk is too slow")
        elif self._saving is None:
            handle_message()
        else:
            self._held.append(handle_message)

    def adopt(self, topology: Topology) -> None:
        """Save `topology`, and then follow it. Only a function that was given to `in_order` may call this."""
        self._saving = asyncio.create_task(self._save_and_follow(topology))
        self._saving.add_done_callback(self._note_end)

    def drop_held(self) -> None:
        """Drop the delayed messages, because their master has disconnected."""
        self._held.clear()

    async def until_saved(self, timeout_ms: int | None = None) -> None:
        """Wait for the topology that is being saved, if any, but at most for `timeout_ms`."""
        if self._saving is not None:
            await asyncio.wait([self._saving], timeout=timeout_ms and timeout_ms / 1000)

    async def recover(self) -> None:
        """Wait until a slave that has gone offline may connect again."""
        self.drop_held()
        await self.until_saved()
        while True:
            await asyncio.sleep(DISK_CHECK_MS / 1000)
            if not disk_monitor.state.fault:
                break
        self._saving = None
        self.is_stuck.clear()

    def close(self) -> None:
        """Follow no further topology."""
        if self._saving is not None:
            self._saving.cancel()

    async def _save_and_follow(self, topology: Topology) -> None:
        while not await self._try_saving(topology):  # noqa: ASYNC110 - a disk sends no events
            await asyncio.sleep(DISK_CHECK_MS / 1000)
        self._saving = None
        self._follow(topology)
        while self._held and self._saving is None:
            self._held.popleft()()

    def _note_end(self, task: asyncio.Task[None]) -> None:
        """After an error, go offline and reconnect to the master, as the bus does when a message's handler fails."""
        if not task.cancelled() and (error := task.exception()) is not None:
            log.info("adopting a topology has failed", exc_info=error)
            self._go_offline(str(error))

    async def _try_saving(self, topology: Topology) -> bool:
        write = asyncio.get_running_loop().run_in_executor(None, self._save, topology)
        while not write.done():
            await asyncio.wait([write], timeout=DISK_CHECK_MS / 1000)
            if not write.done() and (fault := disk_monitor.state.fault):
                self._go_offline(fault)
        try:
            write.result()
        except OSError as error:
            self._go_offline(str(error))
            return False
        return True

    def _go_offline(self, reason: str) -> None:
        if not self.is_stuck.is_set():
            log.error(
                "this slave can't adopt the topology: %s; it is offline until it can", reason
            )
        self.is_stuck.set()
