"""The home shard of each account.

It is the last four bytes of the address modulo the number of shards. Each shard gets its own senders, which an
account of that shard funds, and its own receivers. A shard without such an account gets no load. A chain without
shards counts as one shard.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.signing import Wallet
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SHARD_KEY_BYTES,
    SHARD_KEY_MAX,
    Recipient,
    ShardId,
    home_key,
    is_shard_count,
    shard_of,
)

RECEIVERS_PER_SHARD: Final = 1_000


class Funder(NamedTuple):
    """The account that pays for a shard's senders."""

    wallet: Wallet
    balance: int
    """The funder's balance in wei."""


async def ask_shard_count(client: RpcClient) -> int:
    """The number of shards; 1 for a node without shards. Raises InvalidInput."""
    try:
        cluster = await client.call("qp_getCluster")
    except Rejected:
        return 1
    return read_shard_count(cluster)


def read_shard_count(cluster: object) -> int:
    """The shard count in an answer of qp_getCluster, as a number or a quantity. Raises InvalidInput."""
    value = cluster.get("shardCount") if isinstance(cluster, Mapping) else None
    try:
        count = int(value, 16) if isinstance(value, str) else value
    except ValueError:
        count = None
    if not isinstance(count, int) or not is_shard_count(count):
        raise InvalidInput(f"qp_getCluster returned an invalid number of shards: {value!r}")
    return count


def home_shard(recipient: Recipient, shard_count: int) -> ShardId:
    """The home shard of an account."""
    return shard_of(home_key(recipient), shard_count)


def choose_funders(
    balances: Iterable[tuple[Wallet, int]], shard_count: int
) -> dict[ShardId, Funder]:
    """The richest account of each shard that has one with any money, by shard."""
    funders: dict[ShardId, Funder] = {}
    for wallet, balance in balances:
        shard_id = home_shard(wallet.recipient, shard_count)
        if balance > (funders[shard_id].balance if shard_id in funders else 0):
            funders[shard_id] = Funder(wallet, balance)
    return dict(sorted(funders.items()))


def spread(count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
    """Spread `count` items over the shards as evenly as possible."""
    share, rest = divmod(count, len(shards))
    return {
        shard_id: share + 1 if index < rest else share for index, shard_id in enumerate(shards)
    }


def settle(
    candidates: Iterator[Wallet], wanted: Mapping[ShardId, int], shard_count: int
) -> dict[ShardId, list[Wallet]]:
    """Take wallets until each shard has as many as it needs. Wallets of full shards are skipped."""
    settled: dict[ShardId, list[Wallet]] = {shard_id: [] for shard_id in wanted}
    missing = sum(wanted.values())
    while missing:
        wallet = next(candidates)
        shard_id = home_shard(wallet.recipient, shard_count)
        if len(settled.get(shard_id, ())) < wanted.get(shard_id, 0):
            settled[shard_id].append(wallet)
            missing -= 1
    return settled


def receivers(
    source: random.Random, shard_id: ShardId, shard_count: int, count: int = RECEIVERS_PER_SHARD
) -> list[Recipient]:
    """Random addresses whose home is a shard. Nobody has their keys; they only receive."""
    head_bytes = RECIPIENT_BYTES - SHARD_KEY_BYTES
    keys = [source.randrange(SHARD_KEY_MAX // shard_count) for _ in range(count)]
    return [
        Recipient(
            source.randbytes(head_bytes)
            + (key * shard_count + shard_id).to_bytes(SHARD_KEY_BYTES, "big")
        )
        for key in keys
    ]
