"""Waits for a condition, because the machine may be busy.

Tests don't judge speed and don't sleep for a fixed time. They only fail if the condition never becomes true.
"""

import time
from collections.abc import Callable
from typing import Final

PATIENCE_S: Final = 240.0
"""The longest wait. pytest's own timeout is longer."""


def wait_for[Found](
    look: Callable[[], Found | None], complaint: str, poll_s: float = 0.05
) -> Found:
    """The first result that isn't None, False or empty."""
    deadline = time.monotonic() + PATIENCE_S
    while not (found := look()):
        if time.monotonic() > deadline:
            raise TimeoutError(complaint)
        time.sleep(poll_s)
    return found
