"""Counts what only Python's search for reference cycles would free. The node's processes seldom run that search."""

import gc
from collections.abc import Callable


def cyclic_garbage_of(work: Callable[[], object]) -> int:
    """The unreachable objects that `work` leaves behind. A first call fills caches and imports modules."""
    work()
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        gc.collect(0)
        work()
        return gc.collect(0)  # only the young generation, which has nothing of other tests
    finally:
        if was_collecting:
            gc.enable()
