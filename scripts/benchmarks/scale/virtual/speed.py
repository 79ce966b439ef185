"""The model's cost constants, and a meter of this machine's present speed, which can change within seconds.

The constants are the costs of operations that the model replaces, in seconds of the reference core. Their CPU times
were measured over loopback.
"""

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

WRITE_S: Final = 12e-6
READ_S: Final = 8e-6
BYTE_S: Final = 1e-9
"""The cost of a byte at each end of a connection."""
WAKE_S: Final = 5e-6
"""The cost of waking a sleeping process."""
JOB_S: Final = 40e-6
"""The cost of handing a job to a thread, and its result back."""
RECOVERY_S: Final = 63e-6
"""The cost of recovering a signature's public key."""
SYNC_S: Final = 100e-6
COLLECTION_S: Final = 35e-3
"""A collection of the garbage collector's youngest generation, in a busy slave."""

# These are assumptions about the hardware.
SYNC_WAIT_S: Final = 1e-3
BYTES_PER_S: Final = 1.25e9
CLIENT_DELAY_S: Final = 50e-6


class SpeedMeter:
    """Compares this core with the reference core."""

    def __init__(self) -> None:
        self._recent_s: Final = deque[float](maxlen=3)

    def measure(self) -> float:
        """Return how many seconds the reference core needs for one second of this core's work."""
        _fixed_work_s(WARMING_STEPS)
        self._recent_s.append(_fixed_work_s(STEPS))
        return REFERENCE_S / median_high(self._recent_s)


def _fixed_work_s(steps: int) -> float:
    """Run a mixture of allocation, lookups and hashing, and return its CPU time."""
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
