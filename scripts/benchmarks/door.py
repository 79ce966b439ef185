"""Measures the public port: how fast it answers, and how soon many subscribers hear of a block.

It uses a development chain, because that can make 10,000 blocks in seconds, and a block at a known moment. Each
balance and each call is about another account, so no answer comes from a cache.
"""

from __future__ import annotations

import asyncio
import gc
import random
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Final

import aiohttp
import click
import uvloop
from rich.console import Console
from rich.table import Table

from benchmarks import token
from benchmarks.load.command import funded_wallets
from benchmarks.load.report import Latency, measure_latency
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import json_option, queries_option
from benchmarks.reads import IN_FLIGHT, Holders, Inquiry, Served, ask_many, create_holders
from benchmarks.results import print_machine, save
from cluster.local.rpc_client import Call, RpcClient
from cluster.open_files import allow_open_files
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC
from quarkparsec.errors import Rejected

BLOCKS_PER_LOG: Final = 100
QUERIES_PER_SEARCH: Final = 50
"""Searches take longer, so there are fewer of them."""

PAUSE_S: Final = 0.1
"""Between two blocks for subscribers, so that none waits for the pace of the chain."""
HEARING_TIMEOUT_S: Final = 30

SUBSCRIBE: Final = {"jsonrpc": "2.0", "id": 1, "method": "eth_subscribe", "params": ["newHeads"]}


@click.command("door")
@queries_option
@click.option(
    "--blocks",
    type=click.IntRange(BLOCKS_PER_LOG, 10_000),
    default=10_000,
    help="Number of blocks that eth_getLogs searches. Every hundredth has a log.",
)
@click.option(
    "--subscribers", type=click.IntRange(1, 2_000), default=1_000, help="Number of WebSockets."
)
@click.option(
    "--heads", type=click.IntRange(1), default=100, help="Number of blocks that they hear of."
)
@json_option
def door(queries: int, blocks: int, subscribers: int, heads: int, json_path: Path | None) -> None:
    """Measure how fast JSON-RPC answers, and how soon subscribers hear of a block."""
    console = Console()
    print_machine(console)
    allow_open_files()
    with console.status("measuring"), running_cluster(["--dev"]) as local:
        served = uvloop.run(_ask(local, queries, blocks))
        heard = uvloop.run(_listen(local.url, subscribers, heads))
    table = Table(f"{IN_FLIGHT} clients", "requests/s", "p50 / p99", "CPU each")
    for method, each in served.items():
        table.add_row(method, f"{each.per_s:,.0f}", _times(each.latency), f"{each.cpu_us:,.0f} µs")
    console.print(table)
    console.print(f"From ordering a block until {subscribers:,} subscribers hear: {_times(heard)}")
    answers = {method: each.to_json() for method, each in served.items()}
    save(json_path, {"answers": answers, "subscribers": heard and heard._asdict()})


async def _ask(local: LocalCluster, queries: int, blocks: int) -> dict[str, Served]:
    holders = await create_holders(local.url, funded_wallets(TEST_MNEMONIC, ()))
    search = await _make_logs(local.url, holders, blocks)
    source = random.Random(0)  # noqa: S311 - any accounts will do
    loads: list[tuple[Callable[[], Call], int]] = [
        (lambda: ("eth_blockNumber", []), queries),
        *((partial(holders.request, each, source, is_new=True), queries) for each in Inquiry),
        (lambda: search, queries // QUERIES_PER_SEARCH),
    ]
    return {
        str(draw()[0]): await ask_many(local.url, local.processes, draw, count, 1)
        for draw, count in loads
    }


async def _make_logs(url: str, holders: Holders, blocks: int) -> Call:
    """Make blocks, some of them with a log. Returns the query that finds those."""
    address = data(holders.token)
    payment = {"to": address, "data": data(token.transfer_call(holders.recipients[0], 0))}
    async with aiohttp.ClientSession() as session:
        client = RpcClient(session, url)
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


def _times(latency: Latency | None) -> str:
    return "" if latency is None else f"{latency.p50_ms:,.1f} / {latency.p99_ms:,.1f} ms"
