"""What a gateway knows of the leading master's lease.

If there are several masters, the one that a gateway follows may have been replaced without noticing. So the gateway
asks it twice a second whether it still leads. The answer says for how long no other master can lead, and the gateway
counts from before it asked.

The answer comes after the master's notices. So whoever waits for the next one has then heard of every block that was
committed before. etcd's reads work the same way (ReadIndex).

Requests wait only for a while after a master's last answer. But a gateway that was paused itself couldn't ask. So
that while begins again when it goes on.

A single master is never replaced, but on another machine it may go on without the gateway. So its answer counts
only for a few seconds. If it is down, its last block stays the latest. The gateway then probes its port, and takes
each refusal for an answer. That ends with the first gap, because the master may have made blocks in it.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from cluster.bus.connection import Connection
from cluster.bus.tcp import FarEnd, is_refused
from cluster.limits import LEASE_RENEWAL_MS, MASTER_RESTART_MS, SILENCE_MS
from cluster.runtime.driver import awake_or_asleep_ms
from quarkparsec.errors import Unavailable
from quarkparsec.wire.root_queries import Lease, ReadLease

PAUSE_MS: Final = 2 * LEASE_RENEWAL_MS
"""A process that hasn't looked at its clock for this long has stood still."""

RECOVERY_MS: Final = 2_000
"""Peers drop a process that stands still. So long after its pause, a connection that is missing may still come."""

PAUSES_MAX: Final = 3
"""How often pauses can prolong one wait. So it also ends in a process that keeps stalling."""


class LeaseTracker:
    """Asks one master after the other for its lease."""

    def __init__(self, *, has_single_master: bool) -> None:
        self._has_single_master: Final = has_single_master
        self._until_ms = 0
        """When the last lease ends. For a single master, whose lease has no end: when it was asked for."""
        self._far_end: FarEnd | None = None
        """Where a single master is, if that is on another machine."""
        self._refused_ms = 0
        """When the last probe began that has shown a single master to be down."""
        self._asked = 0
        """How many questions have been sent."""
        self._answered = 0
        """The number of the last question that was answered, from 1."""
        self._is_wanted: Final = asyncio.Event()
        self._has_answer = asyncio.Event()
        """Set and replaced for each answer."""
        self.gateways = 0
        """How many gateway processes follow the master, according to its last answer."""
        self._looked_ms: int | None = None
        """When this process last looked at its clock. None unless it watches for pauses."""
        self._resumed_ms = 0
        """When its last pause ended."""
        self._asked_before_pause = -1

    @property
    def is_outdated(self) -> bool:
        """Whether this process has stood still, and no master has answered a later question."""
        self._look_at_clock()
        return self._answered <= self._asked_before_pause

    @property
    def has_just_resumed(self) -> bool:
        """Whether this process has stood still until a moment ago."""
        self._look_at_clock()
        return bool(self._resumed_ms) and awake_or_asleep_ms() < self._resumed_ms + RECOVERY_MS

    async def watch_for_pauses(self) -> None:
        """Look at the clock regularly, until the task is cancelled."""
        self._looked_ms = awake_or_asleep_ms()
        while True:
            await asyncio.sleep(LEASE_RENEWAL_MS / 1000)
            self._look_at_clock()

    def holds(self) -> bool:
        """Whether no blocks can be made that this process doesn't hear of."""
        if not self._has_single_master:
            return awake_or_asleep_ms() < self._until_ms
        # A firewall that rejects packets causes refusals, too, but only after the bus has waited for this long.
        return self._far_end is None or awake_or_asleep_ms() < self._known_ms + SILENCE_MS

    async def until_renewed(self) -> None:
        """Wait for the answer to a question that hasn't been sent yet, unless no master has answered for a while.

        All who begin to wait before it is sent share that question.
        """
        next_question = self._asked + 1
        for _ in range(1 + PAUSES_MAX):
            self._look_at_clock()
            resumed_ms = self._resumed_ms
            left_ms = max(self._known_ms, resumed_ms) + MASTER_RESTART_MS - awake_or_asleep_ms()
            if left_ms <= 0:
                return
            self._is_wanted.set()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(left_ms / 1000):
                    while self._answered < next_question or not self.holds():
                        await self._has_answer.wait()
                return
            self._look_at_clock()
            if self._resumed_ms == resumed_ms:
                return

    def meet(self, master: Connection) -> None:
        """Note which master is asked next. Call it before that one names its latest block."""
        self._far_end = master.far_end if self._has_single_master else None

    async def keep_asking(self, master: Connection) -> None:
        """Ask a master regularly, and at once if somebody waits, until the task is cancelled.

        Once the connection is lost, this returns, or probes the port of a single master on another machine.
        """
        while self._far_end is not None or not master.lost.is_set():
            self._is_wanted.clear()
            try:
                if self._far_end is not None and master.lost.is_set():
                    await self._probe(self._far_end)
                else:
                    await self._ask(master)
            except Unavailable:
                await asyncio.sleep(LEASE_RENEWAL_MS / 1000)
                continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LEASE_RENEWAL_MS / 1000):
                    await self._is_wanted.wait()

    @property
    def _known_ms(self) -> int:
        return max(self._until_ms, self._refused_ms)

    def _look_at_clock(self) -> None:
        if self._looked_ms is not None:
            before_ms, self._looked_ms = self._looked_ms, awake_or_asleep_ms()
            if self._answered and self._looked_ms - before_ms > PAUSE_MS:
                self._resumed_ms, self._asked_before_pause = self._looked_ms, self._asked

    async def _ask(self, master: Connection) -> None:
        self._asked += 1
        began_ms = awake_or_asleep_ms()
        timeout_ms = SILENCE_MS if self._has_single_master else 2 * LEASE_RENEWAL_MS
        answer = await master.request(ReadLease(), timeout_ms)
        if isinstance(answer, Lease):
            self._until_ms = began_ms + (0 if self._has_single_master else answer.left_ms)
            self.gateways = answer.gateways
            self._take_answer()

    async def _probe(self, port: FarEnd) -> None:
        """Find out that a single master is still down. Raises Unavailable if that isn't sure."""
        self._asked += 1
        began_ms = awake_or_asleep_ms()
        if not (self.holds() and await is_refused(port) and self.holds()):
            raise Unavailable("the master may be running")
        self._refused_ms = began_ms
        # At first, requests wait for its restart.
        if began_ms >= self._until_ms + MASTER_RESTART_MS:
            self._take_answer()

    def _take_answer(self) -> None:
        self._answered = self._asked
        self._has_answer.set()
        self._has_answer = asyncio.Event()
