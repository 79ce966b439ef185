"""Checks the model against real processes, at the sizes that two cores allow.

The model's side is what its table and its chart show, so the error of a rate includes the conversion to the reference
core. That cancels out in a multiple of one shard.

One slave gets a core of its own, as in the model; the master, its gateway and the client share the other. Two slaves
have a core each, but must lend it to those three. So the model should be too fast there. What a transaction costs the
slaves depends on that much less.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Set
from contextlib import contextmanager, nullcontext, suppress
from typing import Final, NamedTuple

import psutil

from benchmarks.cpu_time import US_PER_S, cpu_times_s
from benchmarks.ordinary.deployed import traffic_of
from benchmarks.ordinary.flood import rate_of
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS
from benchmarks.ordinary.real_run import SignedLoad
from benchmarks.scale.setting import Modelled, Setting
from quarkparsec.errors import Rejected, Unavailable

CASES: Final = (("coin", 1), ("coin", 2), ("swaps", 1), ("swaps", 2))
"""Loads, and their slaves."""


class Checked(NamedTuple):
    """One load in the model and on real processes."""

    setting: Setting
    model_per_s: float
    real_per_s: float
    model_cpu_us: float
    """The time of all slaves for a transaction."""
    real_cpu_us: float


class Measured(NamedTuple):
    """The counted epochs of real processes."""

    per_s: float
    cpu_us: float
    """The time of all slaves for a transaction."""
    block: float
    """The mean number of transactions in a block."""


def check(setting: Setting, modelled: Modelled) -> Checked:
    """Run real processes, to compare them with a run of the model. Raises Rejected, Unavailable."""
    real = on_processes(setting, is_pinned=True)
    return Checked(setting, modelled.per_s, real.per_s, modelled.slaves_cpu_us, real.cpu_us)


def on_processes(setting: Setting, *, is_pinned: bool) -> Measured:
    """Run a setting's load on real slaves. Raises Rejected, Unavailable."""
    blocks, slaves = setting.warm + setting.epochs, setting.slaves
    traffic = traffic_of(
        LOADS[setting.load], slaves, addresses(setting.users), setting.min_epoch_ms
    )
    # No block takes more than the backlog.
    signed = SignedLoad(traffic, (blocks + 2) * setting.backlog, setting.backlog)
    with (
        signed.on_cluster(slaves, slaves) as run,
        _pinned(run.node.processes) if is_pinned else nullcontext(),
    ):
        processes, seen, spent_s = _slaves_among(run.node.processes), run.flood.blocks, []

        def is_over() -> bool:
            if len(seen) in (setting.warm, blocks):
                spent_s.append(sum(cpu_times_s(processes).values()))
            return len(seen) == blocks

        run.send(is_over)
    if run.flood.is_used_up:
        raise Rejected(f"the users of {setting.load} were used up; raise --users")
    committed = sum(len(block.waits_s) for block in seen[setting.warm :])
    if not committed:
        raise Rejected(f"the counted blocks of {setting.load} were empty; raise --epochs")
    cpu_us = US_PER_S * (spent_s[1] - spent_s[0]) / committed
    return Measured(rate_of(seen[setting.warm - 1 :]), cpu_us, committed / setting.epochs)


def _slaves_among(processes: Mapping[str, int]) -> dict[str, int]:
    return {name: pid for name, pid in processes.items() if name.startswith("slave")}


@contextmanager
def _pinned(processes: Mapping[str, int]) -> Iterator[None]:
    """Give each slave a core. The others, with this process, get the cores that are left, or else all."""
    allowed = os.sched_getaffinity(0)
    slaves = _slaves_among(processes).values()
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
