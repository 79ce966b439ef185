"""Measures how fast a node answers queries about its latest state: balances of ether, and of a token.

Queries are about a thousand accounts that have both, as when wallets poll. Or each is about a new account, so that
no cache can help.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

import aiohttp

from benchmarks import token
from benchmarks.cpu_time import cpu_times_s
from benchmarks.load.fees import choose_fees
from benchmarks.load.funding import contract_gas, fund, set_up
from benchmarks.load.payments import issue
from benchmarks.load.placement import Funder
from benchmarks.load.preparation import BALANCE_SHARE, ask_chain
from benchmarks.load.report import Latency, measure_latency
from benchmarks.load.workload import TRANSFER_GAS, CommonFields
from benchmarks.signing import Wallet, wallets
from cluster.commands.sending.asking import ask_base_fee
from cluster.local.rpc_client import Call, RpcClient
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient

HOLDERS: Final = 1_000
IN_FLIGHT: Final = 32
"""Concurrent requests, as many as the load test has."""


class Inquiry(StrEnum):
    """What is asked."""

    BALANCE = "eth_getBalance"
    CALL = "eth_call"


class Served(NamedTuple):
    """How fast queries were answered."""

    per_s: float
    cpu_us: float
    """CPU time of the node for each."""
    latency: Latency | None
    """Of a request."""

    def to_json(self) -> dict[str, object]:
        """The same for a file."""
        return self._asdict() | {"latency": self.latency and self.latency._asdict()}


class Holders(NamedTuple):
    """Accounts with money and tokens."""

    token: Recipient
    recipients: Sequence[Recipient]

    def request(self, query: Inquiry, source: random.Random, *, is_new: bool) -> Call:
        """A query about one of them, or about an account that is new to the node."""
        holder = Recipient(source.randbytes(20)) if is_new else source.choice(self.recipients)
        if query is Inquiry.BALANCE:
            return query, [data(holder), "latest"]
        call = {"to": data(self.token), "data": data(token.balance_call(holder))}
        return query, [call, "latest"]


async def create_holders(url: str, funded: Sequence[Wallet]) -> Holders:
    """Create a token, and give everybody ether and tokens. Raises Rejected, Unavailable."""
    recipients = [wallet.recipient for wallet in islice(wallets(b"holders"), HOLDERS)]
    contract = issue(recipients)
    async with aiohttp.ClientSession() as session:
        client = RpcClient(session, url)
        found = await ask_chain(client, funded)
        funder: Funder = next(iter(found.funders.values()))
        gas = contract_gas(contract) + HOLDERS * TRANSFER_GAS
        budget = int(funder.balance * BALANCE_SHARE)
        common = CommonFields(found.chain_id, choose_fees(await ask_base_fee(client), gas, budget))
        address = await set_up(client, funder.wallet, contract, common)
        await fund(client, funder.wallet, dict.fromkeys(recipients, 1), common)
    return Holders(address, recipients)


async def ask_many(
    url: str, processes: Mapping[str, int], draw: Callable[[], Call], count: int, batch: int
) -> Served:
    """Ask `count` queries, `batch` in each request. Raises Rejected if one isn't answered."""
    taken_ms: list[float] = []
    connector = aiohttp.TCPConnector(limit=0)
    async with aiohttp.ClientSession(connector=connector) as session:
        client, requests = RpcClient(session, url), iter(range(count // batch))

        async def ask_in_turn() -> None:
            for _ in requests:
                calls = [draw() for _ in range(batch)]
                sent = time.perf_counter()
                answers = await (client.batch(calls) if batch > 1 else _one(client, calls[0]))
                taken_ms.append(1_000 * (time.perf_counter() - sent))
                for answer in answers:
                    if not _is_found(answer):
                        raise Rejected(f"the node answered {answer}")

        before, started = cpu_times_s(processes), time.perf_counter()
        await asyncio.gather(*(ask_in_turn() for _ in range(IN_FLIGHT)))
        elapsed_s, after = time.perf_counter() - started, cpu_times_s(processes)
    spent_s = sum(after.values()) - sum(before.values())
    return Served(count / elapsed_s, 1_000_000 * spent_s / count, measure_latency(taken_ms))


def _is_found(answer: object) -> bool:
    """Whether an answer is a number, or a list with something in it."""
    if isinstance(answer, str):
        return answer != "0x"
    return isinstance(answer, list) and bool(answer)


async def _one(client: RpcClient, call: Call) -> list[object]:
    method, params = call
    return [await client.call(method, *params)]
