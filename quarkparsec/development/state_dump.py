"""The latest state of all shards in the format of `anvil_dumpState`: JSON in gzip.

anvil only takes a block's number together with the block. So the number and the time have a member of their own.
"""

from __future__ import annotations

import gzip
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any

import orjson

from quarkparsec.chain.header import Header
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.spreading import PREFIX_BYTES, gather, prefix_of
from quarkparsec.state.stored import decode_account, decode_word, read_code, read_place
from quarkparsec.state.tables import ACCOUNT, storage_prefix
from quarkparsec.state.visibility import is_contract
from quarkparsec.store import Reader, prefix_stop
from quarkparsec.types import Recipient, Slot, home_key


def dump_state(head: Header, shards: Iterable[Reader]) -> bytes:
    """Users' accounts under other keys than their home's are left out: the format has no place for them."""
    dump: dict[str, Any] = {
        "block": None,
        "accounts": dict(sorted(_accounts(list(shards)))),
        "best_block_number": None,
        "blocks": [],
        "transactions": [],
        "head": {"number": head.number, "timestamp": head.timestamp},
    }
    return gzip.compress(orjson.dumps(dump), mtime=0)


def _accounts(shards: Sequence[Reader]) -> Iterator[tuple[str, dict[str, Any]]]:
    """The storage of a spread contract is shown with it, and not with its parts."""
    found = [(shard, *each) for shard in shards for each in _main_accounts(shard)]
    spread = {recipient for _, recipient, account in found if account.spread is Spread.STORAGE}
    prefixes = set(map(prefix_of, spread))
    for shard, recipient, account in found:
        is_part = recipient[:PREFIX_BYTES] in prefixes
        if is_part and not account.balance:
            continue
        words = {} if is_part else _words(shard, recipient)
        if recipient in spread:
            words = gather(recipient, len(shards), lambda at, part: _words(shards[at], part))
        code = read_code(shard, account.code_hash) if account.has_code else b""
        yield (
            data(recipient),
            {
                "nonce": account.nonce,
                "balance": quantity(account.balance),
                "code": data(code),
                "storage": {data(slot): f"{word:#066x}" for slot, word in sorted(words.items())},
            },
        )


def _main_accounts(shard: Reader) -> Iterator[tuple[Recipient, Account]]:
    place, code_of = read_place(shard), partial(read_code, shard)
    for key, encoded in shard.scan(ACCOUNT, prefix_stop(ACCOUNT)):
        recipient, account = Recipient(key[len(ACCOUNT) :]), decode_account(encoded)
        is_main = account.shard_key == home_key(recipient) or is_contract(account, code_of)
        if is_main and place.owns(account.shard_key):
            yield recipient, account


def _words(shard: Reader, recipient: Recipient) -> dict[Slot, int]:
    prefix = storage_prefix(recipient)
    rows = shard.scan(prefix, prefix_stop(prefix))
    return {Slot(key[len(prefix) :]): decode_word(word) for key, word in rows}
