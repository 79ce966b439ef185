"""Whether a process is running."""

import os


def is_alive(pid: int) -> bool:
    """Whether a process with this id exists and hasn't ended."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True
