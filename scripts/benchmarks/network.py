"""What followers cost themselves and the producer, and how soon they show a block."""

from __future__ import annotations

import asyncio
import secrets
import statistics
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from multiprocessing import get_context
from multiprocessing.synchronize import Event
from pathlib import Path
from typing import Final

import aiohttp

from benchmarks.cpu_time import US_PER_S, cpu_meter, cpu_times_s, own_memory_kib
from benchmarks.local_cluster import READY_POLL_S, LocalCluster, running_cluster
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark
from benchmarks.rounds import ratio
from cluster.commands.loadtest.payments import Transfers
from cluster.configuration.genesis_file import load_genesis
from cluster.network.fetching import fetch
from cluster.network.source_client import SourceClient
from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.chain.signed import BlockSignature
from quarkparsec.errors import Unavailable
from quarkparsec.limits import RANGE_BLOCKS_MAX
from quarkparsec.network.block_range import BlockRange, range_bytes_max
from quarkparsec.network.sources import FETCH_WAIT_MS, NAME_BYTES, Request, introduction

SHARDS: Final = 4
CATCH_UP_S: Final = 600
PAYMENTS_IN_BLOCK: Final = 20

FOLLOWER_CPU_GOAL: Final = 0.7
DELAY_MS_GOAL: Final = 50
SERVING_GOAL: Final = 1.1


@benchmark("network")
@count_option("--transactions", 10_000, "payments in each load")
@count_option("--rounds", 3, "loads of each kind")
@count_option("--followers", 10, "followers that ask the producer at once")
@count_option("--blocks", 300, "blocks in the shorter chain that is synced")
def network(results: Results, transactions: int, rounds: int, followers: int, blocks: int) -> None:
    """Measure followers: their CPU time, their delay, their cost for the producer, and their first sync."""
    with running_cluster(SHARDS, 2, "-q") as producer:
        _measure_following(results, producer, transactions, rounds)
        _measure_serving(results, producer, transactions, rounds, followers)
    _measure_sync(results, blocks)


def _measure_following(
    results: Results, producer: LocalCluster, transactions: int, rounds: int
) -> None:
    """Measure the CPU time and the delay of one follower that keeps up with `producer`."""
    costs = []
    with _following(producer) as follower:
        for _ in range(rounds):
            meters = [cpu_meter(node.processes) for node in (producer, follower)]
            producer.load(Transfers(), transactions)
            _catch_up(follower, producer)
            costs.append([US_PER_S * sum(spent().values()) / transactions for spent in meters])
        delays_ms = asyncio.run(_delays_ms(producer, follower, 20 * rounds))
    made_us, followed_us = map(statistics.median, zip(*costs, strict=True))
    share, delay_ms = followed_us / made_us, statistics.median(delays_ms)
    results.saved["keeping_up"] = {"cpu_us": costs, "delays_ms": delays_ms}
    results.show(
        "one follower",
        ("", "measured"),
        [
            ("CPU of the producer for a payment, µs", made_us),
            ("CPU of the follower, µs", followed_us),
            ("CPU for a payment, follower ÷ producer", f"{share:.2f}"),
            ("delay of a block with one payment, p50, ms", delay_ms),
        ],
    )
    if share > FOLLOWER_CPU_GOAL:
        results.misses.append(
            f"a follower needs more than {FOLLOWER_CPU_GOAL} of the producer's CPU"
        )
    if delay_ms > DELAY_MS_GOAL:
        results.misses.append(f"a follower shows a block more than {DELAY_MS_GOAL} ms late")


async def _delays_ms(producer: LocalCluster, follower: LocalCluster, count: int) -> list[float]:
    """Send `count` payments one by one. Return how much later the follower announces each block."""
    arrivals: list[dict[str, float]] = [{}, {}]

    async def listen(socket: aiohttp.ClientWebSocketResponse, times_s: dict[str, float]) -> None:
        await socket.send_json(
            {"jsonrpc": "2.0", "id": 1, "method": "eth_subscribe", "params": ["newHeads"]}
        )
        await socket.receive()
        async for message in socket:
            header = message.json()["params"]["result"]
            if int(header["gasUsed"], 16):
                times_s[header["number"]] = time.perf_counter()

    async with aiohttp.ClientSession() as session:
        sockets = [await session.ws_connect(node.url) for node in (producer, follower)]
        tasks = [
            asyncio.create_task(listen(*pair)) for pair in zip(sockets, arrivals, strict=True)
        ]
        await asyncio.to_thread(
            producer.load, Transfers(), count, batch=1, backlog=1, in_flight=1, senders=4
        )
        await asyncio.to_thread(_catch_up, follower, producer)
        for task in tasks:
            task.cancel()
    return [
        1_000 * (then_s - arrivals[0][number])
        for number, then_s in arrivals[1].items()
        if number in arrivals[0]
    ]


def _measure_serving(
    results: Results, producer: LocalCluster, transactions: int, rounds: int, count: int
) -> None:
    """Measure what `count` followers cost the producer. They only fetch blocks: real ones would take all cores."""
    costs: dict[int, list[float]] = {0: [], count: []}
    spawning = get_context("spawn")
    for asking in (0, count) * 3 * rounds:  # the difference is smaller than the noise of one load
        is_ready = spawning.Event()
        arguments = producer.url, producer.data_dir / "genesis.json", producer.head(), asking
        process = spawning.Process(target=_fetch_blocks, args=(*arguments, is_ready))
        process.start()
        try:
            _wait(is_ready.is_set, "the followers did not start")
            spent = cpu_meter(producer.processes)
            producer.load(Transfers(), transactions)
            costs[asking].append(US_PER_S * sum(spent().values()) / transactions)
        finally:
            process.kill()
            process.join()
    alone_us, followed_us = map(statistics.median, costs.values())
    results.saved["serving"] = costs
    results.show(
        "CPU of the producer for a payment",
        ("followers", "µs", "÷ that without followers"),
        [("0", alone_us, "1.00"), (str(count), followed_us, ratio(costs[count], costs[0]))],
    )
    if followed_us > SERVING_GOAL * alone_us:
        results.misses.append(
            f"{count} followers cost the producer more than {SERVING_GOAL - 1:.0%}"
        )


def _fetch_blocks(url: str, genesis_file: Path, head: int, count: int, is_ready: Event) -> None:
    """Send the requests of `count` followers from block `head` on, and discard the blocks."""
    genesis = load_genesis(genesis_file)

    async def follow() -> None:
        name = introduction(secrets.token_bytes(NAME_BYTES), LATEST_REVISION)
        client, request = (
            SourceClient(url),
            Request(head + 1, RANGE_BLOCKS_MAX, None, FETCH_WAIT_MS),
        )
        while True:
            if packed := (
                await fetch(client, genesis, request, name, range_bytes_max(SHARDS))
            ).packed:
                known = BlockSignature.decode(BlockRange.unpack(packed).signature)
                request = request._replace(first=known.number + 1, known=known)

    async def follow_all() -> None:
        await asyncio.gather(*(follow() for _ in range(count)))

    is_ready.set()
    asyncio.run(follow_all())


def _measure_sync(results: Results, blocks: int) -> None:
    """Measure a new follower's sync of `blocks` blocks, and of ten times as many."""
    rows = []
    with running_cluster(SHARDS, 2, "-q", "--min-epoch-ms", "0") as producer:
        for goal in (blocks, 10 * blocks):
            while (left := goal - producer.head()) > 0:
                producer.load(
                    Transfers(),
                    PAYMENTS_IN_BLOCK * min(left, blocks),  # a load must end within its time limit
                    backlog=PAYMENTS_IN_BLOCK,
                    batch=PAYMENTS_IN_BLOCK // 2,
                )
            began_s, head = time.monotonic(), producer.head()
            with _following(producer, wait_for_idle=False) as follower:
                _catch_up(follower, producer)
                took_s, memory = (
                    time.monotonic() - began_s,
                    sum(map(own_memory_kib, follower.processes.values())),
                )
                rows.append(
                    (
                        f"{head:,}",
                        f"{took_s:.1f}",
                        f"{sum(cpu_times_s(follower.processes).values()):.1f}",
                        memory / 1_024,
                    )
                )
    results.saved["syncing"] = rows
    results.show(
        "a new follower, with its start",
        ("blocks", "seconds", "CPU, s", "memory at the end, MiB"),
        rows,
    )


def _following(
    source: LocalCluster, *, wait_for_idle: bool = True
) -> AbstractContextManager[LocalCluster]:
    flags = "-q", "--genesis", str(source.data_dir / "genesis.json"), "--follow", source.url
    return running_cluster(None, 2, *flags, wait_for_idle=wait_for_idle)


def _catch_up(follower: LocalCluster, producer: LocalCluster) -> None:
    head = producer.head()
    _wait(lambda: follower.head() >= head, "the follower did not catch up")


def _wait(is_done: Callable[[], bool], complaint: str) -> None:
    deadline_s = time.monotonic() + CATCH_UP_S
    while not is_done():
        if time.monotonic() > deadline_s:
            raise Unavailable(complaint)
        time.sleep(READY_POLL_S)
