"""Translates the allow-lists and the minter in a genesis file of Avalanche's subnet-evm.

For a new file, they become contracts (`chain.permissions.roles`), as they are after their last upgrade. A file that
is run as it is must keep the hash that earlier releases gave it, so its first lists go into the rules.

In block 0, subnet-evm activates its contracts first, and then writes `alloc` over their roles and minted balances.
All functions raise InvalidInput.
"""

from typing import Final, NamedTuple

from quarkparsec.chain.genesis.accounts import Entries
from quarkparsec.chain.genesis.translation import Translation, in_lower_case
from quarkparsec.chain.genesis.values import Fields, read_address, read_list, read_number
from quarkparsec.chain.permissions.roles import (
    MINTER,
    ROLE_CONTRACTS,
    ListRole,
    first_entry,
    roles_in,
)
from quarkparsec.chain.rules import ALLOWED_MAX
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.state.spreading import DEPLOYER_LIST, SENDER_LIST
from quarkparsec.types import Recipient

Roles = dict[Recipient, ListRole]


class SubnetContract(NamedTuple):
    """One of subnet-evm's precompiled contracts with roles."""

    name: str
    address: Recipient
    holder: str
    """The noun for an account with a role, such as "sender". The names of our fields are made from it."""
    verb: str
    """What a role allows, such as "send", for messages."""

    @property
    def without(self) -> str:
        """The clause for a warning that says who may act on a chain without this contract."""
        return f"{'nobody' if self.address == MINTER else 'everybody'} may {self.verb}"


CONTRACTS: Final = (
    SubnetContract("txAllowListConfig", SENDER_LIST, "sender", "send"),
    SubnetContract("contractDeployerAllowListConfig", DEPLOYER_LIST, "deployer", "deploy"),
    SubnetContract("contractNativeMinterConfig", MINTER, "minter", "mint"),
)

_ROLES: Final = {
    "enabledaddresses": ListRole.ENABLED,
    "manageraddresses": ListRole.MANAGER,
    "adminaddresses": ListRole.ADMIN,
}
"""The fields that list the accounts in each role. An account that is listed twice gets the later role."""


class _Activation(NamedTuple):
    """A contract's configuration from the timestamp `time` on."""

    time: int
    roles: Roles | None
    """None disables the contract."""
    minted: dict[Recipient, int]


def is_activated(precompile: Fields) -> bool:
    """Return whether subnet-evm ever activates the contract that the object `precompile` configures."""
    return precompile.entries.get("blocktimestamp") is not None


def is_ignored(precompile: Fields, name: str, draft: Translation) -> bool:
    """Return whether to skip `precompile`, the field `name`, because subnet-evm never activates it; warn if so.

    If the file is run as it is, and so must keep its genesis hash, there is a warning too, but this returns False.
    """
    if is_activated(precompile):
        return False
    theirs = f"{name} has no blockTimestamp, so subnet-evm ignores it"
    if is_off := draft.may_correct(theirs, "here it holds"):
        draft.warn(f"{theirs}, and so does this chain")
    return is_off


def take_contract(
    contract: SubnetContract, config: Fields, alloc: Entries, draft: Translation
) -> None:
    """Translate one of subnet-evm's allow-lists, or its minter, into `draft`, with its final roles from block 0 on.

    The roles come from `config`, its scheduled upgrades, and the contract's storage in `alloc`. Initial mints are
    added to `draft.minted`. Whatever then differs from subnet-evm gets a warning.
    """
    start = int(draft.fields["timestamp"], 16)
    activations = _first_activation(contract, config, draft) + _pop_upgrades(
        contract, config, draft
    )
    for activation in activations:
        for account, wei in activation.minted.items():
            if activation.time > start or account not in alloc:
                draft.minted[account] = draft.minted.get(account, 0) + wei
            else:
                draft.warn(
                    f"the initialMint of {data(account)} isn't paid: as in subnet-evm, alloc replaces it"
                )
    entry = alloc.get(contract.address)
    stored = roles_in(entry.storage) if entry else {}
    time, roles, _ = activations[-1] if activations else (start, None, None)
    if roles is None:
        if activations:
            draft.warn(
                f"an upgrade disables {contract.name} at time {time}, so {contract.without} from block 0"
            )
        elif entry and stored and entry.code != ROLE_CONTRACTS[MINTER]:
            draft.warn(
                f"alloc has roles at {data(contract.address)}, but without {contract.name}, {contract.without}"
            )
        return
    is_wiped = any(
        activation.roles is None and activation.time > start for activation in activations
    )
    theirs = f"the storage in alloc changes the roles of {contract.name}"
    if stored and not is_wiped and draft.may_correct(theirs, "here it doesn't"):
        roles = stored | roles if time > start else roles | stored
    _take_roles(contract, {account: role for account, role in roles.items() if role}, draft)
    if time > start:
        draft.warn(f"{contract.name} holds from block 0, instead of time {time}")


def _first_activation(
    contract: SubnetContract, config: Fields, draft: Translation
) -> list[_Activation]:
    """Return a list with the initial configuration of `contract` in `config`, or an empty list if none applies."""
    name, is_minter = contract.name, contract.address == MINTER
    given = config.entries.get(name.lower())
    if given is None or (is_minter and not given):
        return []
    theirs, ours = (
        f"with {name}, accounts can mint ether",
        "here none can, and no initialMint is paid",
    )
    if is_minter and not draft.may_correct(theirs, ours):
        return []
    listed = in_lower_case(config.inner(name.lower()))
    if listed.entries.get("disable") is True or is_ignored(listed, name, draft):
        return []
    return [_read_activation(contract, listed)]


def _pop_upgrades(
    contract: SubnetContract, config: Fields, draft: Translation
) -> list[_Activation]:
    """Remove the upgrades of `contract` from `config`, and return those that apply.

    `ethereum` warns about the upgrades that remain in `config`.
    """
    try:
        listed: list[object] = in_lower_case(config.inner("upgrades")).get(
            "precompileupgrades", read_list, []
        )
        own = [upgrade for upgrade in map(Fields, listed) if contract.name in upgrade.entries]
        found = [
            _read_activation(contract, in_lower_case(upgrade.inner(contract.name)))
            for upgrade in own
        ]
    except InvalidInput:  # releases have taken files with anything here
        return []
    for upgrade in own:
        del upgrade.entries[contract.name]
    theirs = f"an upgrade of {contract.name} changes who may {contract.verb}"
    return found if found and draft.may_correct(theirs, "here it doesn't") else []


def _take_roles(contract: SubnetContract, roles: Roles, draft: Translation) -> None:
    """Put the final `roles` of `contract` into `draft`: as a role contract, as a list in the rules, or both."""
    name, address, holder, verb = contract
    words = f"accounts that may {verb}: {len(roles):,}"
    if not roles and address != MINTER:
        draft.warn(f"{name} lists nobody, which isn't carried over: {contract.without}")
        return
    is_managed = any(role is not ListRole.ENABLED for role in roles.values())
    if draft.is_base:
        draft.contracts[address] = first_entry(address, roles)
    elif len(roles) > ALLOWED_MAX:
        raise InvalidInput(
            f"genesis: {name} lists more than {ALLOWED_MAX:,} accounts; `new-genesis --base FILE` takes them"
        )
    elif is_managed:
        draft.may_correct(
            f"the admins and managers of {name} can change it", "here only the operator can"
        )
    if address == MINTER:
        draft.taken.append(words)
    elif draft.is_base and (is_managed or len(roles) > ALLOWED_MAX):
        draft.take(f"{holder}_roles", True, f"{words}, with their roles")
    else:  # in the rules, the operator can still change a list that has no admin
        draft.take(f"{holder}s", sorted(map(data, roles)), words)


def _read_activation(contract: SubnetContract, listed: Fields) -> _Activation:
    time = listed.get("blocktimestamp", read_number, 0)
    if listed.entries.get("disable") is True:
        return _Activation(time, None, {})
    roles = {
        account: role
        for name, role in _ROLES.items()
        for account in listed.get(name, _read_accounts, list[Recipient]())
    }
    mints = listed.inner("initialmint") if contract.address == MINTER else Fields({})
    return _Activation(
        time,
        roles,
        {
            mints.key(account, read_address): mints.get(account, read_number)
            for account in mints.entries
        },
    )


def _read_accounts(value: object) -> list[Recipient]:
    return list(map(read_address, read_list(value)))
