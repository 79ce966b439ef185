"""What wallets' reads of a stablecoin cost if it is spread, beside those of a plain one on the same cluster.

Blocks with transfers of both coins come between the reads, so caches go stale as on a live chain. The CPU time of
those blocks doesn't count, nor does what an idle cluster takes. No holder is asked about twice.
"""

from __future__ import annotations

import random
import time
from collections import defaultdict
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from statistics import fmean, median
from typing import Final, NamedTuple

import uvloop

from benchmarks.baseline import checked_out
from benchmarks.cpu_time import US_PER_S, cpu_meter, idle_shares
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import commit_option, count_option, shards_option, slaves_option
from benchmarks.ordinary.dapps import DEPLOYER, Dapp
from benchmarks.ordinary.deployed import DeployedTraffic
from benchmarks.ordinary.keys import addresses, sign_orders
from benchmarks.ordinary.loads import LOADS
from benchmarks.reads import IN_FLIGHT, ask_many
from benchmarks.results import Results, benchmark
from benchmarks.rounds import interleave, ratio
from benchmarks.workloads.deploying import calldata, words
from cluster.access.rpc_client import Call, RpcClient
from cluster.commands.loadtest.funding import POLL_S, RECEIPT_TIMEOUT_S
from cluster.commands.loadtest.token import balance_call, transfer_call
from cluster.commands.loadtest.workload import Action
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.chain.creation import create_address
from quarkparsec.codec.quantities import data
from quarkparsec.types import RECIPIENT_BYTES, Recipient

MULTICALL: Final = "0xca11bde05977b3631167028862be2a173976ca11"
BALANCES: Final = 10
"""In one call of Multicall3."""
TRANSFERS: Final = 32
"""Between two series of reads. They change nearly every shard."""
SETTLING_S: Final = 0.1
"""The shards index those blocks meanwhile."""
PLAIN, SPREAD = (create_address(DEPLOYER.recipient, nonce) for nonce in (1, 3))

_random: Final = random.Random(1)  # noqa: S311 - it is no secret


class TwoCoins(Dapp):
    """Users pay a plain stablecoin and a spread one."""

    def _deploy(self) -> None:
        self._create_coin(may_spread=False)
        self._create_coin()
        for coin in (PLAIN, SPREAD):
            self._issue(coin, self._users)

    def action(self, user: int) -> Action:
        return Action(SPREAD if user % 2 else PLAIN, 90_000, call=self._transfer(self._users))


def _random_address() -> Recipient:
    return Recipient(_random.randbytes(RECIPIENT_BYTES))


def _balance(coin: Recipient, _holders: Iterator[Recipient]) -> Call:
    return "eth_call", [
        {"to": data(coin), "data": data(balance_call(_random_address()))},
        "latest",
    ]


def _transfer(method: str, coin: Recipient, holders: Iterator[Recipient]) -> Call:
    call = transfer_call(_random_address(), 1)
    return method, [{"from": data(next(holders)), "to": data(coin), "data": data(call)}, "latest"]


def _multicall(coin: Recipient, _holders: Iterator[Recipient]) -> Call:
    asked = [balance_call(_random_address()) for _ in range(BALANCES)]
    calls = [words(coin, 0, 3 * 32, len(call)) + call.ljust(64, b"\0") for call in asked]
    offsets = [32 * BALANCES + number * len(calls[0]) for number in range(BALANCES)]
    head = calldata("aggregate3((address,bool,bytes)[])", 32, BALANCES, *offsets)
    return "eth_call", [{"to": MULTICALL, "data": data(head + b"".join(calls))}, "latest"]


class WalletRead(NamedTuple):
    """A kind of request."""

    draw: Callable[[Recipient, Iterator[Recipient]], Call]
    is_batch: bool = False
    clients: int = 1


READS: Final = {
    "`balanceOf`": WalletRead(_balance),
    "`balanceOf`, in one batch": WalletRead(_balance, is_batch=True),
    f"`balanceOf`, {IN_FLIGHT} clients": WalletRead(_balance, clients=IN_FLIGHT),
    "`eth_call` of a transfer": WalletRead(partial(_transfer, "eth_call")),
    f"`eth_call` of a transfer, {IN_FLIGHT} clients": WalletRead(
        partial(_transfer, "eth_call"), clients=IN_FLIGHT
    ),
    "`eth_estimateGas` of a transfer": WalletRead(partial(_transfer, "eth_estimateGas")),
    f"Multicall3 of {BALANCES} balances": WalletRead(_multicall),
}


async def _make_blocks(client: RpcClient, traffic: DeployedTraffic) -> None:
    signed = sign_orders(traffic.orders(TRANSFERS))
    await client.all(("eth_sendRawTransaction", [data(transfer.raw)]) for transfer in signed)
    for transfer in signed:
        await wait_for_receipt(client, transfer.hash, POLL_S, RECEIPT_TIMEOUT_S)


class ReadCost(NamedTuple):
    """The CPU time for a read, in µs."""

    gateway: float
    """The gateway shares its process with the master."""
    busiest_slave: float
    """The contract's slave, which runs the call."""
    other_slaves: float


def _cost_of(
    local: LocalCluster,
    idle: Mapping[str, float],
    ask: Callable[[], Coroutine[None, None, object]],
    reads: int,
) -> ReadCost:
    """Run `ask`, and return its CPU time per read, beyond the share of a core that each process uses when `idle`."""
    meter, began_s = cpu_meter(local.processes), time.monotonic()
    uvloop.run(ask())
    spent_s, took_s = meter(), time.monotonic() - began_s
    spent_us = {name: US_PER_S * (spent_s[name] - idle[name] * took_s) / reads for name in idle}
    slaves_us = [spent_us.pop(name) for name in idle if name.startswith("slave")]
    return ReadCost(sum(spent_us.values()), max(slaves_us), sum(slaves_us) - max(slaves_us))


def _row(name: str, plain: Sequence[ReadCost], spread: Sequence[ReadCost]) -> list[object]:
    plain_us, spread_us = [*map(sum, plain)], [*map(sum, spread)]
    more_us = [
        fmean(of_spread) - fmean(of_plain)
        for of_spread, of_plain in zip(
            zip(*spread, strict=True), zip(*plain, strict=True), strict=True
        )
    ]
    return [name, median(plain_us), ratio(spread_us, plain_us), *map(round, more_us[1:])]


@benchmark("spread-reads")
@shards_option()
@slaves_option
@count_option("--reads", 100, "reads between two blocks", most=1_000)
@count_option("--rounds", 12, "rounds, after a warm-up")
@count_option("--clients", 1, "requests that are on their way at once, unless a row says more")
@commit_option
def spread_reads(
    results: Results,
    shards: int,
    slaves: int,
    reads: int,
    rounds: int,
    clients: int,
    commit: str | None,
) -> None:
    """Compare the CPU time of calls and estimates of a spread token with that of a plain one."""
    users = addresses(6 * reads * (rounds + 1))
    traffic = DeployedTraffic(LOADS["coin-spread"], TwoCoins, users, min_epoch_ms=20)
    holders, costs = iter(users), defaultdict[tuple[str, Recipient], list[ReadCost]](list)
    with (
        checked_out(commit) if commit else nullcontext() as code,
        running_cluster(None, slaves, genesis=traffic.genesis(shards), code=code) as local,
    ):
        local.run(traffic.set_up)
        local.wait_until_idle()
        idle = idle_shares(local.processes)
        for name, read in READS.items():
            for coin, counts in [(SPREAD, False), *interleave((PLAIN, SPREAD), rounds)]:
                local.run(_make_blocks, traffic)
                time.sleep(SETTLING_S)
                draw, batch = partial(read.draw, coin, holders), reads if read.is_batch else 1
                ask = partial(ask_many, local, draw, reads, batch, max(clients, read.clients))
                costs[name, coin] += [_cost_of(local, idle, ask, reads)] * counts
    rows = [_row(name, costs[name, PLAIN], costs[name, SPREAD]) for name in READS]
    results.saved["reads"] = rows
    results.show(
        f"CPU time of the node for a read, on {shards} shards",
        ("", "plain, µs", "spread ÷ plain", "more in its slave, µs", "more in the others, µs"),
        rows,
    )
