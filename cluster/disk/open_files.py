"""How many files and sockets this process may have open."""

from __future__ import annotations

import resource

from cluster.limits import OPEN_FILES


def allow_open_files() -> int:
    """Raise the limit to what a node needs, as far as the system allows. Returns the limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    allowed = max(soft, OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard))
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
    return allowed
