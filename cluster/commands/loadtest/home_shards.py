"""Assigns the accounts of a load test to their home shards.

An account's home shard is the last four bytes of its address modulo the number of shards. Each shard gets its own
senders, which an account of that shard funds, and its own receivers. A shard without such an account gets no load. A
chain without shards counts as one shard.
"""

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


async def fetch_shard_count(client: RpcClient) -> int:
    """Query the node's number of shards; 1 if it doesn't serve `qp_getCluster`. Raises InvalidInput."""
    try:
        cluster = await client.call("qp_getCluster")
    except Rejected:
        return 1
    return read_shard_count(cluster)


def read_shard_count(cluster: object) -> int:
    """Return the shard count in the answer `cluster` to `qp_getCluster`, a number or a hex quantity.

    Raises InvalidInput.
    """
    value = cluster.get("shardCount") if isinstance(cluster, Mapping) else None
    try:
        count = int(value, 16) if isinstance(value, str) else value
    except ValueError:
        count = None
    if not isinstance(count, int) or not is_shard_count(count):
        raise InvalidInput(f"qp_getCluster returned an invalid number of shards: {value!r}")
    return count


def home_shard(recipient: Recipient, shard_count: int) -> ShardId:
    """Return the home shard of `recipient` on a chain with `shard_count` shards."""
    return shard_of(home_key(recipient), shard_count)


def choose_funders(
    balances: Iterable[tuple[Wallet, int]], shard_count: int
) -> dict[ShardId, Funder]:
    """Choose the richest wallet in `balances` for each shard. Shards without a funded wallet are left out."""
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
    """Draw wallets from `candidates` until each shard has its `wanted` number, and return them by home shard.

    Wallets of shards that have enough are skipped.
    """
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
    """Generate `count` random addresses whose home is `shard_id`. Nobody has their keys; they only receive."""
    head_bytes = RECIPIENT_BYTES - SHARD_KEY_BYTES
    keys = [source.randrange(SHARD_KEY_MAX // shard_count) for _ in range(count)]
    return [
        Recipient(
            source.randbytes(head_bytes)
            + (key * shard_count + shard_id).to_bytes(SHARD_KEY_BYTES, "big")
        )
        for key in keys
    ]
