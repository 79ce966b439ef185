"""The plan of a load test, and its preparation: creates and funds the senders, and signs all transactions."""

import asyncio
import random
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import zip_longest
from typing import Final, NamedTuple

from rich.progress import Progress

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest import home_shards
from cluster.commands.loadtest.funding import contract_gas, fund, set_up
from cluster.commands.loadtest.home_shards import Funder, settle, spread
from cluster.commands.loadtest.signing import Signed, Wallet, wallets
from cluster.commands.loadtest.workload import (
    TRANSFER_GAS,
    VALUE,
    CommonFields,
    Contract,
    Fees,
    Population,
    ScriptedSender,
    Stream,
    Workload,
    choose_fees,
    sign_streams,
)
from cluster.commands.sending.node_queries import fetch_base_fee
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient, ShardId

PROBERS: Final = 2
"""Wallets per shard that measure the latency: one without load, one under load."""

SEED_BYTES: Final = 16


class ShardSenders(NamedTuple):
    """The senders of one shard, each with the number of its transactions."""

    shard_id: ShardId
    load: dict[Wallet, int]
    idle_prober: tuple[Wallet, int]
    loaded_prober: tuple[Wallet, int]

    @property
    def counts(self) -> dict[Wallet, int]:
        """The number of transactions of each wallet, including the probers."""
        return dict([*self.load.items(), self.idle_prober, self.loaded_prober])

    @property
    def recipients(self) -> list[Recipient]:
        """The accounts of all wallets."""
        return [wallet.recipient for wallet in self.counts]

    def gas(self, workload: Workload) -> int:
        """Return the most gas that these senders' transactions can use, including the transfers that fund them."""
        counts = self.counts
        return sum(counts.values()) * workload.gas_limit + len(counts) * TRANSFER_GAS

    def amounts(self, workload: Workload, fees: Fees) -> dict[Recipient, int]:
        """Return the wei that each sender needs for all its transactions."""
        most = workload.gas_limit * fees.cap + VALUE
        return {wallet.recipient: count * most for wallet, count in self.counts.items()}


def _create_senders(
    plan: LoadPlan, shards: Sequence[ShardId], shard_count: int
) -> list[ShardSenders]:
    """Create the sender wallets for each of `shards`, and divide the transactions evenly among the shards with
    senders.

    Raises Rejected if the workload needs more shards.
    """
    senders = plan.workload.senders(plan.senders, shards)
    busy = [shard_id for shard_id, count in senders.items() if count]
    nothing = dict.fromkeys(senders, 0)
    transactions = nothing | spread(plan.transactions, busy)
    probes = nothing | spread(plan.probes, busy)
    wanted = {shard_id: count + PROBERS for shard_id, count in senders.items()}
    groups = []
    for shard_id, (idle, loaded, *others) in settle(
        wallets(plan.seed), wanted, shard_count
    ).items():
        counts = _split_evenly(transactions[shard_id], len(others))
        load = dict(zip(others, counts, strict=True))
        count = probes[shard_id]
        groups.append(ShardSenders(shard_id, load, (idle, count), (loaded, count)))
    return groups


def _split_evenly(count: int, parts: int) -> list[int]:
    """Split `count` into `parts` that differ by 1 at most."""
    return [count * (part + 1) // parts - count * part // parts for part in range(parts)]


BALANCE_SHARE: Final = 0.9
"""The fraction of the funders' balances that a load test may use."""


class ChainInfo(NamedTuple):
    """What a load test needs to know of the chain."""

    client_version: str
    chain_id: int
    shard_count: int
    funders: dict[ShardId, Funder]


class Load(NamedTuple):
    """The signed transactions of a load test, ready to be sent."""

    shards: list[ShardId]
    """The shards that have senders."""
    streams: list[Stream]
    idle_probes: list[Signed]
    loaded_probes: list[Stream]
    """The probes that are sent under load: one stream for each shard, side by side."""


async def fetch_chain_info(client: RpcClient, funded: Sequence[Wallet]) -> ChainInfo:
    """Query the node for its chain, and choose a funder for each shard from `funded`.

    Raises Rejected if none has money.
    """
    try:
        version = str(await client.call("web3_clientVersion"))
    except Rejected:  # the node doesn't serve that namespace
        version = "unknown client"
    chain_id = int(await client.call("eth_chainId"), 16)
    shard_count = await home_shards.fetch_shard_count(client)
    balances = await client.all(
        ("eth_getBalance", [data(wallet.recipient), "latest"]) for wallet in funded
    )
    amounts = (int(balance, 16) for balance in balances)
    funders = home_shards.choose_funders(zip(funded, amounts, strict=True), shard_count)
    if not funders:
        raise Rejected("none of the paying accounts has money on this chain")
    return ChainInfo(version, chain_id, shard_count, funders)


async def prepare(
    client: RpcClient, plan: LoadPlan, chain_info: ChainInfo, progress: Progress
) -> Load:
    """Create the senders, fund them and sign everything. Raises Rejected, Unavailable."""
    workload = plan.workload
    groups = _create_senders(plan, list(chain_info.funders), chain_info.shard_count)
    recipients = {group.shard_id: group.recipients for group in groups}
    contracts = {shard_id: workload.contract(shard_id, recipients) for shard_id in recipients}
    base_fee = await fetch_base_fee(client)
    common = CommonFields(
        chain_info.chain_id, _affordable_fees(base_fee, workload, groups, contracts, chain_info)
    )
    task = progress.add_task("funding", total=None)

    async def fund_shard(group: ShardSenders) -> Recipient | None:
        funder, contract = chain_info.funders[group.shard_id].wallet, contracts[group.shard_id]
        address = contract and await set_up(client, funder, contract, common)
        await fund(client, funder, group.amounts(workload, common.fees), common)
        return address

    addresses = await asyncio.gather(*map(fund_shard, groups))
    progress.update(task, description="signing")
    deployed = {
        shard: address for shard, address in zip(recipients, addresses, strict=True) if address
    }
    load = await asyncio.to_thread(_sign, plan, chain_info.shard_count, groups, deployed, common)
    progress.remove_task(task)
    return load


def _affordable_fees(
    base_fee: int,
    workload: Workload,
    groups: Sequence[ShardSenders],
    contracts: Mapping[ShardId, Contract | None],
    chain_info: ChainInfo,
) -> Fees:
    """Choose the highest fees that every shard's funder can afford. Raises Rejected."""
    offers = []
    for group in groups:
        budget = int(chain_info.funders[group.shard_id].balance * BALANCE_SHARE)
        gas = group.gas(workload) + contract_gas(contracts[group.shard_id])
        offers.append(choose_fees(base_fee, gas, budget))
    return min(offers, key=lambda fees: fees.cap)


def _sign(
    plan: LoadPlan,
    shard_count: int,
    groups: Sequence[ShardSenders],
    contracts: Mapping[ShardId, Recipient],
    common: CommonFields,
) -> Load:
    """Generate and sign the load and the probes of all senders."""
    source = random.Random(plan.seed)  # noqa: S311 - whom to pay is no secret
    population = Population(
        {group.shard_id: [wallet.recipient for wallet in group.load] for group in groups},
        _receivers(source, shard_count),
        contracts,
    )

    def make_sender(shard_id: ShardId, wallet: Wallet) -> ScriptedSender:
        return ScriptedSender(wallet, plan.workload.script(shard_id, population))

    load: list[tuple[ScriptedSender, int]] = []
    idle: list[tuple[ScriptedSender, int]] = []
    loaded: list[tuple[ScriptedSender, int]] = []
    for group in groups:
        load += [
            (make_sender(group.shard_id, wallet), count) for wallet, count in group.load.items()
        ]
        for probes, (wallet, count) in ((idle, group.idle_prober), (loaded, group.loaded_prober)):
            probes.append((make_sender(group.shard_id, wallet), count))
    signed = partial(sign_streams, common=common, source=source)
    return Load(
        [group.shard_id for group in groups if group.load],
        signed(load),
        _interleave(signed(idle)),
        signed(loaded),
    )


def _receivers(source: random.Random, shard_count: int) -> dict[ShardId, list[Recipient]]:
    """Generate random addresses to pay, by shard."""
    shards = map(ShardId, range(shard_count))
    return {shard_id: home_shards.receivers(source, shard_id, shard_count) for shard_id in shards}


def _interleave(streams: Sequence[Stream]) -> list[Signed]:
    """Merge the transactions of `streams` round-robin."""
    rounds = zip_longest(*(stream.transactions for stream in streams))
    return [transaction for row in rounds for transaction in row if transaction is not None]


@dataclass(frozen=True)
class LoadPlan:
    """What one load test sends, and how."""

    url: str
    transactions: int
    workload: Workload
    batch: int = 1
    """Transactions in one request."""
    senders: int = 200
    in_flight: int = 32
    """Number of concurrent requests."""
    probes: int = 100
    """Single transactions that measure the latency: so many without other load, and again under load."""
    poll_s: float = 0.003
    """Time between two requests for the receipt of a probe."""
    backlog: int = 4_000
    """Sending pauses while so many transactions wait for a block."""
    timeout_s: float = 120
    """Limit for the measured part."""
    cpu_times_s: Callable[[], Mapping[str, float]] = dict
    """The CPU time that each process of the node has used so far, if that is known."""
    seed: bytes = field(default_factory=lambda: secrets.token_bytes(SEED_BYTES))
    """All keys and random choices depend on it."""
    as_wallets: bool = False
    """Whether every sender is a wallet, which reads, sends one transaction, and waits for its receipt."""
