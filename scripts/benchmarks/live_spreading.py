"""How long real processes take to spread a large token under a full load, and what its users notice."""

from __future__ import annotations

import random
from concurrent.futures import ThreadPoolExecutor
from itertools import count, pairwise
from typing import Final

import orjson
import psutil

from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import count_option, pace_option, shards_option, slaves_option
from benchmarks.ordinary.allocation import Allocation
from benchmarks.ordinary.dapps import Dapp
from benchmarks.ordinary.deployed import DeployedTraffic
from benchmarks.ordinary.flood import Flood, median_wait_ms, rate_of
from benchmarks.ordinary.keys import addresses, sign_orders
from benchmarks.ordinary.loads import LOADS, Kind
from benchmarks.ordinary.real_run import RealRun
from benchmarks.results import Results, benchmark, console
from cluster.commands.loadtest.token import TRANSFER_GAS
from cluster.commands.loadtest.workload import Action
from cluster.local.directory.admin_port import ask_admin
from quarkparsec.codec.quantities import data
from quarkparsec.types import Recipient

BEFORE, AFTER = "before", "after"
POLL_BLOCKS: Final = 2
"""The stage and the memory are polled once in this many blocks."""


@benchmark("live-spreading")
@count_option("--slots", 1_000_000, "balances in the token")
@count_option("--users", 2_000, "holders who pay, each with one transaction waiting")
@count_option("--seconds", 30, "seconds of load before and after")
@shards_option()
@slaves_option
@pace_option
def live_spreading(
    results: Results,
    slots: int,
    users: int,
    seconds: int,
    shards: int,
    slaves: int,
    min_epoch_ms: int | None,
) -> None:
    """Spread an ERC-20 token by hand, while its holders keep a chain of new-genesis busy.

    They pay hot and new payees. The client signs as it goes, on the same machine.
    """
    allocation = Allocation(shards, random.Random(1), is_weth_spread=False)  # noqa: S311 - it is no secret
    token, payers = allocation.add_token(), addresses(users)
    for holder in [*payers, *(allocation.new_address() for _ in range(slots - users))]:
        allocation.give(token, holder)
    traffic = DeployedTraffic(LOADS["coin"], _transfers_of(token), payers, min_epoch_ms)
    genesis = orjson.loads(traffic.genesis(shards))
    genesis["alloc"] |= orjson.loads(allocation.genesis(shards))["alloc"]
    signed = ((Kind.DAPP, sign_orders([traffic.next()])[0]) for _ in count())
    flood = Flood(signed, traffic.load.shares, users, users)
    with (
        running_cluster(None, slaves, genesis=orjson.dumps(genesis)) as cluster,
        ThreadPoolExecutor(1) as thread,
    ):
        stages = _Stages(cluster, flood, token, seconds, thread)
        RealRun(cluster, flood).send(stages.is_over)
    rows = results.saved["stages"] = stages.rows()
    results.show(
        f"a token with {slots:,} slots is spread under load, {shards} shards on {slaves} slaves",
        (
            "stage",
            "seconds",
            "committed/s",
            "of the first rate",
            "wait, p50, ms",
            "longest block, ms",
            "largest slave, MB",
        ),
        rows,
    )


def _transfers_of(token: Recipient) -> type[Dapp]:
    class Transfers(Dapp):
        def _deploy(self) -> None:
            """Do nothing, because the genesis file has the token."""

        def action(self, user: int) -> Action:
            return Action(token, TRANSFER_GAS, call=self._transfer(self._users))

    return Transfers


class _Stages:
    """Requests the spreading, and records the blocks and the memory of each stage. A thread polls the stage."""

    def __init__(
        self,
        cluster: LocalCluster,
        flood: Flood,
        token: Recipient,
        seconds: int,
        thread: ThreadPoolExecutor,
    ) -> None:
        self._cluster: Final = cluster
        self._blocks: Final = flood.blocks
        self._token: Final = token
        self._seconds: Final = seconds
        self._thread: Final = thread
        self._first_blocks: Final = {BEFORE: 0}
        self._peak_mb: Final[dict[str, int]] = {}
        self._polling = thread.submit(lambda: BEFORE)

    def is_over(self) -> bool:
        """Return whether the load may end. Call this after every block."""
        if len(self._blocks) % POLL_BLOCKS or not self._polling.done():
            return False
        if (stage := self._polling.result()) not in self._first_blocks:
            self._first_blocks[stage] = len(self._blocks) - 1
            console.print(f"the next stage: {stage}", style="dim")
        self._peak_mb[stage] = max(self._peak_mb.get(stage, 0), self._largest_slave_mb())
        has_lasted = (
            self._blocks[-1].at_s - self._blocks[self._first_blocks[stage]].at_s >= self._seconds
        )
        if stage != BEFORE or has_lasted:
            self._polling = self._thread.submit(self._poll_stage, begins=stage == BEFORE)
        return stage == AFTER and has_lasted

    def rows(self) -> list[tuple[object, ...]]:
        """Return the table's row for each stage."""
        firsts = [*self._first_blocks.values()]
        spans = [
            self._blocks[first : last + 1]
            for first, last in zip(firsts, [*firsts[1:], len(self._blocks)], strict=True)
        ]
        return [
            (
                stage,
                round(blocks[-1].at_s - blocks[0].at_s),
                rate_of(blocks),
                f"{rate_of(blocks) / rate_of(spans[0]):.2f}",
                median_wait_ms(blocks),
                1_000 * max(later.at_s - earlier.at_s for earlier, later in pairwise(blocks)),
                self._peak_mb[stage],
            )
            for stage, blocks in zip(self._first_blocks, spans, strict=True)
        ]

    def _poll_stage(self, *, begins: bool) -> str:
        """Return the stage of the spreading. With `begins`, request the spreading first."""
        if begins:
            ask_admin(self._cluster.data_dir, "admin_spreadContract", data(self._token))
        current = self._cluster.call("qp_getCluster")["spreading"]["current"]
        return str(current["stage"]) if current else AFTER

    def _largest_slave_mb(self) -> int:
        """Return the largest slave's memory, without LevelDB's mapped tables, whose pages the kernel can drop."""
        pids = [pid for name, pid in self._cluster.processes.items() if name.startswith("slave")]
        uses = [psutil.Process(pid).memory_info() for pid in pids]
        return int(max(use.rss - getattr(use, "shared", 0) for use in uses)) // 10**6
