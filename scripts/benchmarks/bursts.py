"""Interleaved measurement: a load is set up and signed once, and nodes get short bursts of it in turn.

The speed of a virtual machine can double within seconds. Bursts that follow each other closely meet the same speed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from itertools import islice
from typing import Any, Final, TypeVar

from rich.progress import Progress

from benchmarks.cpu_time import cpu_times_s
from benchmarks.local_cluster import Node
from benchmarks.results import describe_flaws
from cluster.access.rpc_client import CALLS_PER_BATCH
from cluster.commands.loadtest.preparation import LoadPlan, fetch_chain_info, prepare
from cluster.commands.loadtest.report import LoadReport
from cluster.commands.loadtest.session import send_load
from cluster.commands.loadtest.workload import Stream, Workload
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

_Key = TypeVar("_Key")
_Result = TypeVar("_Result")


class Bursts:
    """Signed transactions for one node. `plan` has further fields of LoadPlan."""

    def __init__(self, node: Node, workload: Workload, total: int, **plan: Any) -> None:
        plan = {"batch": CALLS_PER_BATCH, "probes": 0, **plan}
        cpu = partial(cpu_times_s, node.processes)
        self._node: Final = node
        self._plan: Final = LoadPlan(node.url, total, workload, cpu_times_s=cpu, **plan)
        self._chain: Final = node.run(fetch_chain_info, node.payers)
        self._load: Final = node.run(prepare, self._plan, self._chain, Progress(disable=True))
        # By nonce and then by address, so that even a small burst has senders of all shards.
        self._unsent: Final = iter(
            sorted(
                (nonce, stream.sender, signed)
                for stream in self._load.streams
                for nonce, signed in enumerate(stream.transactions, stream.first_nonce)
            )
        )

    def take(self, count: int) -> list[Stream]:
        """Return the next `count` transactions, grouped by sender."""
        streams: dict[Recipient, Stream] = {}
        for nonce, sender, signed in islice(self._unsent, count):
            streams.setdefault(sender, Stream(sender, [], nonce)).transactions.append(signed)
        return list(streams.values())

    def send(self, count: int) -> LoadReport:
        """Send the next transactions as a load test does. Raises Rejected unless all succeed."""
        burst = self._load._replace(streams=self.take(count))
        report = self._node.run(send_load, self._plan, self._chain, burst, Progress(disable=True))
        if not report.is_flawless:
            raise Rejected(describe_flaws(f"{report.kind} on {report.client}", report))
        return report


def run_interleaved(
    bursts: Mapping[_Key, Callable[[], _Result]], rounds: int
) -> dict[_Key, list[_Result]]:
    """Run each node's burst `rounds` times after a warm-up, alternating between the nodes. Return the results.

    Every other round runs backwards, so that a steady change of the machine's speed favours nobody.
    """
    found: dict[_Key, list[_Result]] = {key: [] for key in bursts}
    for number in range(1 + rounds):
        for key in list(bursts)[:: -1 if number % 2 else 1]:
            found[key].append(bursts[key]())
    return {key: own[1:] for key, own in found.items()}
