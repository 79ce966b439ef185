"""A disk that can lose unsynced writes, on a volume that can hang, be slow, or refuse writes.

A write is readable at once and survives if the process is killed. A power cut may lose the latest unsynced writes,
as whole batches. `tests/system/faults/test_power_of_a_store.py`
checks that LevelDB on ext4 ends in one of these `outcomes`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from random import Random

from quarkparsec.errors import DiskFault
from quarkparsec.primitives.store import MemoryStore


@dataclass
class Volume:
    """The device under the databases of one master or slave."""

    hangs_until_ms: int = 0
    slow_until_ms: int = 0
    sync_ms: int = 0
    """How long a sync takes while the volume is slow."""
    error: str = ""
    """The system's message for every write, if it refuses them."""

    def done_ms(self, began_ms: int, syncs: int) -> int:
        """When work with so many syncs ends."""
        return max(
            began_ms, self.hangs_until_ms, min(began_ms + syncs * self.sync_ms, self.slow_until_ms)
        )

    def check_writable(self) -> None:
        if self.error:
            raise DiskFault(self.error)


class Disk:
    """The disk of one simulated process."""

    def __init__(self, contents: MemoryStore) -> None:
        self._seen = contents.snapshot()
        self._safe = contents.snapshot()
        self._unsynced: list[dict[bytes, bytes | None]] = []

    @property
    def safe(self) -> MemoryStore:
        """What would survive a power cut now."""
        return self._safe

    def get(self, key: bytes) -> bytes | None:
        return self._seen.get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return self._seen.scan(start, stop)

    def snapshot(self) -> MemoryStore:
        return self._seen.snapshot()

    def size_bytes(self) -> int:
        return self._seen.size_bytes()

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self._seen.write(batch, sync=sync)
        self._unsynced.append(dict(batch))
        if sync:
            self._settle(len(self._unsynced))

    def outcomes(self) -> Iterator[MemoryStore]:
        """Everything that a power cut may leave now."""
        left = self._safe.snapshot()
        yield left.snapshot()
        for batch in self._unsynced:
            left.write(batch, sync=True)
            yield left.snapshot()

    def cut_power(self, random: Random) -> None:
        """Lose some of the unsynced writes, starting from the latest."""
        self._settle(random.randint(0, len(self._unsynced)))
        self.lose_unsynced()

    def lose_unsynced(self) -> None:
        """The worst that a power cut can do."""
        self._unsynced.clear()
        self._seen = self._safe.snapshot()

    def _settle(self, count: int) -> None:
        for batch in self._unsynced[:count]:
            self._safe.write(batch, sync=True)
        del self._unsynced[:count]
