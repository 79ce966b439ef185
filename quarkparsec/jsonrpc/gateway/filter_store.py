"""Filter store: gateways leave their clients' filters with a slave, so that all gateways find them.

A filter has a version, and only a greater one replaces it. So if two gateways change a filter at the same time, one
of them is told to start over.

A filter that nobody has read or written for five minutes is forgotten. If there are too many, the client whose
filters are the largest loses the one that hasn't been used for the longest time.
"""

from collections import OrderedDict
from typing import Final, NamedTuple

from quarkparsec.limits import FILTER_IDLE_MS, FILTER_STORE_BYTES_MAX
from quarkparsec.wire.queries import StoredFilter, WriteFilter

_OVERHEAD_BYTES: Final = 500
"""The memory that a filter takes besides its value."""


class _Entry(NamedTuple):
    stored: StoredFilter
    network: str
    used_ms: int

    @property
    def size_bytes(self) -> int:
        return len(self.stored.value) + _OVERHEAD_BYTES


class FilterStore:
    """The filters that one slave keeps, the least recently used first."""

    def __init__(self) -> None:
        self._entries: Final[OrderedDict[bytes, _Entry]] = OrderedDict()
        self._bytes_of: Final[dict[str, int]] = {}
        """The size of each network's filters."""

    def read(self, now_ms: int, name: bytes) -> StoredFilter | None:
        """Return the filter `name` and mark it as used, or return None."""
        self._expire(now_ms)
        kept = self._entries.get(name)
        if kept is None:
            return None
        self._entries[name] = kept._replace(used_ms=now_ms)
        self._entries.move_to_end(name)
        return kept.stored

    def write(self, now_ms: int, order: WriteFilter) -> bool:
        """Write a filter. Returns False if there is a newer one."""
        self._expire(now_ms)
        kept = self._entries.get(order.name)
        if kept is not None:
            if kept.stored.version >= order.stored.version:
                return False
            self._forget(order.name)
        new = self._entries[order.name] = _Entry(order.stored, order.network, now_ms)
        self._bytes_of[new.network] = self._bytes_of.get(new.network, 0) + new.size_bytes
        while sum(self._bytes_of.values()) > FILTER_STORE_BYTES_MAX:
            largest = max(self._bytes_of, key=self._bytes_of.__getitem__)
            self._forget(
                next(name for name, entry in self._entries.items() if entry.network == largest)
            )
        return True

    def _expire(self, now_ms: int) -> None:
        while self._entries:
            name, oldest = next(iter(self._entries.items()))
            if now_ms - oldest.used_ms <= FILTER_IDLE_MS:
                break
            self._forget(name)

    def _forget(self, name: bytes) -> None:
        kept = self._entries.pop(name)
        left_bytes = self._bytes_of.pop(kept.network) - kept.size_bytes
        if left_bytes:
            self._bytes_of[kept.network] = left_bytes
