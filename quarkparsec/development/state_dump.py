"""Dumps the latest state of all shards in the format of `anvil_dumpState`: gzipped JSON.

anvil only accepts a block number together with its block. So the number and the time are in an extra field, `head`.
"""

import gzip
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import orjson

from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.maintenance.audit.all_accounts import AllAccounts
from quarkparsec.primitives.store import Reader
from quarkparsec.types import Epoch, ShardId


def dump_state(head: Header, shards: Iterable[Reader]) -> bytes:
    """Dump the state of `shards` after `head`. The format can't hold users' accounts under keys other than home."""
    by_id = {ShardId(shard_id): shard for shard_id, shard in enumerate(shards)}
    dump: dict[str, Any] = {
        "block": None,
        "accounts": dict(sorted(_accounts(by_id, Epoch(head.number)))),
        "best_block_number": None,
        "blocks": [],
        "transactions": [],
        "head": {"number": head.number, "timestamp": head.timestamp},
    }
    return gzip.compress(orjson.dumps(dump), mtime=0)


def _accounts(
    shards: Mapping[ShardId, Reader], epoch: Epoch
) -> Iterator[tuple[str, dict[str, Any]]]:
    accounts = AllAccounts(shards, epoch)
    for shard_id in shards:
        for recipient, account, code, storage, is_main, is_partition in accounts.of_shard(
            shard_id
        ):
            if is_main and (account.balance or not is_partition):
                words = {data(slot): f"{word:#066x}" for slot, word in sorted(storage.items())}
                view = {"nonce": account.nonce, "balance": quantity(account.balance)}
                yield data(recipient), view | {"code": data(code), "storage": words}
