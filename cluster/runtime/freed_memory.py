"""Returns freed memory to the system. After large answers or a large genesis file, glibc keeps most of it."""

from __future__ import annotations

import ctypes
import gc
from typing import Final

_malloc_trim: Final = getattr(ctypes.CDLL(None), "malloc_trim", None)
"""Other C libraries don't have this function, and keep less."""


def return_freed_memory() -> None:
    """Give the system the memory that isn't in use. That takes milliseconds."""
    if _malloc_trim is not None:
        _malloc_trim(0)


def return_small_objects() -> None:
    """Give the system the memory of millions of small objects, which free lists pin until a full collection."""
    gc.collect()
    return_freed_memory()
