"""Checks the model against real processes, at the sizes that two cores allow.

One slave gets a core of its own, as in the model; the master, its gateway and the client share the other. Two slaves
have a core each, but must lend it to those three. So the model should be too fast there.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Set
from contextlib import contextmanager, suppress
from typing import Final, NamedTuple

import psutil

from benchmarks.ordinary.flood import rate_of
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import prepared
from benchmarks.scale.model import Setting
from benchmarks.scale.running import run_all
from quarkparsec.errors import Rejected, Unavailable

CASES: Final = (("pay", 1), ("pairs", 1), ("token", 2), ("pairs", 2))
"""Loads, and their slaves."""
ROUND_TRIP_MS: Final = 0.05
"""Over loopback."""


class Checked(NamedTuple):
    """One load in the model, with this machine's cores, and on real processes."""

    setting: Setting
    model_per_s: float
    real_per_s: float

    @property
    def error(self) -> float:
        return self.model_per_s / self.real_per_s - 1


def check(setting: Setting) -> Checked:
    """Run both, one after the other. Raises Rejected, Unavailable."""
    setting = setting._replace(round_trip_ms=ROUND_TRIP_MS, is_scaled=False)
    sizes = setting.slaves, setting.slaves, setting.users, setting.backlog
    with prepared(LOADS[setting.load], *sizes) as run, _pinned(run.local.processes):
        run.send(lambda: len(run.flood.blocks) == setting.warm + setting.epochs)
    if run.flood.is_used_up:
        raise Rejected(f"the users of {setting.load} were used up; raise --users")
    (modelled,) = run_all([setting], jobs=1)
    return Checked(setting, modelled.per_s, rate_of(run.flood.blocks[setting.warm - 1 :]))


@contextmanager
def _pinned(processes: Mapping[str, int]) -> Iterator[None]:
    """Give each slave a core. The others, with this process, get the cores that are left, or else all."""
    allowed = os.sched_getaffinity(0)
    slaves = [pid for name, pid in processes.items() if name.startswith("slave")]
    if len(allowed) < 2:
        raise Unavailable("the check needs two cores; leave it out with --no-check")
    own = dict(zip(slaves, sorted(allowed), strict=False))
    rest = allowed - set(own.values()) or allowed
    for pid in processes.values():
        _pin(pid, {own[pid]} if pid in own else rest)
    os.sched_setaffinity(0, rest)
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)


def _pin(pid: int, cores: Set[int]) -> None:
    for thread in psutil.Process(pid).threads():
        with suppress(ProcessLookupError):  # it has just ended
            os.sched_setaffinity(thread.id, cores)
