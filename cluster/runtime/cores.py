"""The cores that this process may use: those of its CPU affinity, unless a cgroup's CPU quota allows fewer.

Docker's `--cpus` and systemd's `CPUQuota` are such quotas. That of any ancestor of the cgroup counts, too. A cpuset
needs no reading, because Linux makes it part of the affinity.

`CoreMeter` measures how many cores this process uses, and how many more are idle.
"""

import math
import os
import re
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path, PurePath
from typing import Final, NamedTuple

import psutil

from quarkparsec.wire.load import CoreUse

_OWN_PROCESS: Final = Path("/proc/self")
_V2: Final = ""
"""Cgroups of version 2 have one hierarchy, which lists no controller."""
_V1: Final = "cpu"


class Quota(NamedTuple):
    """The CPU quota of a cgroup."""

    cores: float
    folder: Path

    @property
    def id(self) -> int:
        """A number that only processes under this quota share: the cgroup's inode. Its path differs between
        containers, and may be the same for different cgroups."""
        try:
            return self.folder.stat().st_ino
        except OSError:
            return os.getpid()

    def used_s(self) -> float | None:
        """Return the CPU time that the cgroup's processes have used, or None if it isn't accounted there."""
        with suppress(OSError, ValueError, KeyError):
            counts = dict(map(str.split, (self.folder / "cpu.stat").read_text().splitlines()))
            return int(counts["usage_usec"]) / 1e6
        with suppress(OSError, ValueError):
            return int((self.folder / "cpuacct.usage").read_text()) / 1e9
        return None


def usable_cores(process: Path = _OWN_PROCESS) -> int:
    """Return how many cores this process can keep busy. `process` is its folder in /proc."""
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    return min([allowed or 1, *[math.ceil(quota.cores) for quota in quotas(process)]])


def quotas(process: Path = _OWN_PROCESS) -> list[Quota]:
    """Return the CPU quotas of the cgroups of `process`, and of their ancestors."""
    try:
        folders = list(_cgroup_folders(process))
    except OSError, ValueError:  # a system without cgroups, or a sandbox that imitates them
        return []
    return [Quota(cores, folder) for folder in folders if (cores := _quota(folder))]


def _cgroup_folders(process: Path) -> Iterator[Path]:
    own: dict[str, PurePath] = {}
    for line in (process / "cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        own |= dict.fromkeys(controllers.split(","), PurePath(path))
    for controller, root, mount_point in _mounts(process):
        cgroup = own.get(controller)
        if cgroup is not None and cgroup.is_relative_to(root) and ".." not in cgroup.parts:
            below = cgroup.relative_to(root)
            yield from (mount_point / ancestor for ancestor in (below, *below.parents))


def _mounts(process: Path) -> Iterator[tuple[str, PurePath, Path]]:
    """Yield the controller, the root cgroup and the mount point of each hierarchy that can have quotas."""
    for line in (process / "mountinfo").read_text().splitlines():
        place, _, file_system = line.partition(" - ")
        kind, *_, options = file_system.split()
        if kind == "cgroup2" or (kind == "cgroup" and _V1 in options.split(",")):
            root, mount_point = map(_unescaped, place.split()[3:5])
            yield _V2 if kind == "cgroup2" else _V1, PurePath(root), Path(mount_point)


def _unescaped(path: str) -> str:
    """Decode the octal escapes with which mountinfo writes blanks and backslashes."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), path)


def _quota(folder: Path) -> float | None:
    """Return the cores that the cgroup in `folder` allows, or None without a quota ("max" in version 2, -1 in version
    1)."""
    for names in (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us")):
        try:
            numbers = [word for name in names for word in (folder / name).read_text().split()]
            quota_us, period_us = map(int, numbers)
        except OSError, ValueError:
            continue
        if quota_us > 0 and period_us > 0:
            return quota_us / period_us
    return None


class _Reading(NamedTuple):
    """Clocks, all in seconds."""

    wall_s: float
    own_s: float
    idle_s: float
    """The idle time of the cores on which this process may run."""
    used_s: tuple[float, ...]
    """For each quota, the CPU time of all processes that share it."""


class CoreMeter:
    """Measures the used and the idle cores, averaged between two readings."""

    def __init__(self, own_s: Callable[[], float] | None = None) -> None:
        """`own_s` returns the CPU time that counts as its own, if not that of the whole process."""
        self._quotas: Final = quotas()
        self._own_s: Final = own_s
        self._last = _read(self._quotas, own_s)

    def read(self) -> CoreUse:
        """Return the use of cores since the last call. A core that a quota forbids doesn't count as idle."""
        last, now = self._last, _read(self._quotas, self._own_s)
        self._last, took_s = now, max(now.wall_s - last.wall_s, 1e-3)
        left = [
            (quota.cores - (after - before) / took_s, quota.id)
            for quota, before, after in zip(self._quotas, last.used_s, now.used_s, strict=True)
        ]
        unused = max(0.0, (now.idle_s - last.idle_s) / took_s)
        idle, quota_id = min([(unused, 0), *left])
        return CoreUse((now.own_s - last.own_s) / took_s, max(0.0, idle), unused, quota_id)


def _read(limits: list[Quota], clock: Callable[[], float] | None = None) -> _Reading:
    times = psutil.cpu_times(percpu=True)
    allowed = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else range(len(times))
    # A container may list only its own cores, numbered from 0.
    own = (
        times
        if len(times) <= len(allowed)
        else [times[core] for core in allowed if core < len(times)]
    )
    idle_s = sum(core_times.idle + getattr(core_times, "iowait", 0) for core_times in own)
    own_s = time.process_time()
    used_s = tuple([quota.used_s() or own_s for quota in limits])
    return _Reading(time.monotonic(), clock() if clock else own_s, idle_s, used_s)
