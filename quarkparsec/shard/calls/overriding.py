"""State overrides and block overrides, as in eth_call.

Accounts are overridden in the call's journal, as if a transaction had just changed them. So it doesn't matter in
which shard an account lives, or which virtual machine runs its code. An account that doesn't exist gets the shard key
under which the call names it, or else its home key.

A precompiled contract that is overridden in any way becomes an ordinary account, so that code can replace it. The
same override can move the precompile to another address. The rules and messages are geth's
(internal/ethapi/override).
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

from quarkparsec.chain.fork import PRECOMPILES, Fork
from quarkparsec.errors import Rejected
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.state.journal import Journal
from quarkparsec.types import Address, Recipient, ShardKey, home_key
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride, BlockOverrides, Overrides

BALANCE_MAX: Final = 2**240
"""The cap on an overridden balance. Tools often set 2^256 - 1 wei, but then the next payment would overflow."""


def override(
    journal: Journal, block: BlockContext, overrides: Overrides, named: Iterable[Address] = ()
) -> BlockContext:
    """Apply the account `overrides` to `journal`, and return `block` with the block overrides applied.

    Call this between two transactions. `named`: the accounts that the call names with explicit shard keys. Raises
    Rejected.
    """
    if overrides.block != NO_OVERRIDES.block:
        block = _override_block(block, overrides.block)
    if not overrides.accounts:
        return block
    keys = dict(named)
    for account in overrides.accounts:
        key = keys.get(account.recipient, home_key(account.recipient))
        _override_account(journal, Address(account.recipient, key), account)
    journal.begin_transaction(ShardKey(0))  # so that no rollback undoes this
    return block._replace(precompiles=_precompiles(block.fork, overrides.accounts))


def top_up(journal: Journal, call: CallMessage) -> None:
    """Raise the balance of the sender of `call` to what its gas and value cost. Call this between transactions."""
    cost = call.gas_limit * call.max_fee_per_gas + call.value
    if journal.entry(call.sender).balance < cost <= BALANCE_MAX:
        journal.ensure(
            Address(call.sender, home_key(call.sender) if call.key is None else call.key)
        )
        journal.set_balance(call.sender, cost)


def _override_account(journal: Journal, address: Address, wanted: AccountOverride) -> None:
    recipient = address.recipient
    journal.ensure(address)
    if wanted.nonce is not None:
        journal.set_nonce(recipient, wanted.nonce)
    if wanted.balance is not None:
        journal.set_balance(recipient, min(from_amount(wanted.balance), BALANCE_MAX))
    if wanted.code is not None:
        journal.assume_code(recipient, wanted.code)
    if wanted.storage is not None:
        words = {slot: int.from_bytes(word, "big") for slot, word in wanted.storage.items()}
        journal.assume_storage(recipient, words, is_all=wanted.replaces_storage)


def _override_block(block: BlockContext, wanted: BlockOverrides) -> BlockContext:
    base_fee, blob_base_fee = wanted.base_fee, wanted.blob_base_fee
    fields: dict[str, Any] = {
        "number": wanted.number,
        "timestamp": wanted.timestamp,
        "gas_limit": wanted.gas_limit,
        "cluster_gas_limit": wanted.gas_limit,
        "coinbase": wanted.coinbase,
        "prevrandao": wanted.prevrandao,
        "base_fee": None if base_fee is None else from_amount(base_fee),
        "blob_base_fee": None if blob_base_fee is None else from_amount(blob_base_fee),
    }
    if hashes := dict(wanted.block_hashes):
        fields["block_hash"] = lambda number: hashes.get(number) or block.block_hash(number)
    return block._replace(**{name: value for name, value in fields.items() if value is not None})


def _precompiles(fork: Fork, overrides: Sequence[AccountOverride]) -> dict[Recipient, Recipient]:
    """Map each precompile's address after `overrides` to its original address. Raises Rejected."""
    places = {recipient: recipient for recipient in PRECOMPILES[fork]}
    overridden = {account.recipient for account in overrides}
    for account in overrides:
        contract, to = places.pop(account.recipient, None), account.precompile_to
        if to is None:
            continue
        if contract is None:
            raise Rejected(f"account 0x{account.recipient.hex()} is not a precompile")
        if to in overridden:
            raise Rejected(f"account 0x{to.hex()} is already overridden")
        places[to] = contract
    return places
