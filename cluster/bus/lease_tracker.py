"""What a gateway knows of the leading master's lease.

If there are several masters, the one that a gateway follows may have been replaced without noticing. So the gateway
asks it twice a second whether it still leads. The answer says for how long no other master can lead, and the gateway
counts from before it asked.

The answer comes after the master's notices. So whoever waits for the next one has then heard of every block that was
committed before. etcd's reads work the same way (ReadIndex).
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from cluster.bus.connection import Connection
from cluster.driver import awake_or_asleep_ms
from cluster.limits import LEASE_RENEWAL_MS, MASTER_RESTART_MS
from quarkparsec.errors import Unavailable
from quarkparsec.wire.root_queries import Lease, ReadLease


class LeaseTracker:
    """Asks one master after the other for its lease."""

    def __init__(self, *, has_single_master: bool) -> None:
        self._has_single_master: Final = has_single_master
        self._until_ms = 0
        """When the last lease ends. For a single master, whose lease has no end: when it was asked for."""
        self._asked = 0
        """How many questions have been sent."""
        self._answered = 0
        """The number of the last question that was answered, from 1."""
        self._is_wanted: Final = asyncio.Event()
        self._has_answer = asyncio.Event()
        """Set and replaced for each answer."""
        self.gateways = 0
        """How many gateway processes follow the master, according to its last answer."""

    def holds(self) -> bool:
        """Whether no other master can lead than the one that was asked last."""
        return self._has_single_master or awake_or_asleep_ms() < self._until_ms

    async def until_renewed(self) -> None:
        """Wait for the answer to a question that hasn't been sent yet, unless no master has answered for a while.

        All who begin to wait before it is sent share that question.
        """
        left_ms = self._until_ms + MASTER_RESTART_MS - awake_or_asleep_ms()
        if left_ms <= 0:
            return
        next_question = self._asked + 1
        self._is_wanted.set()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(left_ms / 1000):
                while self._answered < next_question or not self.holds():
                    await self._has_answer.wait()

    async def keep_asking(self, master: Connection) -> None:
        """Ask a master regularly, and at once if somebody waits, until the task is cancelled."""
        while True:
            self._is_wanted.clear()
            try:
                await self._ask(master)
            except Unavailable:
                await asyncio.sleep(LEASE_RENEWAL_MS / 1000)
                continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LEASE_RENEWAL_MS / 1000):
                    await self._is_wanted.wait()

    async def _ask(self, master: Connection) -> None:
        self._asked += 1
        began_ms = awake_or_asleep_ms()
        answer = await master.request(ReadLease(), timeout_ms=2 * LEASE_RENEWAL_MS)
        if isinstance(answer, Lease):
            self._until_ms = began_ms + (0 if self._has_single_master else answer.left_ms)
            self._answered, self.gateways = self._asked, answer.gateways
            self._has_answer.set()
            self._has_answer = asyncio.Event()
