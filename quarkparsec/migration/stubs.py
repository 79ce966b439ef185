"""How data format 2 stored what a shard didn't own.

Of a contract that lived elsewhere, a shard had a *stub*: an entry with that contract's key and the code `600080fd`.
Today it has a reference, with the true code.
"""

from __future__ import annotations

from collections.abc import Callable

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.runners.block_context import STUB_HASH
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.types import Hash32, Wei


def swept(account: Account, code_of: Callable[[Hash32], bytes | None]) -> Account | None:
    """What the sweep left of an entry of the other half: a stub, a user's nonce, or nothing."""
    is_contract = account.has_code and delegate_of(code_of(account.code_hash) or b"") is None
    code_hash = STUB_HASH if is_contract else EMPTY_HASH
    left = account._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT, code_hash=code_hash)
    return None if left.is_blank else left
