"""A lone client's reads of dapps: on an idle chain, just after a block, and during a flood of heavy calls."""

import asyncio
import os
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import cycle
from typing import Final

from benchmarks.anvil.applications import Heavy, deployed, send_all, sign_all, users_of
from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import LocalCluster, Node, connect
from benchmarks.ordinary.dapps import Coin, Dapp
from benchmarks.reads import IN_FLIGHT, Burst, Served, ask_many
from cluster.access.rpc_client import Call, RpcClient
from cluster.commands.loadtest.report import measure_latency
from cluster.commands.loadtest.token import balance_call
from cluster.commands.loadtest.workload import Action
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Unavailable
from quarkparsec.types import RECIPIENT_BYTES, Recipient

USERS: Final = 50
SEND_AND_WAIT: Final = "eth_sendRawTransactionSync"
SETTLING_S: Final = 0.01
"""Enough for the processes to finish what follows an answer."""
FLOOD_S: Final = 1.5
FLOOD_ADDRESS: Final = "127.0.0.2"
"""A node tells its clients apart by their addresses."""

Draw = Callable[[], Call]
Asking = Callable[[Node, int], Draw]
"""Prepares a node for so many requests, and returns the function that makes them up."""


def balances(_node: Node, _count: int) -> Draw:
    return lambda: ("eth_getBalance", [data(os.urandom(RECIPIENT_BYTES)), "latest"])


def token_balances(node: Node, _count: int, *, is_spread: bool = False) -> Draw:
    coin = data(deployed(node, Coin, USERS, is_spread=is_spread).action(0).to)

    def draw() -> Call:
        call = balance_call(Recipient(os.urandom(RECIPIENT_BYTES)))
        return "eth_call", [{"to": coin, "data": data(call)}, "latest"]

    return draw


def estimates(kind: type[Dapp], node: Node, _count: int, *, is_spread: bool = False) -> Draw:
    dapp = deployed(node, kind, USERS, is_spread=is_spread)
    users = cycle(enumerate(users_of(node, USERS)))

    def draw() -> Call:
        number, user = next(users)
        action = dapp.action(number)
        return "eth_estimateGas", [
            {"from": data(user), "to": data(action.to), "data": data(action.call)}
        ]

    return draw


def old_receipts(node: Node, count: int) -> Draw:
    hashes = iter(send_all(node, _transfers(node, count)))
    return lambda: ("eth_getTransactionReceipt", [next(hashes)])


def heavy_calls(contract: int, node: Node, _count: int) -> Draw:
    to = data(deployed(node, Heavy, USERS).action(contract).to)
    return lambda: ("eth_call", [{"to": to, "data": data(os.urandom(32))}, "latest"])


def prepare_idle(asking: Asking, batch: int, node: Node, size: int, times: int) -> Burst:
    """Return a burst of requests on an idle chain."""
    draw = warmed_up(node, asking, size * times)
    return lambda: asyncio.run(ask_many(node, draw, size, batch, clients=1))


def prepare_after_blocks(asking: Asking, node: Node, size: int, times: int) -> Burst:
    """Return a burst in which each request follows a block with a transfer. The block's CPU time doesn't count."""
    draw = warmed_up(node, asking, size * times)

    async def ask(client: RpcClient, transfers: list[Call]) -> Served:
        taken_ms, spent_s = [], 0.0
        for transfer in transfers:
            await _timed_ms(client, transfer)
            await asyncio.sleep(SETTLING_S)
            meter = cpu_meter(node.processes)
            taken_ms.append(await _timed_ms(client, draw()))
            await asyncio.sleep(SETTLING_S)
            spent_s += sum(meter().values())
        return Served(
            1_000 * size / sum(taken_ms), US_PER_S * spent_s / size, measure_latency(taken_ms)
        )

    return lambda: node.run(ask, _sends(node, size))


def prepare_flood(
    contract: int, asking: Asking | None, node: Node, size: int, times: int
) -> Burst:
    """Return a flood of heavy calls, with their rate and cost, and with the waits of another client.

    That client asks up to `size` times, or without `asking` sends transfers and waits for their receipts.
    """
    heavy = warmed_up(node, partial(heavy_calls, contract), 0)
    quick = asking and warmed_up(node, asking, size * times)

    async def ask(client: RpcClient, requests: list[Call]) -> Served:
        taken_ms, answered = [], []
        meter, started = cpu_meter(node.processes), time.perf_counter()

        async def flood(flooder: RpcClient) -> None:
            while time.perf_counter() < started + FLOOD_S:
                with suppress(Unavailable):  # a busy node may refuse it
                    answered.append(await _timed_ms(flooder, heavy()))

        async def probe() -> None:
            for request in requests:
                await asyncio.sleep(FLOOD_S / size)
                taken_ms.append(await _timed_ms(client, request))
                if time.perf_counter() > started + FLOOD_S:
                    return

        async with connect(node.url, FLOOD_ADDRESS) as flooder:
            await asyncio.gather(probe(), *(flood(flooder) for _ in range(IN_FLIGHT)))
        per_s = len(answered) / (time.perf_counter() - started)
        cpu_us = US_PER_S * sum(meter().values()) / len(answered)
        return Served(per_s, cpu_us, measure_latency(taken_ms))

    return lambda: node.run(ask, [quick() for _ in range(size)] if quick else _sends(node, size))


def warmed_up(node: Node, asking: Asking, count: int) -> Draw:
    """Ask on many connections, and wait: every gateway and sandbox must have loaded what it needs."""
    draw = asking(node, count + IN_FLIGHT)
    asyncio.run(ask_many(node, draw, IN_FLIGHT, 1))
    if isinstance(node, LocalCluster):
        node.wait_until_idle()
    return draw


def _transfers(node: Node, count: int) -> list[Action]:
    coin = deployed(node, Coin, USERS, is_spread=False)
    return [coin.action(USERS) for _ in range(count)]


def _sends(node: Node, count: int) -> list[Call]:
    return [(SEND_AND_WAIT, [data(each.raw)]) for each in sign_all(node, _transfers(node, count))]


async def _timed_ms(client: RpcClient, call: Call) -> float:
    sent = time.perf_counter()
    await client.call(call[0], *call[1])
    return 1_000 * (time.perf_counter() - sent)
