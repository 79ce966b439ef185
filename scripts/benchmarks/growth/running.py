"""Carries out one run: starts its nodes and its clients, slows time if it must, and counts."""

import math
from collections.abc import Mapping, Sequence
from multiprocessing import resource_tracker
from typing import Any, Final, NamedTuple

import uvloop

from benchmarks.baseline import checked_out
from benchmarks.growth.clients import running_clients
from benchmarks.growth.counting import SKIPPED_S, WINDOW_S, Counted, Sample, count, stretches
from benchmarks.growth.nodes import Nodes, network_of, running_nodes
from benchmarks.growth.setting import Setting, Style
from benchmarks.growth.slowed.governor import Host
from benchmarks.growth.slowed.machine import SlowedMachine
from benchmarks.growth.watching import Watcher, check_receipts
from benchmarks.local_cluster import COMPACTING_S_MAX, LocalCluster
from benchmarks.ordinary.loads import Kind
from benchmarks.results import console
from cluster.runtime.cores import usable_cores
from quarkparsec.errors import Rejected

BUSY_SHARE_MAX: Final = 0.85
"""The share of the true cores that a run may use. Beyond it, processes wait for cores instead of for each other."""
BLOCKS_PER_S: Final = 9
"""More full blocks than a slave makes in a second. So many are signed in advance, in true time."""
SIGNED_AHEAD_MAX: Final = 2_000_000
"""The most transactions that are signed in advance: about a gigabyte. Further ones are signed during the run."""
WALLETS_SHARE: Final = 1 / 3
"""Wallets get less than this share of the rate of batches."""
STRETCHES: Final = 6


class Run(NamedTuple):
    """A finished run. Its setting has the factor by which time was slowed."""

    setting: Setting
    counted: Counted
    is_settled: bool
    stretches: Sequence[Counted]
    causes: Mapping[str, float] = {}
    """By cause, the undone runs and the tickets for each transaction."""

    @property
    def overload(self) -> float:
        """How busy the true cores or the busiest client were, as a multiple of what a valid run allows."""
        return max(self.counted.machine_busy, self.counted.client_busy) / BUSY_SHARE_MAX

    def as_json(self) -> dict[str, Any]:
        setting = self.setting._asdict() | {"shape": self.setting.shape._asdict()}
        return self._asdict() | {"setting": setting}


def measure(setting: Setting) -> Run:
    """Return a run in which no process has lacked a core. Raises Rejected if the machine is too busy, Unavailable.

    Unless the setting has a factor, a run that the machine couldn't carry is repeated once, in slower time.
    """
    run = run_once(setting._replace(factor=setting.factor or least_factor(setting)))
    if run.overload > 1 and setting.factor is None:
        factor = math.ceil(1.25 * run.overload * (run.setting.factor or 1))
        console.print(f"{_overload_of(run)}; again in time that is {factor} times slower")
        run = run_once(setting._replace(factor=factor))
    if run.overload > 1:
        advice = "stop other programs, or raise --slowdown"
        raise Rejected(f"no figure, because {_overload_of(run)}; {advice}")
    return run


def least_factor(setting: Setting) -> int:
    """Return by how much time must be slowed on this machine. A cluster on few cores always needs the governor."""
    cores, busy = usable_cores(), setting.processes
    if busy + setting._replace(factor=1).senders <= cores and not setting.shape.cores:
        return 1
    return max(2, math.ceil((busy + 1) / (BUSY_SHARE_MAX * cores)))  # one client is enough then


def _overload_of(run: Run) -> str:
    machine, client = run.counted.machine_busy, run.counted.client_busy
    what = "the true cores were" if machine >= client else "a client process was"
    return f"{what} {max(machine, client):.0%} busy, and more than {BUSY_SHARE_MAX:.0%} distorts a rate"


def run_once(setting: Setting) -> Run:
    """Return a run with the setting's factor, however busy the machine was. Raises Rejected, Unavailable."""
    # Both come before the network of hosts, which can't reach npm, and whose end kills all that was started in it.
    traffic = setting.traffic()
    resource_tracker.ensure_running()
    with (
        checked_out(setting.commit) as code,
        network_of(setting.shape) as network,
        running_clients(setting, _signed_ahead(setting)) as clients,
    ):
        machine = SlowedMachine(code, setting.factor or 1)
        genesis = traffic.genesis(setting.shape.shards, code)
        with running_nodes(setting, genesis, code, network) as nodes:
            producer = nodes.entries[0]
            producer.run(traffic.set_up)
            if isinstance(producer, LocalCluster):
                # Otherwise the load would pay for the set-up's compactions.
                producer.wait_until_idle(COMPACTING_S_MAX)
            clients.wait_until_ready()
            watcher = Watcher(setting, nodes, clients)
            with nodes.far_apart(), machine.slowed(_hosts(nodes, setting.shape.cores)):
                uvloop.run(watcher.run())
            clients.stop()
            samples, first = watcher.samples, watcher.first or 0
            has_logs = Kind.PAYMENT not in setting.load.shares
            producer.run(check_receipts, _blocks(samples[first:]), has_logs=has_logs)
    return Run(
        setting,
        count(samples, first),
        watcher.is_settled,
        stretches(samples, first, STRETCHES),
        watcher.causes,
    )


def _signed_ahead(setting: Setting) -> int:
    if setting.factor != 1:
        return 0
    per_s = BLOCKS_PER_S * setting.load.backlog * setting.shape.slaves
    per_s = round(per_s * (WALLETS_SHARE if setting.style is Style.WALLETS else 1))
    return min(
        SIGNED_AHEAD_MAX,
        setting.waiting + round(per_s * (SKIPPED_S + 3 * WINDOW_S + setting.seconds)),
    )


def _hosts(nodes: Nodes, cores: int | None) -> list[Host]:
    clusters = [nodes.processes, *(follower.processes for follower in nodes.followers)]
    return [Host(list(processes.values()), cores or math.inf) for processes in clusters]


def _blocks(samples: Sequence[Sample]) -> range:
    return range(samples[0].block + 1, samples[-1].block + 1)
