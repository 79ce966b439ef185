"""Warns of the money and the permissions in another node's genesis file that no chain here can have.

Nothing here refuses a file, because earlier releases have accepted anything in these fields.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

from quarkparsec.chain.genesis.accounts import Entries
from quarkparsec.chain.genesis.translation import Translation
from quarkparsec.chain.genesis.values import Fields, named, read_number, shown
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Recipient

_ACCOUNT_INGRESS: Final = Recipient((0x8888).to_bytes(RECIPIENT_BYTES))

_INSTEAD: Final = {
    "clique|qbft|ibft2?|istanbul": "its validators neither sign blocks nor get fees; `new-genesis --member` names "
    "who certifies blocks",
    "ethash|blockreward": "no block pays a reward, so the supply doesn't grow",
    "miningbeneficiary|beneficiarymode": "tips go to the coinbase, which `new-genesis --coinbase` names",
    "depositcontractaddress": "there is no beacon chain, so deposited ether never comes back",
    "isquorum": "there are no private transactions, so whoever can read the chain sees all of them",
    "gaspriceenabled|enablegaspriceblock": "only the base fee decides whether gas is free",
    "feemanagerconfig": "no account can change the fees; the operator does, with `change-rules`",
    "rewardmanagerconfig": "no account can direct the fees; base fees are burned, and tips go to the coinbase",
    "allowfeerecipients": "base fees are burned, and tips go to the coinbase",
    "contractnativeminterconfig": "it lets nobody mint, and its initialMint isn't paid",
    "stateupgrades": "no account gets its balanceChange, code or storage; put those into alloc",
    "qip714block|.*permission.*|.*(allow|deny|block|white|black)list.*": "it bars nobody from sending or deploying",
    "(admin|manager|enabled)addresses": "those accounts get no role",
}
"""What holds instead, by the names of fields at any depth, in lower case."""


def warn_of_fields(unused: Mapping[str, object], draft: Translation) -> None:
    """Warn once of each kind of loss among the fields that the translation hasn't used."""
    first: dict[str, str] = {}
    for path, instead in _losses(unused, ""):
        first.setdefault(instead, path)
    for instead, path in first.items():
        draft.warn(f"{path} isn't carried over: {instead}")


def warn_of_airdrop(file: Fields, draft: Translation) -> None:
    """subnet-evm reads the accounts of an airdrop from another file. `file` has its names in lower case."""
    if _is_set("airdrophash", file.entries.get("airdrophash")):
        draft.warn(
            f"the airdrop of {shown(file.entries.get('airdropamount'))} wei for each account isn't paid, because "
            "another file lists them; add them to alloc, or with `new-genesis --fund`"
        )


def warn_of_ingress(alloc: Entries, draft: Translation) -> None:
    """Besu can ask a contract who may send. Only its options say so, but that contract has a customary address."""
    if _ACCOUNT_INGRESS in alloc and alloc[_ACCOUNT_INGRESS].code:
        draft.warn(
            f"if {data(_ACCOUNT_INGRESS)} is Besu's contract for the permissions of accounts, it bars nobody here; "
            "`new-genesis --sender-admin` makes one that does"
        )


def _losses(value: object, path: str) -> Iterator[tuple[str, str]]:
    """The paths of the lost fields within a value, each with what holds instead."""
    for each in value if isinstance(value, list) else ():
        yield from _losses(each, path)
    for name, inner in value.items() if isinstance(value, dict) else ():
        short = named(name).lower()
        instead = next((it for names, it in _INSTEAD.items() if re.fullmatch(names, short)), "")
        if instead and _is_set(short, inner):
            yield path + named(name), instead
        if not (instead and short.endswith("config")):  # a contract's warning covers its roles
            yield from _losses(inner, f"{path}{named(name)}.")


def _is_set(name: str, value: object) -> bool:
    """Whether a field has an effect. An amount of 0 has none, but block 0 has."""
    with suppress(InvalidInput):
        return bool(read_number(value)) or name.endswith("block")
    return value not in (None, False, "", [])
