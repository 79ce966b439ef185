"""Roles: subnet-evm's allow-lists for senders and deployers, and its minter, as ordinary contracts (Roles.sol).

Transactions grant and revoke the roles. The two lists are spread contracts that keep each role in its holder's home
shard (`state.spreading`). So a sender is checked with one read in its own shard, however many accounts have a role.

A role holds from the next transaction on, in the order of the block. `runners.permits` reads them.
"""

from collections.abc import Mapping
from enum import IntEnum
from typing import Final

from quarkparsec.chain.permissions.role_code import LIST_CODE, MINTER_CODE
from quarkparsec.chain.revisions import GROWING_LIMITS
from quarkparsec.limits import SUPPLY_MAX
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST, part_of
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, Recipient, Slot, home_key

MINTER: Final = Recipient(bytes.fromhex("0200000000000000000000000000000000000001"))

ROLE_CONTRACTS: Final[Mapping[Recipient, bytes]] = {
    DEPLOYER_LIST: LIST_CODE,
    MINTER: MINTER_CODE,
    SENDER_LIST: LIST_CODE,
}
"""The address of each role contract → its code."""

RESERVE: Final = 10**48
"""The wei that the minter of a new chain can pay out. That leaves room for all other balances below 2^256."""

ADMIN_COUNT_SLOT: Final = Slot((1 << 8 * RECIPIENT_BYTES).to_bytes(SLOT_BYTES, "big"))
"""Where a contract counts its admins, so that the last one can't be removed."""

REFILL_SLOT: Final = Slot((int.from_bytes(ADMIN_COUNT_SLOT) + 1).to_bytes(SLOT_BYTES))
"""Where the minter has the number of its reserve's last refill. Its code can't write there."""

MINT_SELECTOR: Final = bytes.fromhex("4f5aaaba")
"""The selector of `mintNativeCoin(address,uint256)`."""


class ListRole(IntEnum):
    """What an account may do. Each role but NONE allows what the contract is for."""

    NONE = 0
    ENABLED = 1
    ADMIN = 2
    """Grants and revokes all roles."""
    MANAGER = 3
    """Only switches accounts between NONE and ENABLED."""


def role_slot(account: Recipient) -> Slot:
    """Return the storage slot that holds the role of `account`."""
    return Slot(account.rjust(SLOT_BYTES, b"\0"))


def role_place(contract: Recipient, account: Recipient) -> tuple[Recipient, Slot]:
    """Return the partition account and the slot in which the allow-list `contract` stores the role of `account`."""
    slot = role_slot(account)
    return part_of(contract, slot), slot


def roles_in(storage: Mapping[Slot, int]) -> dict[Recipient, ListRole]:
    """Return each account's role in the `storage` of a role contract. A number that is no role counts as NONE."""
    return {
        Recipient(slot[-RECIPIENT_BYTES:]): ListRole(word if word < len(ListRole) else 0)
        for slot, word in storage.items()
        if slot < ADMIN_COUNT_SLOT
    }


def find_refills_error(
    genesis_supply: int, refills: int | None, revision: int, block: int
) -> str | None:
    """Return why `block` can't allow refills of the minter's reserve up to the number `refills`, or None if it can.

    The supply must stay below 2^256 after all refills, so that no balance can overflow.
    """
    most = (SUPPLY_MAX - genesis_supply) // RESERVE
    if (refills or 0) > most:
        return f"reserve_refills must be at most {most} on this chain, or its supply could reach 2^256 wei"
    # A refill uses up all lower numbers, so every block adds a number that no earlier signer could reach.
    most = 2**64 - 1 + (block if revision >= GROWING_LIMITS else 0)
    if (refills or 0) > most:
        return (
            f"reserve_refills must be at most {most} in block {block}, under revision {revision}"
        )
    return None


def first_entry(contract: Recipient, roles: Mapping[Recipient, ListRole]) -> GenesisEntry:
    """Return the genesis account of the role contract at the address `contract`, with the initial `roles`."""
    storage: dict[Slot, int] = {role_slot(account): int(role) for account, role in roles.items()}
    if admins := sum(role is ListRole.ADMIN for role in roles.values()):
        storage[ADMIN_COUNT_SLOT] = admins
    balance, spread = (RESERVE, Spread.NOTHING) if contract == MINTER else (0, Spread.STORAGE)
    return GenesisEntry(home_key(contract), 1, balance, ROLE_CONTRACTS[contract], storage, spread)
