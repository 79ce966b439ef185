"""What a gateway, the slaves and the master spend on large blocks: to make them, and to show them to an indexer.

A small machine couldn't run so many transfers between shards in the time of one block. So on real processes, each
shard has a token of its own, which gives the same receipts. The model shows the master's work for a spread token.
"""

from __future__ import annotations

import asyncio
import math
import random
import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from statistics import median
from typing import Final

import orjson

from benchmarks.baseline import checked_out
from benchmarks.cpu_time import US_PER_S, cpu_meter, idle_shares
from benchmarks.local_cluster import LocalCluster, running_cluster
from benchmarks.options import commit_option, count_option, shards_option, slaves_option
from benchmarks.ordinary.allocation import CHAIN, Allocation
from benchmarks.ordinary.keys import addresses, sign_orders
from benchmarks.ordinary.loads import FEE_CAP, TIP, Kind, Order
from benchmarks.results import Results, benchmark
from benchmarks.scale.command import ROUND_TRIP_MS, Sizing
from benchmarks.scale.running import run_all
from cluster.access.rpc_client import Call, RpcClient
from cluster.commands.loadtest.funding import RECEIPT_TIMEOUT_S
from cluster.commands.loadtest.signing import DynamicFeeTransaction, Signed
from cluster.commands.loadtest.token import TRANSFER_GAS, transfer_call
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import home_key, shard_of

ROLES: Final = ("gateway", "slave", "master")
POLL_S: Final = 0.1
SENDERS_PER_SHARD: Final = 4
TRANSFERS_PER_MS: Final = 2
"""A slow machine's rate. Blocks are so far apart that it has the time to fill one."""
MODEL_PACE_MS: Final = 250
INTAKE: Final = "taking them in, and making blocks"

READS: Final[Mapping[str, Callable[[str], Call]]] = {
    "`eth_getBlockReceipts`": lambda block: ("eth_getBlockReceipts", [block]),
    "`eth_getLogs`": lambda block: ("eth_getLogs", [{"fromBlock": block, "toBlock": block}]),
    "the block with its transactions": lambda block: ("eth_getBlockByNumber", [block, True]),
    "the block with their hashes": lambda block: ("eth_getBlockByNumber", [block, False]),
}


def _prepare(shards: int, transactions: int) -> tuple[bytes, list[list[Signed]]]:
    """Return the genesis file, and for each nonce the transfers of all senders."""
    allocation = Allocation(shards, random.Random(1), is_weth_spread=False)  # noqa: S311 - it is no secret
    users, tokens = dict(enumerate(addresses(16 * SENDERS_PER_SHARD * shards))), {}
    for shard_id in range(shards):
        token = allocation.add_token(shard_key=shard_id)
        at_home = [user for user in users if shard_of(home_key(users[user]), shards) == shard_id]
        for user in at_home[:SENDERS_PER_SHARD]:
            allocation.fund(users[user])
            allocation.give(token, users[user])
            tokens[user] = token

    def order(user: int, nonce: int) -> Order:
        action = TRANSFER_GAS, tokens[user], 0, transfer_call(allocation.new_address(), 1)
        unsigned = DynamicFeeTransaction(CHAIN["chain_id"], nonce, TIP, FEE_CAP, *action)
        return Order(user, Kind.MANY_TOKENS, unsigned)

    nonces = range(1 + math.ceil(transactions / len(tokens)))
    signed = [sign_orders([order(user, nonce) for user in tokens]) for nonce in nonces]
    pace = {"min_epoch_ms": transactions // TRANSFERS_PER_MS, "heartbeat_ms": 60_000}
    genesis = orjson.loads(allocation.genesis(shards)) | pace | {"gas_limit": hex(60_000_000)}
    return orjson.dumps(genesis), signed


async def _fill_block(client: RpcClient, by_nonce: Sequence[Sequence[Signed]]) -> dict[str, int]:
    """Let nearly all transfers wait behind a missing nonce, which is sent just after a block."""
    first, missing, *later = by_nonce
    waiting = [transfer for transfers in later for transfer in transfers]
    await _commit(client, waiting, 0)
    await _commit(client, first, len(first))
    return await _commit(client, missing, len(missing) + len(waiting))


async def _commit(client: RpcClient, signed: Sequence[Signed], expected: int) -> dict[str, int]:
    """Send `signed`, and wait until new blocks have `expected` transactions. Return each block's count."""
    number, counts = int(await client.call("eth_blockNumber"), 16) + 1, dict[str, int]()
    await client.all(("eth_sendRawTransaction", [data(transfer.raw)]) for transfer in signed)
    async with asyncio.timeout(RECEIPT_TIMEOUT_S):
        while sum(counts.values()) < expected:
            if count := await client.call("eth_getBlockTransactionCountByNumber", hex(number)):
                counts[hex(number)] = int(count, 16)
                number += 1
            else:
                await asyncio.sleep(POLL_S)
    return counts


def _by_role(spent_s: Mapping[str, float], transactions: int) -> list[float]:
    """Return the CPU microseconds per transaction for each of ROLES."""
    return [
        US_PER_S * sum(spent_s[name] for name in spent_s if name.startswith(role)) / transactions
        for role in ROLES
    ]


def _read(
    local: LocalCluster, call: Call, transactions: int, idle: Mapping[str, float]
) -> list[float]:
    """Send `call`. Return each role's µs per transaction, and the answer's KB and ms. Raises Rejected."""
    meter, began_s = cpu_meter(local.processes), time.perf_counter()
    answer = local.call(call[0], *call[1])
    taken_s = time.perf_counter() - began_s
    spent_s = {name: max(0, all_s - idle[name] * taken_s) for name, all_s in meter().items()}
    if len(answer if isinstance(answer, list) else answer["transactions"]) != transactions:
        raise Rejected(f"the answer to {call[0]} doesn't have {transactions:,} items")
    return [*_by_role(spent_s, transactions), len(orjson.dumps(answer)) / 1_000, 1_000 * taken_s]


def _row(name: str, rounds: Sequence[Sequence[float]]) -> list[object]:
    gateway_us, slaves_us, master_us, *answer = map(median, zip(*rounds, strict=True))
    spent = [f"{spent_us:,.1f}" for spent_us in (gateway_us, slaves_us, master_us)]
    return [name, *spent, US_PER_S / gateway_us if gateway_us else "", *(answer or ("", ""))]


@benchmark("indexer")
@shards_option()
@slaves_option
@count_option("--transactions", 3_000, "token transfers in a block")
@count_option("--rounds", 3, "times that the block is read")
@commit_option
def indexer(
    results: Results, shards: int, slaves: int, transactions: int, rounds: int, commit: str | None
) -> None:
    """Measure how many transfers a second one gateway takes in, or shows to an indexer."""
    genesis, by_nonce = _prepare(shards, transactions)
    measured = defaultdict[str, list[list[float]]](list)
    with (
        checked_out(commit) if commit else nullcontext() as code,
        # A single gateway would share the master's process.
        running_cluster(None, slaves, "--gateways=2", genesis=genesis, code=code) as local,
    ):
        meter = cpu_meter(local.processes)
        counts = local.run(_fill_block, by_nonce)
        measured[INTAKE].append(_by_role(meter(), sum(map(len, by_nonce))))
        count, block = max((count, block) for block, count in counts.items())
        local.wait_until_idle()
        idle = idle_shares(local.processes)
        for _ in range(rounds):
            for name, call_of in READS.items():
                measured[name].append(_read(local, call_of(block), count, idle))
    results.saved["measured"] = measured
    results.show(
        f"CPU time for a transfer, in a block of {count:,} on {shards} shards",
        (
            *("", "gateway, µs", "slaves, µs", "master, µs"),
            *("a gateway carries, /s", "answer, KB", "answer, ms"),
        ),
        [_row(name, figures) for name, figures in measured.items()],
    )


@benchmark("master-cost")
@count_option("--slaves", 16, "slaves, each with a shard and a gateway")
@count_option("--warm", 4, "epochs before those that count")
@count_option("--epochs", 4, "epochs that count")
def master_cost(results: Results, slaves: int, warm: int, epochs: int) -> None:
    """Model how many transfers of a spread stablecoin the master and one gateway carry in a second."""
    sizing = Sizing(0, 0, warm, epochs, ROUND_TRIP_MS, True, MODEL_PACE_MS)
    (found,) = run_all([sizing.setting("coin-spread", slaves)], jobs=1)
    spent_us = {role: US_PER_S * sum(found.busy[role]) / found.per_s for role in ROLES}
    results.saved["spent_us"] = spent_us
    results.show(
        f"a model of {slaves} slaves at {found.per_s:,.0f} transfers a second, "
        f"in blocks of {median(found.blocks[-epochs:]):,.0f}",
        ("process", "CPU time for a transfer, µs", "one process carries, /s"),
        [(role, f"{spent_us[role]:,.1f}", US_PER_S / spent_us[role]) for role in ROLES],
    )
