"""Lease tracking: how a gateway knows that its view of the chain is current.

With several masters, the one that a gateway follows may have been replaced without noticing. So the gateway queries
its lease twice a second. The answer says for how long no other master can lead, counted from before the query.

The answer comes after the master's earlier notices. So a request that waits for the next answer has then received
every block that was committed before. etcd's linearizable reads work the same way (ReadIndex).

Requests wait only for a limited time after a master's last answer. A gateway that was paused couldn't query, so that
time starts again when it resumes.

A single master is never replaced, but on another machine it may continue without the gateway. So its answer is valid
only for a few seconds. If it is down, its last block stays the latest. The gateway then probes its port, and counts
each refused connection as an answer. That ends with the first gap between probes, because the master may have made
blocks meanwhile.
"""

import asyncio
import contextlib
import math
from typing import Final

from cluster.bus.connection import Connection
from cluster.bus.tcp import FarEnd, is_refused
from cluster.limits import LEASE_RENEWAL_MS, MASTER_RESTART_MS, SILENCE_MS
from cluster.runtime.driver import boot_time_ms
from quarkparsec.errors import Unavailable
from quarkparsec.wire.root_queries import Lease, ReadLease

PAUSE_MS: Final = 2 * LEASE_RENEWAL_MS
"""A longer gap between two readings of the clock means that this process was paused."""

RECOVERY_MS: Final = 2_000
"""Peers disconnect a paused process. For this long after a pause, missing connections may still be re-established."""

PAUSES_MAX: Final = 3
"""How often pauses can extend one wait, so that it also ends in a process that keeps stalling."""


class LeaseTracker:
    """Tracks the lease of the leading master, across changes of master."""

    def __init__(self, *, has_single_master: bool) -> None:
        self._has_single_master: Final = has_single_master
        self._until_ms = 0
        """When the last lease ends. For a single master, whose lease has no end: when it was last queried."""
        self._far_end: FarEnd | None = None
        """Where a single master is, if that is on another machine."""
        self._refused_ms = 0
        """The start of the last probe that found a single master down."""
        self._queries_sent = 0
        """The number of queries sent so far."""
        self._last_answered = 0
        """The number of the last answered query, counted from 1. Invariant: `_last_answered` ≤ `_queries_sent`."""
        self._is_wanted: Final = asyncio.Event()
        """Set when a request is waiting, so that the next query is sent at once."""
        self._has_answer = asyncio.Event()
        """Set and replaced for each answer."""
        self.gateways = 0
        """How many gateway processes follow the master, according to its last answer."""
        self._clock_read_ms: int | None = None
        """When this process last read the clock to detect pauses. None unless `watch_for_pauses` runs."""
        self._resumed_ms = 0
        """When its last pause ended."""
        self._sent_before_pause = -1
        """The value of `_queries_sent` when the last pause ended; -1 if there was none. Answers up to this number are
        stale."""

    @property
    def is_outdated(self) -> bool:
        """Whether this process was paused, and no query sent since then has been answered."""
        self._detect_pause()
        return self._last_answered <= self._sent_before_pause

    @property
    def has_just_resumed(self) -> bool:
        """Whether a pause of this process ended less than RECOVERY_MS ago."""
        self._detect_pause()
        return bool(self._resumed_ms) and boot_time_ms() < self._resumed_ms + RECOVERY_MS

    async def watch_for_pauses(self) -> None:
        """Read the clock regularly to detect pauses of this process, until the task is cancelled."""
        self._clock_read_ms = boot_time_ms()
        while True:
            await asyncio.sleep(LEASE_RENEWAL_MS / 1000)
            self._detect_pause()

    def holds(self) -> bool:
        """Return whether the lease is valid, so that no block can be made without this process being notified."""
        is_endless = self._has_single_master and self._far_end is None
        return is_endless or boot_time_ms() < self.end_ms

    @property
    def end_ms(self) -> float:
        """When the lease ends, unless it is renewed."""
        if not self._has_single_master:
            return self._until_ms
        # A firewall that rejects packets causes refusals, too, but only after the bus has waited for this long.
        return math.inf if self._far_end is None else self._known_ms + SILENCE_MS

    async def until_renewed(self) -> None:
        """Wait for the answer to the next lease query. Returns early if no master has answered for MASTER_RESTART_MS.

        All callers that start waiting before the query is sent share it.
        """
        next_query = self._queries_sent + 1
        for _ in range(1 + PAUSES_MAX):
            self._detect_pause()
            resumed_ms = self._resumed_ms
            left_ms = max(self._known_ms, resumed_ms) + MASTER_RESTART_MS - boot_time_ms()
            if left_ms <= 0:
                return
            self._is_wanted.set()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(left_ms / 1000):
                    while self._last_answered < next_query or not self.holds():
                        await self._has_answer.wait()
                return
            self._detect_pause()
            if self._resumed_ms == resumed_ms:
                return

    def meet(self, master: Connection) -> None:
        """Switch to a new `master`. Call this before that master reports its latest block."""
        self._far_end = master.far_end if self._has_single_master else None

    async def poll_lease(self, master: Connection) -> None:
        """Query the lease of `master` regularly, and at once if a request is waiting, until the task is cancelled.

        Once the connection is lost, this returns, or probes the port of a single master on another machine.
        """
        while self._far_end is not None or not master.lost.is_set():
            self._is_wanted.clear()
            try:
                if self._far_end is not None and master.lost.is_set():
                    await self._probe(self._far_end)
                else:
                    await self._query_lease(master)
            except Unavailable:
                await asyncio.sleep(LEASE_RENEWAL_MS / 1000)
                continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LEASE_RENEWAL_MS / 1000):
                    await self._is_wanted.wait()

    @property
    def _known_ms(self) -> int:
        """The time up to which the master's state is known, from its lease or from a refused probe."""
        return max(self._until_ms, self._refused_ms)

    def _detect_pause(self) -> None:
        """Record a pause if the clock has jumped by more than PAUSE_MS since the last call."""
        if self._clock_read_ms is not None:
            before_ms, self._clock_read_ms = self._clock_read_ms, boot_time_ms()
            if self._last_answered and self._clock_read_ms - before_ms > PAUSE_MS:
                self._resumed_ms, self._sent_before_pause = self._clock_read_ms, self._queries_sent

    async def _query_lease(self, master: Connection) -> None:
        self._queries_sent += 1
        began_ms = boot_time_ms()
        timeout_ms = SILENCE_MS if self._has_single_master else 2 * LEASE_RENEWAL_MS
        answer = await master.request(ReadLease(), timeout_ms)
        if isinstance(answer, Lease):
            self._until_ms = began_ms + (0 if self._has_single_master else answer.left_ms)
            self.gateways = answer.gateways
            self._mark_answered()

    async def _probe(self, port: FarEnd) -> None:
        """Check that a single master is still down, by a refused connection to `port`. Raises Unavailable if that
        isn't certain."""
        self._queries_sent += 1
        began_ms = boot_time_ms()
        if not (self.holds() and await is_refused(port) and self.holds()):
            raise Unavailable("the master may be running")
        self._refused_ms = began_ms
        # At first, requests wait for its restart.
        if began_ms >= self._until_ms + MASTER_RESTART_MS:
            self._mark_answered()

    def _mark_answered(self) -> None:
        """Mark the last query as answered, and wake the waiting requests."""
        self._last_answered = self._queries_sent
        self._has_answer.set()
        self._has_answer = asyncio.Event()
