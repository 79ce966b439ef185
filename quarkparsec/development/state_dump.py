"""The latest state of all shards in the format of `anvil_dumpState`: JSON in gzip.

anvil only takes a block's number together with the block. So the number and the time have a member of their own.
"""

from __future__ import annotations

import gzip
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any

import orjson

from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.state.stored import decode_account, decode_word, read_code, read_place
from quarkparsec.state.tables import ACCOUNT, storage_prefix
from quarkparsec.state.visibility import is_contract
from quarkparsec.store import Reader, prefix_stop
from quarkparsec.types import Recipient, home_key


def dump_state(head: Header, shards: Iterable[Reader]) -> bytes:
    """Users' accounts under other keys than their home's are left out: the format has no place for them."""
    dump: dict[str, Any] = {
        "block": None,
        "accounts": dict(sorted(each for shard in shards for each in _accounts(shard))),
        "best_block_number": None,
        "blocks": [],
        "transactions": [],
        "head": {"number": head.number, "timestamp": head.timestamp},
    }
    return gzip.compress(orjson.dumps(dump), mtime=0)


def _accounts(shard: Reader) -> Iterator[tuple[str, dict[str, Any]]]:
    place, code_of = read_place(shard), partial(read_code, shard)
    for key, encoded in shard.scan(ACCOUNT, prefix_stop(ACCOUNT)):
        recipient, account = Recipient(key[len(ACCOUNT) :]), decode_account(encoded)
        is_main = account.shard_key == home_key(recipient) or is_contract(account, code_of)
        if is_main and place.owns(account.shard_key):
            prefix = storage_prefix(recipient)
            words = shard.scan(prefix, prefix_stop(prefix))
            yield (
                data(recipient),
                {
                    "nonce": account.nonce,
                    "balance": quantity(account.balance),
                    "code": data(code_of(account.code_hash) if account.has_code else b""),
                    "storage": {
                        data(slot[len(prefix) :]): f"{decode_word(word):#066x}"
                        for slot, word in words
                    },
                },
            )
