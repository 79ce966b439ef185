"""How data format 2 stored contracts that a shard doesn't own.

Of a contract that lived elsewhere, a shard had a *stub*: an entry with that contract's key and the code `600080fd`.
Today it has a reference, with the true code.

A well-known contract had an entry in every shard, which only held its code. What it stored and owned was separate for
each shard key, in a *part*: an entry without code, at an address that follows from the contract and the key.
"""

from __future__ import annotations

from collections.abc import Callable

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.runners.block_context import STUB_HASH
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.types import RECIPIENT_BYTES, SHARD_KEY_BYTES, Hash32, Recipient, ShardKey, Wei


def part_of(contract: Recipient, key: ShardKey) -> Recipient:
    """The address of a well-known contract's part. `key` is its home key."""
    suffix = key.to_bytes(SHARD_KEY_BYTES, "big")
    return Recipient(keccak(contract + suffix)[: RECIPIENT_BYTES - SHARD_KEY_BYTES] + suffix)


def swept(account: Account, code_of: Callable[[Hash32], bytes | None]) -> Account | None:
    """What the sweep left of an entry of the other half: a stub, a user's nonce, or nothing."""
    is_contract = account.has_code and delegate_of(code_of(account.code_hash) or b"") is None
    code_hash = STUB_HASH if is_contract else EMPTY_HASH
    left = account._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT, code_hash=code_hash)
    return None if left.is_blank else left
