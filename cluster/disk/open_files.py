"""How many files and sockets this process may have open, and how many of them may be clients' connections."""

import resource
from contextlib import suppress
from typing import Final

from cluster.limits import HTTP_CONNECTIONS_MAX, OPEN_FILES

FILES_PER_CONNECTION: Final = 2
"""The other half is for databases, for other processes, and for a burst of connections before any is evicted."""


def allow_open_files() -> int:
    """Raise the limit to what a node needs, as far as the system allows. Returns the limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY and hard < OPEN_FILES:
        with suppress(ValueError, OSError):  # only a privileged process may
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, OPEN_FILES))
            hard = OPEN_FILES
    allowed = max(soft, OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard))
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
    return allowed


def allow_connections() -> int:
    """Raise the limit of open files, and return how many connections this process's public port may then have."""
    return min(HTTP_CONNECTIONS_MAX, allow_open_files() // FILES_PER_CONNECTION)


def few_connections_warning() -> str | None:
    """Return a warning if the limit of open files can't be raised far enough for HTTP_CONNECTIONS_MAX."""
    if (connections := allow_connections()) == HTTP_CONNECTIONS_MAX:
        return None
    return (
        f"a gateway process holds only {connections:,} connections instead of {HTTP_CONNECTIONS_MAX:,}, and closes "
        f"idle ones beyond that, because it may open only {allow_open_files():,} files; raise the hard limit to "
        f"{OPEN_FILES} (`ulimit -Hn` as root, LimitNOFILE for systemd, `--ulimit nofile` for Docker), and restart it"
    )
