"""The node uses no call that only Linux has, except beside a way for other systems."""

from __future__ import annotations

import re
from typing import Final

from cluster import ROOT

ONLY_LINUX: Final = re.compile(
    r"memfd_create|SOCK_SEQPACKET|[\"']/(proc|sys)/|prctl|pidfd|eventfd|epoll|sched_[gs]etaffinity"
    r"|fdatasync|posix_fa|O_TMPFILE|O_PATH|pipe2|SO_PEERCRED|TCP_(CORK|KEEPIDLE|QUICKACK|USER_TIMEOUT)"
)


def test_only_the_lifeline_has_a_call_of_linux() -> None:
    """Its other way is tested in tests/cluster/test_lifeline.py."""
    found = {
        (path.name, call[0])
        for path in (ROOT / "cluster").rglob("*.py")
        for call in ONLY_LINUX.finditer(path.read_text())
    }
    assert found == {("lifeline.py", "prctl")}
