"""Measures the public port: how fast it answers, and how soon many subscribers hear of a block.

Each balance and each call is about another account, so no answer comes from a cache. Logs and subscribers are
measured on a development chain, because that can make 10,000 blocks in seconds, and a block at a known moment. Its
shards are in the gateway's process, so an ordinary cluster answers the rest.
"""

from __future__ import annotations

import asyncio
import gc
import random
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import Final

import aiohttp
import uvloop

from benchmarks.local_cluster import LocalCluster, connect, running_cluster
from benchmarks.options import count_option, queries_option
from benchmarks.reads import IN_FLIGHT, Holders, Inquiry, Served, ask_many, create_holders
from benchmarks.results import Results, benchmark, console, percentiles
from cluster.commands.loadtest import token
from cluster.commands.loadtest.report import Latency, measure_latency
from cluster.open_files import allow_open_files
from cluster.rpc_client import Call, RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected

BLOCKS_PER_LOG: Final = 100
QUERIES_PER_SEARCH: Final = 50
"""Searches take longer, so there are fewer of them."""

PAUSE_S: Final = 0.1
"""Between two blocks for subscribers, so that none waits for the pace of the chain."""
HEARING_TIMEOUT_S: Final = 30

SUBSCRIBE: Final = {"jsonrpc": "2.0", "id": 1, "method": "eth_subscribe", "params": ["newHeads"]}


@benchmark("rpc")
@queries_option
@count_option(
    "--blocks",
    10_000,
    "blocks that eth_getLogs searches. Every hundredth has a log",
    BLOCKS_PER_LOG,
    10_000,
)
@count_option("--subscribers", 1_000, "WebSockets", most=2_000)
@count_option("--heads", 100, "blocks that they hear of")
def rpc(results: Results, questions: int, blocks: int, subscribers: int, heads: int) -> None:
    """Measure how fast JSON-RPC answers, and how soon subscribers hear of a block."""
    allow_open_files()
    with running_cluster(None) as local, console.status("measuring reads"):
        served = uvloop.run(_ask(local, questions))
    with running_cluster(None, None, "--dev") as local, console.status("measuring blocks"):
        served["eth_getLogs"] = uvloop.run(_search(local, questions // QUERIES_PER_SEARCH, blocks))
        heard = uvloop.run(_listen(local.url, subscribers, heads))
    results.saved.update(answers=served, subscribers=heard)
    rows = [
        (name, each.per_s, percentiles(each.latency), each.cpu_us) for name, each in served.items()
    ]
    results.show(
        f"{IN_FLIGHT} clients; eth_getLogs searches {blocks:,} blocks",
        ("", "requests/s", "p50 / p99, ms", "CPU µs each"),
        [*rows, (f"a new block, to {subscribers:,} subscribers", "", percentiles(heard), "")],
    )


async def _ask(local: LocalCluster, queries: int) -> dict[str, Served]:
    holders = await create_holders(local)
    source = random.Random(0)  # noqa: S311 - any accounts will do
    draws: list[Callable[[], Call]] = [
        lambda: ("eth_blockNumber", []),
        *(partial(holders.request, each, source, is_new=True) for each in Inquiry),
    ]
    return {str(draw()[0]): await ask_many(local, draw, queries, 1) for draw in draws}


async def _search(local: LocalCluster, queries: int, blocks: int) -> Served:
    search = await _make_logs(local.url, await create_holders(local), blocks)
    return await ask_many(local, lambda: search, queries, 1)


async def _make_logs(url: str, holders: Holders, blocks: int) -> Call:
    """Make blocks, some of them with a log. Returns the query that finds those."""
    address = data(holders.token)
    payment = {"to": address, "data": data(token.transfer_call(holders.recipients[0], 0))}
    async with connect(url) as client:
        first = int(await client.call("eth_blockNumber"), 16) + 1
        for _ in range(blocks // BLOCKS_PER_LOG):
            await client.call("eth_sendTransaction", payment)
            await client.call("hardhat_mine", hex(BLOCKS_PER_LOG - 1))
    last = first + blocks - blocks % BLOCKS_PER_LOG - 1
    return "eth_getLogs", [{"address": address, "fromBlock": hex(first), "toBlock": hex(last)}]


async def _listen(url: str, subscribers: int, heads: int) -> Latency | None:
    """The time from the order for a block until a subscriber has its header. Raises Rejected."""
    taken_ms: list[float] = []
    async with AsyncExitStack() as stack:
        session = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))
        client = RpcClient(await stack.enter_async_context(session), url)
        sockets = []
        for _ in range(subscribers):
            socket = await stack.enter_async_context(session.ws_connect(url))
            await socket.send_json(SUBSCRIBE)
            if "result" not in (answer := await socket.receive_json(timeout=HEARING_TIMEOUT_S)):
                raise Rejected(f"the node answered {answer}")
            sockets.append(socket)
        gc.disable()  # a collection in this process would look like a late node
        stack.callback(gc.enable)
        for _ in range(heads):
            hearing = asyncio.gather(*map(_hear, sockets))
            await asyncio.sleep(PAUSE_S)
            ordered = time.perf_counter()
            await client.call("evm_mine")
            heard = await asyncio.wait_for(hearing, HEARING_TIMEOUT_S)
            taken_ms += [1_000 * (each - ordered) for each in heard]
    return measure_latency(taken_ms)


async def _hear(socket: aiohttp.ClientWebSocketResponse) -> float:
    await socket.receive_str()
    return time.perf_counter()
