"""The options of `new-genesis` that give a chain subnet-evm's allow-lists and its minter."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from cluster.commands.allow_lists import Accounts
from cluster.commands.rule_options import (
    permission_option,
)
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.genesis.accounts import write_contract
from quarkparsec.chain.genesis.values import read_address
from quarkparsec.chain.permissions.roles import MINTER, ListRole, first_entry, roles_in
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import Recipient

_CONTRACTS: Final = {"sender": SENDER_LIST, "deployer": DEPLOYER_LIST, "minter": MINTER}


def admin_option(role: str, effect: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option `--sender-admin`, `--deployer-admin` or `--minter-admin`."""
    return permission_option(
        f"--{role}-admin",
        type=Accounts(for_none=None),
        multiple=True,
        help=f"{effect} accounts give and take those roles, by transactions. Can be repeated.",
    )


def add_role_contracts(
    fields: dict[str, Any], options: Mapping[str, Any], faucet: Recipient | None
) -> None:
    """Put the contracts that have admins into the fields of a file. The other admins and the faucet may send. Raises
    InvalidInput."""
    admins = {
        role: [read_address(each) for some in options[f"{role}_admin"] for each in some]
        for role in _CONTRACTS
    }
    for role, contract in _CONTRACTS.items():
        if not admins[role]:
            continue
        if data(contract) in fields["alloc"]:
            raise InvalidInput(
                f"--{role}-admin: the file has an account at {data(contract)} already"
            )
        others = [faucet, *admins["deployer"], *admins["minter"]] if role == "sender" else []
        roles = dict.fromkeys(filter(None, others), ListRole.ENABLED)
        roles |= dict.fromkeys(admins[role], ListRole.ADMIN)
        fields["alloc"][data(contract)] = write_contract(first_entry(contract, roles))
        if contract != MINTER:
            fields[f"{role}_roles"] = True


def with_sender_role(genesis: Genesis) -> set[Recipient]:
    """The accounts with a role in the first list of senders."""
    entries = genesis.alloc.entries
    return set(roles_in(entries[SENDER_LIST].storage if SENDER_LIST in entries else {}))


def circulating(genesis: Genesis) -> int:
    """The first supply without the minter's reserve."""
    minter = genesis.alloc.entries.get(MINTER)
    return genesis.supply - (minter.balance if minter and minter.code else 0)
