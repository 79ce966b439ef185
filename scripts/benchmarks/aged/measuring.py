"""Times the index, the start, the read methods and the page on one aged chain."""

import asyncio
import time
from collections.abc import Awaitable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

from benchmarks.aged import accounts
from benchmarks.aged.building import AgedChain
from benchmarks.aged.requests import Sample, find_samples, method_of, requests, searches
from benchmarks.cpu_time import cpu_meter, cpu_times_s
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.page.browser import open_tab
from benchmarks.results import console
from cluster.access.rpc_client import RpcClient
from cluster.disk.binding import plyvel
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.primitives.store import prefix_stop
from quarkparsec.shard.index.segments import INDEX

START: Final = "the start"
INDEX_POLL_S: Final = 0.25
INDEX_TIMEOUT_S: Final = 3_000


class Timing(NamedTuple):
    """The cost of a request, a start or a page view. The CPU time is that of all the cluster's processes."""

    wall_ms: float
    cpu_ms: float
    results: int | None = None
    """The length of the answer, if that is a list."""
    refusal: str | None = None


class Measured(NamedTuple):
    """The timings on one chain, by name."""

    reads: dict[str, Timing]
    searches: list[str]
    """The names of the reads that search the whole chain."""
    others: dict[str, Timing]
    """The start, and the views of the page."""
    indexing: Timing
    """A start without an index, until that is complete."""
    disk_bytes: int
    index_bytes: int
    """The keys and values of the index."""


def measure(chain: AgedChain, *, with_page: bool) -> Measured:
    """Run the chain's cluster, and time everything. Raises Rejected, Unavailable."""
    _delete_index(chain.data_dir)
    began = time.perf_counter()
    with running_cluster(None, data_dir=chain.data_dir, wait_for_idle=False) as local:
        _wait_for_index(local)
        indexing = _since_launch(local, began)
    began = time.perf_counter()
    with running_cluster(None, data_dir=chain.data_dir, wait_for_idle=False) as local:
        others = {START: _since_launch(local, began)}
        local.wait_until_idle()
        with console.status(f"reading {chain.blocks:,} blocks"):
            samples = local.run(find_samples, chain.blocks)
            reads = local.run(_time_reads, local.processes, samples)
            others |= asyncio.run(_time_page(local, samples)) if with_page else {}
    index_bytes = _index_bytes(chain.data_dir)
    disk_bytes = sum(path.stat().st_size for path in chain.data_dir.rglob("*") if path.is_file())
    return Measured(reads, list(searches(samples[0])), others, indexing, disk_bytes, index_bytes)


def _since_launch(local: LocalCluster, began: float) -> Timing:
    (cpu_s,) = cpu_times_s({"launcher": local.pid}).values()
    return Timing(1_000 * (time.perf_counter() - began), 1_000 * cpu_s)


def _wait_for_index(local: LocalCluster) -> None:
    deadline = time.monotonic() + INDEX_TIMEOUT_S
    with console.status("") as shown:
        while not (status := local.call("qp_getIndexStatus"))["complete"]:
            if not status["enabled"] or time.monotonic() > deadline:
                raise Unavailable(f"the index is disabled, or wasn't completed in time: {status}")
            shown.update(f"indexing: {int(status['percent'], 16)}%")
            time.sleep(INDEX_POLL_S)


def _shard_databases(data_dir: Path) -> Iterator[Any]:
    """Open the shards of a stopped cluster in turn."""
    for path in data_dir.glob("*/shard-*/CURRENT"):
        with closing(
            plyvel.DB(str(path.parent), compression=None, bloom_filter_bits=10)
        ) as database:
            yield database


def _delete_index(data_dir: Path) -> None:
    """Delete the index of a kept chain, so that building it can be timed."""
    for database in _shard_databases(data_dir):
        for key in database.iterator(prefix=INDEX, include_value=False):
            database.delete(key)
        database.compact_range(start=INDEX, stop=prefix_stop(INDEX))


def _index_bytes(data_dir: Path) -> int:
    return sum(
        len(key) + len(value)
        for database in _shard_databases(data_dir)
        for key, value in database.iterator(prefix=INDEX)
    )


async def _time_reads(
    client: RpcClient, processes: Mapping[str, int], samples: Sequence[Sample]
) -> dict[str, Timing]:
    all_requests, timings = list(map(requests, samples)), {}
    for name in all_requests[0]:
        timings[name] = _median(
            [
                await _timed(processes, client.call(method_of(name), *requests[name]))
                for requests in all_requests
            ]
        )
    return timings


async def _time_page(local: LocalCluster, samples: Sequence[Sample]) -> dict[str, Timing]:
    paths = {
        "a block": [f"block/{sample.block_hash}" for sample in samples],
        "a transaction": [f"tx/{sample.transaction}" for sample in samples],
        "a holder": [f"address/{data(accounts.holder(100 + sample.turn))}" for sample in samples],
        "a busy sender": [
            f"address/{data(accounts.SENDERS[-1 - sample.turn].recipient)}" for sample in samples
        ],
        "a token": [f"token/{data(accounts.TOKEN)}"],
        "a rare contract": [f"address/{data(accounts.RARE_CONTRACT)}"],
    }
    processes = local.processes
    async with open_tab() as tab:
        timings = {
            "the page, until the supply is counted": await _timed(processes, tab.visit(local.url))
        }
        for name, some in paths.items():
            timings[f"the page of {name}"] = _median(
                [await _timed(processes, tab.explore(route)) for route in some]
            )
    return timings


async def _timed(processes: Mapping[str, int], work: Awaitable[object]) -> Timing:
    """Await `work`, and return its wall time and the CPU time of `processes`."""
    answer, refusal = None, None
    spent_s, began = cpu_meter(processes), time.perf_counter()
    try:
        answer = await work
    except (Rejected, Unavailable) as error:
        refusal = str(error)
    wall_s, cpu_s = time.perf_counter() - began, sum(spent_s().values())
    listed = answer.get("txs") if isinstance(answer, dict) else answer
    results = len(listed) if isinstance(listed, list) else None
    return Timing(1_000 * wall_s, 1_000 * cpu_s, results, refusal)


def _median(timings: Sequence[Timing]) -> Timing:
    """Return the median times, with the most results and the first refusal."""
    return Timing(
        median(timing.wall_ms for timing in timings),
        median(timing.cpu_ms for timing in timings),
        max((timing.results for timing in timings if timing.results is not None), default=None),
        next((timing.refusal for timing in timings if timing.refusal), None),
    )
