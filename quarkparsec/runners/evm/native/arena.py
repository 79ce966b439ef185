"""The memory of a host. Before and behind its arena (`layout`) are pages that nothing may touch, so a mistake of the
machine ends the process instead of changing its other memory."""

from __future__ import annotations

import ctypes
import mmap
from typing import Final, cast

from quarkparsec.kernels.running import new_instance
from quarkparsec.kernels.subset import address_of
from quarkparsec.runners.evm.native.batches import BatchHost
from quarkparsec.runners.evm.native.layout import FRAMES, KEPT_BYTES, RETURNED

_NO_ACCESS: Final = 0
_libc: Final = ctypes.CDLL(None, use_errno=True)


def guarded_host() -> BatchHost:
    """Reserve the memory. Raises OSError if the system refuses the addresses."""
    host = new_instance(BatchHost)
    for guard in (host.guard_before, host.guard_behind):
        start, size = ctypes.c_void_p(address_of(guard)), ctypes.c_size_t(len(guard))
        if _libc.mprotect(start, size, _NO_ACCESS):
            raise OSError(ctypes.get_errno(), "can't protect the guard pages")
    return host


def shrink(host: BatchHost) -> None:
    """Give the system back what a transaction with deep calls, a large memory or large logs has touched."""
    mapped, events = cast("mmap.mmap", host.memory.obj), host.events
    buffers = events.logs, events.flushed, host.results
    parts = host.arena[RETURNED:FRAMES], host.arena[FRAMES:], *[one.data for one in buffers]
    for part in parts:
        start = address_of(part) - address_of(host.memory)
        first, last = (
            end - end % mmap.PAGESIZE for end in (start + KEPT_BYTES, start + len(part))
        )
        mapped.madvise(mmap.MADV_DONTNEED, first, last - first)
