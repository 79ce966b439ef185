"""What the owner of a development chain changes about an account, in the form in which a block stores it.

If an account's code is replaced, the home of its address may have a reference to it, which must name the new code.
So both shards get the change, and a reference takes only the code.
"""

from __future__ import annotations

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import Account
from quarkparsec.state.journal import Journal
from quarkparsec.types import Address, Nonce, Wei
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.development import AccountChange


def changed(journal: Journal, change: AccountChange) -> EntryCopy:
    """The account with its new values."""
    recipient, shard_key = change.recipient, change.shard_key
    held = journal.lend(Address(recipient, shard_key), (), with_code=False)
    if held.account:
        account = Account.decode(held.account)
    else:
        account = Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, shard_key)
    if change.code is not None:
        account = account._replace(code_hash=keccak(change.code))
    if held.is_reference:
        return EntryCopy(recipient, account.encode(), code=change.code or b"")
    if change.balance is not None:
        account = account._replace(balance=Wei(int.from_bytes(change.balance, "big")))
    if change.nonce is not None:
        # Transactions may have overtaken the order. With a lower nonce, they could be in two blocks.
        account = account._replace(nonce=Nonce(max(account.nonce, change.nonce)))
    return EntryCopy(recipient, account.encode(), slots=change.words, code=change.code or b"")
