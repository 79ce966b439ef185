"""What the stand-ins cost, in seconds of the reference core (speed.py). CPU times were measured over loopback."""

from __future__ import annotations

from typing import Final

WRITE_S: Final = 12e-6
READ_S: Final = 8e-6
BYTE_S: Final = 1e-9
"""At each end of a connection."""
WAKE_S: Final = 5e-6
"""For a process that was asleep."""
JOB_S: Final = 40e-6
"""The way to a thread and back."""
RECOVERY_S: Final = 63e-6
"""Finding the key of a signature."""
SYNC_S: Final = 100e-6
COLLECTION_S: Final = 35e-3
"""A collection of the garbage collector's youngest generation, in a busy slave."""

# These are assumptions about the hardware.
SYNC_WAIT_S: Final = 1e-3
BYTES_PER_S: Final = 1.25e9
CLIENT_DELAY_S: Final = 50e-6
