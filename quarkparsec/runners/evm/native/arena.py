"""The memory in which the machine works (`layout`). Before and behind it are pages that nothing may touch, so a
mistake of the machine ends the process instead of changing its other memory."""

from __future__ import annotations

import ctypes
import mmap
from typing import Final

from quarkparsec.runners.evm.native.layout import ARENA_BYTES, FRAMES, KEPT_BYTES, RETURNED

GUARD_BYTES: Final = 2**20
"""More than a frame without its memory, so that no fixed offset reaches across."""

_NO_ACCESS: Final = 0
_libc: Final = ctypes.CDLL(None, use_errno=True)


class Arena:
    """One arena. It belongs to one transaction at a time."""

    __slots__ = ("_mapped", "address", "bytes", "registers")

    def __init__(self) -> None:
        """Reserve the memory. Raises OSError if the system refuses the addresses."""
        self._mapped: Final = mmap.mmap(-1, ARENA_BYTES + 2 * GUARD_BYTES, flags=mmap.MAP_PRIVATE)
        self.bytes: Final = memoryview(self._mapped)[GUARD_BYTES:-GUARD_BYTES]
        self.registers: Final = self.bytes.cast("q")
        self.address: Final = ctypes.addressof(ctypes.c_char.from_buffer(self.bytes))
        for guard in (self.address - GUARD_BYTES, self.address + ARENA_BYTES):
            if _libc.mprotect(ctypes.c_void_p(guard), ctypes.c_size_t(GUARD_BYTES), _NO_ACCESS):
                raise OSError(ctypes.get_errno(), "can't protect the guard pages")
        if hasattr(mmap, "MADV_NOHUGEPAGE"):  # each touched byte would take 2 MB
            _libc.madvise(
                ctypes.c_void_p(self.address), ctypes.c_size_t(ARENA_BYTES), mmap.MADV_NOHUGEPAGE
            )

    def shrink(self) -> None:
        """Give the system back what a transaction with deep calls or a large memory has touched."""
        for start, end in ((RETURNED, FRAMES), (FRAMES, ARENA_BYTES)):
            first, last = (each - each % mmap.PAGESIZE for each in (start + KEPT_BYTES, end))
            self._mapped.madvise(mmap.MADV_DONTNEED, GUARD_BYTES + first, last - first)
