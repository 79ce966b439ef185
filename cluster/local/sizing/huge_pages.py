"""Transparent huge pages for the memory that a process has filled at its start: its code objects, types and tables.

A lone request runs thousands of functions once each. They lie on more small pages than the processor's TLB holds,
and in a virtual machine each miss is slow. Linux 6.1 and later can merge such pages on request (MADV_COLLAPSE).
That changes no contents, and if it fails, the process is only slower.
"""

import asyncio
import ctypes
import mmap
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

SETTING: Final = Path("/sys/kernel/mm/transparent_hugepage/enabled")
HUGE_BYTES: Final = 2**21

PAUSES_S: Final = (1, 9)
"""The time before each pass. The second finds what a slow start or the first requests have loaded."""

HUGE_PAGES_MAX: Final = 64
"""The huge pages of one pass, each of which is copied. A new process has less than half as many."""

RESIDENT_SHARE_MIN: Final = 15 / 16
"""How much of a huge page must be in use already. The rest is all the memory that merging adds."""

MAPPING_BYTES_MAX: Final = 2**28
"""Larger mappings aren't searched. They are reserved addresses, such as the interpreter's arenas."""

_MADV_COLLAPSE: Final = 25
_ANONYMOUS: Final = re.compile(rb"^(\w+)-(\w+) rw-p 0+ 00:00 0 *(?:\[heap\])?$", re.MULTILINE)
_ENTRY_BYTES: Final = 8
_PRESENT: Final = 1 << 63
"""The bit of an entry in /proc/self/pagemap that marks a resident page."""


async def use_huge_pages() -> None:
    """Merge pages soon after the start. A thread does it, since the kernel may have to make room first."""
    for pause_s in PAUSES_S:
        await asyncio.sleep(pause_s)
        await asyncio.to_thread(merge_pages)


def merge_pages() -> None:
    """Collapse filled memory into huge pages, unless the system lacks them or has disabled them."""
    with suppress(OSError):
        if "[never]" not in SETTING.read_text():  # the kernel ignores that for this request
            for start in list(islice(filled_blocks(), HUGE_PAGES_MAX)):
                _collapse(start)


def filled_blocks() -> Iterator[int]:
    """Yield the aligned addresses at which a huge page would cover private memory that is almost all resident. Raises
    OSError."""
    pages = HUGE_BYTES // mmap.PAGESIZE
    with Path("/proc/self/pagemap").open("rb", buffering=0) as pagemap:
        for found in _ANONYMOUS.finditer(Path("/proc/self/maps").read_bytes()):
            low, high = int(found[1], 16), int(found[2], 16)
            if high - low > MAPPING_BYTES_MAX:
                continue
            for start in range(low + -low % HUGE_BYTES, high - HUGE_BYTES + 1, HUGE_BYTES):
                pagemap.seek(start // mmap.PAGESIZE * _ENTRY_BYTES)
                entries = memoryview(pagemap.read(pages * _ENTRY_BYTES)).cast("Q")
                if sum(map(_PRESENT.__le__, entries)) >= pages * RESIDENT_SHARE_MIN:
                    yield start


def _collapse(start: int) -> None:
    ctypes.CDLL(None).madvise(ctypes.c_void_p(start), ctypes.c_size_t(HUGE_BYTES), _MADV_COLLAPSE)
