"""What the roles in the state let a transaction do (`chain.permissions.roles`).

A role is read like any other word. So a shard that lacks it borrows it under a lock, and followers check that loan.
"""

from functools import partial

from quarkparsec.chain.permissions import HasRole, Permissions
from quarkparsec.chain.permissions.roles import (
    ADMIN_COUNT_SLOT,
    MINT_SELECTOR,
    MINTER,
    REFILL_SLOT,
    RESERVE,
    ROLE_CONTRACTS,
    ListRole,
    role_place,
    role_slot,
)
from quarkparsec.chain.rules import CHECKED_PLACEMENT
from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.state.journal import Journal
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import Recipient, home_key
from quarkparsec.wire.borrowing import Need


def roles_of_sender(journal: Journal) -> HasRole:
    """Return a function that reads from `journal` whether an account has a role, for checking a transaction's sender.
    `role_needs` lists the keys that it reads."""
    return lambda contract, account: bool(journal.storage(*role_place(contract, account)))


def role_needs(transaction: Transaction, permissions: Permissions) -> tuple[Need, ...]:
    """Return the accounts and slots that hold the roles which the sender of `transaction` needs under `permissions`:
    to send and, for a creation, to deploy."""
    if not (permissions.sender_roles or permissions.deployer_roles):
        return ()
    sender, needs = transaction.sender, tuple[Need, ...]()
    is_creation = transaction.to is None and permissions.deployer_roles
    for contract, is_asked in (
        (SENDER_LIST, permissions.needs_role(sender)),
        (DEPLOYER_LIST, is_creation and sender not in permissions.deployers),
    ):
        if is_asked:
            part, slot = role_place(contract, sender)
            needs += Need(part, home_key(part)), Need(part + slot, home_key(part))
    return needs


def may_delegate(journal: Journal, block: BlockContext, account: Recipient) -> bool:
    """Return whether EIP-7702 authorizations and delegations of `account` take effect. From revision 4 on, they do
    only if it may send transactions, because both let it spend."""
    has_role = partial(_has_role, journal)
    return block.revision < CHECKED_PLACEMENT or block.permissions.may_send(account, has_role)


def may_create(
    journal: Journal, block: BlockContext, origin: Recipient, factory: Recipient
) -> bool:
    """Return whether `factory` may create a contract in a transaction of `origin`. Raises KeysNeeded."""
    return block.permissions.may_create(origin, factory, partial(_has_role, journal))


def is_direct_mint(journal: Journal, block: BlockContext, caller: Recipient) -> bool:
    """Return whether a CALL by `caller` is the minter contract's payment, which only credits the recipient and
    doesn't run its code.

    The minter makes no other call. This is a rule of the EVM, so that existing chains needn't replace the minter's
    code.
    """
    return (
        caller == MINTER and block.direct_mints and journal.code(MINTER) == ROLE_CONTRACTS[MINTER]
    )


def grants_admin_role(block: BlockContext, sender: Recipient, to: Recipient, data: bytes) -> bool:
    """Return whether a transaction first makes `sender` an admin of the role contract `to`. That happens for any call
    with `data` by one of the `role_admins` in the chain's rules."""
    return to in ROLE_CONTRACTS and bool(data) and sender in block.permissions.role_admins


def make_admin(journal: Journal, contract: Recipient, account: Recipient) -> None:
    """Make `account` an admin of the role `contract`, and deploy that contract first if it is missing. Do nothing if
    the address has other code. Raises KeysNeeded.

    So a running chain can get the role contracts, and can't lose them to whoever steals an admin's key.
    """
    journal.make_warm(contract)
    if not journal.has_code(contract) and journal.is_free(contract):
        journal.create_contract(contract, is_spread=contract != MINTER)
        journal.set_nonce(contract, 1)
        journal.set_code(contract, ROLE_CONTRACTS[contract])
    if journal.code(contract) != ROLE_CONTRACTS[contract]:
        return
    slot = role_slot(account)
    journal.note_access(contract + slot)
    if journal.storage(contract, slot) != ListRole.ADMIN:
        journal.note_access(contract + ADMIN_COUNT_SLOT)
        count = journal.storage(contract, ADMIN_COUNT_SLOT)
        journal.set_storage(contract, slot, int(ListRole.ADMIN))
        journal.set_storage(contract, ADMIN_COUNT_SLOT, count + 1)


def refill_reserve(journal: Journal, block: BlockContext, to: Recipient, data: bytes) -> None:
    """Top the minter's balance up to RESERVE if the call of `to` with `data` is a mint, and the rules allow a refill
    that hasn't been made yet. It is called only for `role_admins`. Raises KeysNeeded.

    Other calls don't refill it, so that the admin can first take a thief's roles away.
    """
    is_mint = to == MINTER and data.startswith(MINT_SELECTOR)
    if not (block.reserve_refills and is_mint and journal.code(MINTER) == ROLE_CONTRACTS[MINTER]):
        return
    journal.note_access(MINTER + REFILL_SLOT)
    if journal.storage(MINTER, REFILL_SLOT) < block.reserve_refills:
        journal.set_storage(MINTER, REFILL_SLOT, block.reserve_refills)
        journal.mint(MINTER, max(0, RESERVE - journal.entry(MINTER).balance))


def _has_role(journal: Journal, contract: Recipient, account: Recipient) -> bool:
    return bool(journal.spread_word(contract, role_slot(account)))
