"""Prepares a copy of the node's code for slowed time, and begins that time."""

import math
import os
import shlex
import shutil
import statistics
import struct
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from benchmarks.growth.slowed import clocks
from benchmarks.growth.slowed.governor import Host, governing
from cluster.master.consensus.leadership import LEASE_S

SYNCS: Final = 21
"""The syncs of the disk whose median counts."""
TRUE_START_FACTOR_MAX: Final = 20
"""A cluster whose run needs no more than this factor starts in true time."""
ETCD_ELECTION_MS_MAX: Final = 50_000
"""etcd refuses a longer election timeout."""


class SlowedMachine:
    """Slows the nodes that run from the folder `code`, which must be a copy. With a factor of 1, it does nothing."""

    def __init__(self, code: Path, factor: int) -> None:
        self.factor: Final = factor
        self._shared: Final = code / clocks.FILE
        if factor > 1:
            start = time.monotonic(), start_factor(factor)
            self._shared.write_bytes(struct.pack("5d", math.inf, factor, _sync_s(code), *start))
            shutil.copyfile(clocks.__file__, code / "sitecustomize.py")
            _wrap_etcd(code / "bin", factor)

    @contextmanager
    def slowed(self, hosts: Sequence[Host]) -> Iterator[None]:
        """Slow the clocks for good, and hold the processes of `hosts` to their shares during a `with` block."""
        if self.factor == 1:
            yield
            return
        with self._shared.open("r+b") as file:
            file.write(struct.pack("d", time.monotonic()))
        with governing(hosts, self.factor):
            yield


def start_factor(factor: int) -> int:
    """Return by how much the clocks of a cluster are slowed while it starts and deploys, if its run needs `factor`.

    Links grow with the square of the processes. The heartbeats of 64 slaves fill two cores, so that links time out.
    """
    return math.ceil((factor / TRUE_START_FACTOR_MAX) ** 2)


def _sync_s(folder: Path) -> float:
    """Return the time that a small write and its sync take in `folder`."""
    times_s = []
    with (folder / "synced").open("wb", buffering=0) as file:
        for _ in range(SYNCS):
            file.write(bytes(4_096))
            began_s = time.monotonic()
            os.fsync(file.fileno())
            times_s.append(time.monotonic() - began_s)
    return statistics.median(times_s)


def _wrap_etcd(folder: Path, factor: int) -> None:
    """Write a program `etcd` into `folder` that starts the true one with longer timeouts.

    Go reads the clock without libc or Python, so etcd can't be slowed. It grants no lease shorter than one and a half
    election timeouts, and so the masters' leases become as much longer as their renewals are slower.
    """
    if (etcd := shutil.which("etcd")) is None:
        return
    election_ms = min(ETCD_ELECTION_MS_MAX, math.ceil(1_000 * LEASE_S * factor / 1.5))
    timeouts = f"--election-timeout={election_ms} --heartbeat-interval={election_ms // 20}"
    folder.mkdir()
    (folder / "etcd").write_text(f'#!/bin/sh\nexec {shlex.quote(etcd)} "$@" {timeouts}\n')
    (folder / "etcd").chmod(0o755)
