"""Resolves the target of a transaction that names it with a shard key of another shard than its home.

A user has a separate account under each key. But under `any_key`, a contract is the same under every key, and the
shard of the named key may have no entry for it. So that shard queries the target's home before it pays its own entry.
It needn't if the entry has a nonce, which only a user's has. For a transfer, lane 3 asks, and needs no lock.
"""

from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.state.account import delegate_of
from quarkparsec.state.entry import Entry
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Address, Recipient, ShardKey, home_key, shard_of


def may_miss_contract(transaction: Transaction, block: BlockContext, shard_count: int) -> bool:
    """Return whether the target of `transaction` may be a contract that the shard of its explicit `to_key` doesn't
    know, because the target's home is in another shard."""
    to, key = transaction.to, transaction.to_key
    if to is None or key is None or not block.asks_homes:
        return False
    return (
        to != transaction.sender
        and to not in PRECOMPILES[block.fork]
        and shard_of(key, shard_count) != shard_of(home_key(to), shard_count)
    )


def is_contract(state: WorkingState, recipient: Recipient) -> bool:
    """Return whether `recipient`, as the running transaction sees it, is a contract, and so the same account under
    every shard key. Raises KeysNeeded."""
    found = state.journal.contracts.contract(recipient)
    is_named = found.shard_key == state.borrowed.named.get(recipient)
    return _is_contract(found, state.journal.code(recipient)) and (found.has_code or not is_named)


def key_of_contract(home: ShardReader, recipient: Recipient) -> ShardKey | None:
    """Return the shard key of the contract at `recipient`, as recorded in `home`, the home shard of that address.
    Return None if there is no contract."""
    row = home.row(recipient)
    return row.shard_key if _is_contract(row, home.code(row)) else None


def _is_contract(account: Entry, code: bytes) -> bool:
    """Return whether `account` is a contract. One without code differs from a user only in its key, which isn't
    its home key.
    """
    if account.has_code:
        return delegate_of(code) is None
    return account.nonce > 0 and account.shard_key != home_key(account.recipient)


def find_target(state: WorkingState, transaction: Transaction, block: BlockContext) -> None:
    """Resolve the target of `transaction` if it is named under an explicit key of this shard. Make the run see the
    contract at that address if its home shard knows one, and otherwise this shard's own account. Raises KeysNeeded.

    In the second case, any copy of that address that earlier transactions have borrowed is dropped.
    """
    to, key, borrowed = transaction.to, transaction.to_key, state.borrowed
    if to is None or key is None or not (block.checks_places and state.shard.owns(key)):
        return
    if to == transaction.sender or to not in borrowed.named:
        return
    is_known = state.shard.row(to).nonce or state.runs_code(to)
    if not is_known and may_miss_contract(transaction, block, state.shard_count):
        borrowed.clear_named_key(to)
        if is_contract(state, to):
            return
    borrowed.restore_named_key(Address(to, key))


def is_between_own_accounts(
    state: WorkingState, transaction: Transaction, block: BlockContext
) -> bool:
    """Return whether `transaction` moves money between two accounts of its sender: from one in another shard to one
    in this shard. Only lane 3 can do that, because a run sees only one account for each address."""
    key, sender = transaction.to_key, transaction.sender
    if key is None or transaction.to != sender or not block.checks_places:
        return False
    is_crossing = state.shard.owns(key) and not state.shard.owns(transaction.origin_key)
    return is_crossing and not state.runs_code(sender)
