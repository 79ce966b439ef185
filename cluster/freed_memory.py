"""Returns freed memory to the system. After large answers or a large genesis file, glibc keeps most of it."""

from __future__ import annotations

import ctypes
from typing import Final

_malloc_trim: Final = getattr(ctypes.CDLL(None), "malloc_trim", None)
"""Other C libraries don't have this function, and keep less."""


def return_freed_memory() -> None:
    """Give the system the memory that isn't in use. That takes milliseconds."""
    if _malloc_trim is not None:
        _malloc_trim(0)
