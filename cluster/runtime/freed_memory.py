"""Returns freed memory to the system. After large answers or a large genesis file, glibc keeps most of it."""

import asyncio
import ctypes
import gc
import time
from typing import Final

COLLECTION_PAUSE_S: Final = 30
COLLECTION_SHARE_MAX: Final = 1 / 500
"""The share of its time that a process spends on regular collections. A larger one pauses for longer between them."""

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


async def collect_regularly() -> None:
    """Run full garbage collections regularly, until the task is cancelled.

    Python starts one only after the number of objects has grown a lot. But a shard that changes its leader, or a
    master whose term ends, leaves a cycle of a few objects that holds all its caches.
    """
    took_s = 0.0
    while True:
        await asyncio.sleep(max(COLLECTION_PAUSE_S, took_s / COLLECTION_SHARE_MAX))
        began_s = time.thread_time()
        return_small_objects()
        took_s = time.thread_time() - began_s
