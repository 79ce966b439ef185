"""Stall detection: a process works if it makes progress, and not merely because it is connected.

- Every master and slave writes a *probe* to its disk regularly. `DiskHealthDetector` turns the probes into a verdict.
- Secondaries, standbys and etcd members have a position that must advance while they have work. `StallDetector`
  measures for how long a position hasn't.

A slow disk isn't a faulty disk. So a write is compared with the disk's previous write, and a leader's disk with the
disks that could take over (`is_outlier`).
"""

from collections import deque
from collections.abc import Hashable, Mapping
from typing import Final

from quarkparsec.limits import STALL_MS
from quarkparsec.wire.health import DiskState

PROBE_MS: Final = 2_000
"""The time from the start of one probe to the start of the next, unless the first takes longer."""

RECENT_MS: Final = 15_000
"""How long a slow probe is remembered. Disks that have hung together report their recovery seconds apart."""

PAUSE_MS: Final = 3_000
"""A longer time between two checks means that the process was paused, which says nothing about its disk."""


class DiskHealthDetector:
    """Monitors the disk of one process."""

    def __init__(self, process: str, now_ms: int) -> None:
        self._process: Final = process
        self._polled_ms = self._awake_since_ms = now_ms
        self._probe_began_ms: int | None = None
        self._last_probe_ms = 0
        """How long the last finished probe took."""
        self._recent: Final[deque[tuple[int, int]]] = deque()
        """The end and the duration of the probes of the last RECENT_MS."""
        self._error = ""

    def begin_probe(self, now_ms: int) -> None:
        """Note that a probe is being written."""
        self._probe_began_ms = now_ms

    def end_probe(self, now_ms: int, error: str = "") -> None:
        """Note that the probe is durable, or that the disk has refused it with the message `error`."""
        self._notice_pause(now_ms)
        self._last_probe_ms = self._waited_ms(now_ms, self._probe_began_ms)
        self._recent.append((now_ms, self._last_probe_ms))
        self._probe_began_ms, self._error = None, error

    def poll(self, now_ms: int, write_began_ms: int | None = None) -> DiskState:
        """Return the disk's state. Call this at least once a second.

        `write_began_ms` is the start of the oldest unfinished write to a database. Such a write may also be waiting
        for a compaction, so it gets STALL_MS more than a probe.
        """
        self._notice_pause(now_ms)
        while self._recent and self._recent[0][0] < now_ms - RECENT_MS:
            self._recent.popleft()
        waiting_ms = max(
            self._waited_ms(now_ms, self._probe_began_ms),
            self._waited_ms(now_ms, write_began_ms) - STALL_MS,
        )
        latency_ms = max(waiting_ms, self._last_probe_ms, *(took for _, took in self._recent))
        fault = self._error
        if not fault and waiting_ms >= max(STALL_MS, 2 * self._last_probe_ms):
            fault = hanging_disk(self._process)
        return DiskState(fault, waiting_ms, latency_ms, refuses_writes=bool(self._error))

    def _notice_pause(self, now_ms: int) -> None:
        """Detect that the process was paused since the last call. If so, waiting times count only from now, because
        the disk isn't to blame."""
        if now_ms - self._polled_ms > PAUSE_MS:
            self._awake_since_ms = now_ms
        self._polled_ms = now_ms

    def _waited_ms(self, now_ms: int, began_ms: int | None) -> int:
        return 0 if began_ms is None else now_ms - max(began_ms, self._awake_since_ms)


def hanging_disk(owner: str) -> str:
    """Return the message for a hanging disk of the process or file `owner`."""
    return f"the disk of {owner} hangs: a write has waited for over {STALL_MS // 1_000} s"


def is_outlier(disk: DiskState, quorum_latency_ms: int) -> bool:
    """Return whether `disk` has stalled, while a majority of a shard's disks is more than twice as fast."""
    return disk.waiting_ms >= STALL_MS and disk.waiting_ms > 2 * quorum_latency_ms


class StallDetector[Key: Hashable]:
    """Measures for how long processes or replicas have had work without getting further."""

    def __init__(self) -> None:
        self._polled_ms = 0
        self._furthest: dict[Key, int] = {}
        """The highest position seen for each key that has work."""
        self._stalled_ms: dict[Key, int] = {}
        """For each of those keys, the time since its highest position was reached."""

    def poll(self, now_ms: int, positions: Mapping[Key, int | None], limit_ms: int) -> set[Key]:
        """Return the keys whose positions haven't advanced for `limit_ms`.

        `positions` has only the keys with unfinished work. Doing the same work again is no progress. The time doesn't
        count while a position is None, which means unknown.
        """
        passed_ms, self._polled_ms = now_ms - self._polled_ms, now_ms
        furthest, stalled_ms = {}, {}
        for key, position in positions.items():
            furthest[key] = max(position or 0, self._furthest.get(key, 0))
            if furthest[key] != self._furthest.get(key):
                stalled_ms[key] = 0
            else:
                stalled_ms[key] = self._stalled_ms[key] + (0 if position is None else passed_ms)
        self._furthest, self._stalled_ms = furthest, stalled_ms
        return {key for key, time_ms in stalled_ms.items() if time_ms >= limit_ms}
