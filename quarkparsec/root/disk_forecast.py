"""Forecasts when a disk will be full, from the free space that its process has reported in the last hour."""

from collections import deque
from itertools import pairwise
from statistics import fmean
from typing import Final

SAMPLE_MS: Final = 60_000
"""A sample is the most free space within this time, because a compaction takes room only for seconds."""

SAMPLES_MAX: Final = 61
"""The samples that span an hour."""

SAMPLES_MIN: Final = 6
"""The samples of the first forecast."""

OUTLIERS: Final = 2
"""How many of the largest and of the smallest changes between samples are ignored. A file that is copied to the disk,
or deleted, must not be taken for a rate."""

CHANGES_PER_OUTLIER: Final = 20
"""Fewer changes have fewer outliers. Otherwise a load that comes in bursts would be ignored, too."""

HORIZON_S: Final = 10 * 365 * 86_400
"""A disk that lasts longer has no forecast."""


class DiskForecast:
    """The forecast for one disk."""

    def __init__(self, now_ms: int, reserve_bytes: int) -> None:
        """The disk counts as full once it has only `reserve_bytes` free."""
        self._reserve_bytes: Final = reserve_bytes
        self.full_at_s: int | None = None
        """In seconds since 1970. None if the disk isn't filling, or there are too few samples."""
        self._samples: Final = deque[tuple[int, int]](maxlen=SAMPLES_MAX)
        """The end of each sample's time, and its free bytes."""
        self._began_ms, self._most_bytes = now_ms, 0

    def note(self, now_ms: int, now_s: int, free_bytes: int) -> None:
        """Take the present free space into account. `now_s` is the wall clock."""
        self._most_bytes = max(self._most_bytes, free_bytes)
        if now_ms < self._began_ms + SAMPLE_MS:
            return
        self._samples.append((now_ms, self._most_bytes))
        self._began_ms, self._most_bytes = now_ms, free_bytes
        rate, usable_bytes = self._used_bytes_per_s(), max(0, free_bytes - self._reserve_bytes)
        is_filling = usable_bytes < rate * HORIZON_S
        self.full_at_s = now_s + round(usable_bytes / rate) if is_filling else None

    def _used_bytes_per_s(self) -> float:
        """Return the trimmed mean of the rates between samples, or 0 if there are too few."""
        rates = sorted(
            1_000 * (free_before - free_after) / (after_ms - before_ms)
            for (before_ms, free_before), (after_ms, free_after) in pairwise(self._samples)
        )
        if len(self._samples) < SAMPLES_MIN:
            return 0
        outliers = min(OUTLIERS, len(rates) // CHANGES_PER_OUTLIER)
        return fmean(rates[outliers : len(rates) - outliers])
