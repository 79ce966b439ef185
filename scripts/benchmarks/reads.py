"""Measures how fast a node answers queries about its latest state: balances of ether, and of a token.

Queries are about a thousand accounts that have both, as when wallets poll. Or each is about a new account, so that
no cache can help.
"""

import asyncio
import random
import time
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import Node, connect
from cluster.access.rpc_client import Call, RpcClient
from cluster.commands.loadtest import token
from cluster.commands.loadtest.funding import contract_gas, fund, set_up
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.preparation import BALANCE_SHARE, fetch_chain_info
from cluster.commands.loadtest.report import Latency, measure_latency
from cluster.commands.loadtest.signing import wallets
from cluster.commands.loadtest.workload import TRANSFER_GAS, CommonFields, choose_fees
from cluster.commands.sending.node_queries import fetch_base_fee
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

HOLDERS: Final = 1_000
IN_FLIGHT: Final = 32
"""Concurrent requests, as many as the load test has."""


class Inquiry(StrEnum):
    """The method of a query."""

    BALANCE = "eth_getBalance"
    CALL = "eth_call"


class Served(NamedTuple):
    """How fast queries were answered."""

    per_s: float
    cpu_us: float
    """The node's CPU time for each query."""
    latency: Latency | None
    """The latency of a request."""
    counts: Mapping[str, float] | None = None
    """What a library has asked for each transaction, by method."""


Burst = Callable[[], Served]


class Holders(NamedTuple):
    """Accounts with money and tokens."""

    token: Recipient
    recipients: Sequence[Recipient]

    def request(self, query: Inquiry, source: random.Random, *, is_new: bool) -> Call:
        """Return a query about one of the holders, or with `is_new` about an account that the node doesn't know."""
        holder = Recipient(source.randbytes(20)) if is_new else source.choice(self.recipients)
        if query is Inquiry.BALANCE:
            return query, [data(holder), "latest"]
        call = {"to": data(self.token), "data": data(token.balance_call(holder))}
        return query, [call, "latest"]


async def create_holders(node: Node) -> Holders:
    """Create a token, and give everybody ether and tokens. Raises Rejected, Unavailable."""
    recipients = [wallet.recipient for wallet in islice(wallets(b"holders"), HOLDERS)]
    contract = issue(recipients)
    async with connect(node.url) as client:
        found = await fetch_chain_info(client, node.payers)
        funder = next(iter(found.funders.values()))
        gas = contract_gas(contract) + HOLDERS * TRANSFER_GAS
        budget = int(funder.balance * BALANCE_SHARE)
        common = CommonFields(
            found.chain_id, choose_fees(await fetch_base_fee(client), gas, budget)
        )
        address = await set_up(client, funder.wallet, contract, common)
        await fund(client, funder.wallet, dict.fromkeys(recipients, 1), common)
    return Holders(address, recipients)


async def ask_many(
    node: Node, draw: Callable[[], Call], count: int, batch: int, clients: int = IN_FLIGHT
) -> Served:
    """Ask `count` queries, `batch` in each request. Raises Rejected if one isn't answered."""
    taken_ms: list[float] = []
    requests = iter(range(count // batch))
    async with connect(node.url) as client:

        async def ask_in_turn() -> None:
            for _ in requests:
                calls = [draw() for _ in range(batch)]
                sent = time.perf_counter()
                answers = await (client.batch(calls) if batch > 1 else _one(client, calls[0]))
                taken_ms.append(1_000 * (time.perf_counter() - sent))
                for answer in answers:
                    if not _is_found(answer):
                        raise Rejected(f"the node answered {answer}")

        meter, started = cpu_meter(node.processes), time.perf_counter()
        await asyncio.gather(*(ask_in_turn() for _ in range(clients)))
        elapsed_s, spent_s = time.perf_counter() - started, sum(meter().values())
    return Served(count / elapsed_s, US_PER_S * spent_s / count, measure_latency(taken_ms))


def _is_found(answer: object) -> bool:
    """Return whether `answer` is a number, a non-empty list or an object."""
    if isinstance(answer, str):
        return answer != "0x"
    return isinstance(answer, list | dict) and bool(answer)


async def _one(client: RpcClient, call: Call) -> list[object]:
    method, params = call
    return [await client.call(method, *params)]
