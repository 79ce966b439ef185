"""Measures how fast this machine is at the moment. The speed of a shared one changes within seconds."""

from __future__ import annotations

import gc
import hashlib
from collections import deque
from statistics import median_high
from time import thread_time
from typing import Final

REFERENCE_S: Final = 473e-6
"""What the fixed work takes on the reference core, a quiet one of a 2 GHz Xeon."""
STEPS, WARMING_STEPS = 400, 60


class Speedometer:
    """Compares this core with the reference core."""

    def __init__(self) -> None:
        self._recent_s: Final = deque[float](maxlen=3)

    def measure(self) -> float:
        """The seconds of the reference core for one of this core."""
        _fixed_work_s(WARMING_STEPS)
        self._recent_s.append(_fixed_work_s(STEPS))
        return REFERENCE_S / median_high(self._recent_s)


def _fixed_work_s(steps: int) -> float:
    """The time of a mixture of allocation, lookups and hashing."""
    was_collecting, began_s = gc.isenabled(), thread_time()
    gc.disable()
    table: dict[bytes, list[tuple[bytes, int] | int]] = {}
    for step in range(steps):
        is_hashed = step % 4 == 0
        key = hashlib.sha3_256(step.to_bytes(32, "big")).digest() if is_hashed else b"%d" % step
        table[key] = [step, (key[:4], step * 10**20)]
        sorted(table.get(key)[1][0])  # type: ignore[index]
    took_s = thread_time() - began_s
    del table
    if was_collecting:
        gc.enable()
    return took_s
