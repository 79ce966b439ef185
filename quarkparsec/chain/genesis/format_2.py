"""Translates a genesis file of data format 2 into the current format.

A new chain may still start from an old genesis file, and its data directory keeps that file as it is. So the
translation is part of such a chain's hash, and must never change.
"""

from typing import Any, Final

import msgspec

from quarkparsec.codec.json_text import genesis_limits, read_typed_json
from quarkparsec.codec.quantities import parse_data, parse_quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import MALFORMED, InvalidInput, malformed_as

_GAS_LIMIT_MAX: Final = 100_000_000
"""The highest gas limit in the current format. Format 2 had no such limit."""

_STATELESS: Final = frozenset(
    map(
        bytes.fromhex,
        (
            "2fa86add0aed31f33a762c9d88e807c475bd51d0f52bd0955754b2608f7e4989",  # both deployment proxies
            "d5c15df687b16f2ff992fc8d767b4216323184a2bbc6ee2f9c398c318e770891",  # Multicall3
            "283c9d14378f5f4c4e24045b87d621d48443fa5b4af7dd7180a599b3756a7689",  # the EntryPoint's SenderCreator
        ),
    )
)
"""The code hashes of the predeploys that use no storage. Format 2 didn't mark them."""

EARLIER_RULES: Final[tuple[dict[str, Any], ...]] = (
    {"fork": "prague"},
    {"fork": "prague", "transaction_gas_limit": 30_000_000},
)
"""How earlier versions of the included genesis files differ from the current ones, as fields of `Genesis`."""

ADDED_CONTRACTS: Final = frozenset(
    map(
        bytes.fromhex,
        ("ba5ed099633d3b313e4d5f7bdc1305d3c28ba5ed", "1820a4b7618bde71dce8cdc73aab6c95905fad24"),
    )
)
"""The predeploys that the earlier versions of the included files lack: CreateX and the ERC-1820 registry."""


def fields_of(text: bytes) -> dict[str, msgspec.Raw]:
    """Return the fields of the JSON object `text`, still encoded, or {} if it is malformed: the parser says why."""
    try:
        return read_typed_json(text, dict[str, msgspec.Raw], genesis_limits(text))
    except MALFORMED:
        return {}


class _OldGenesis(msgspec.Struct):
    """The fields that have changed, or that new ones follow from."""

    gas_limit: str
    min_epoch_ms: int
    history: int
    universal: dict[str, dict[str, str]]


def current_genesis(text: bytes) -> bytes:
    """Return `text` in the current format: translated if it has format 2, or else unchanged. Raises InvalidInput."""
    fields = fields_of(text)
    if "universal" not in fields or "well_known" in fields:
        return text
    with malformed_as(InvalidInput, "genesis"):
        old = read_typed_json(text, _OldGenesis, genesis_limits(text))
    gas_limit = hex(min(old_gas_limit(text), _GAS_LIMIT_MAX))
    del fields["history"], fields["universal"]
    added = {
        "transaction_gas_limit": gas_limit,  # a transaction could fill a block
        "history_ms": old.history * max(1, old.min_epoch_ms),
        "contract_calls": "any_key",
        "well_known": {name: _well_known(contract) for name, contract in old.universal.items()},
    }
    return msgspec.json.encode({**added, **fields, "gas_limit": gas_limit})


def old_gas_limit(text: bytes) -> int:
    """Return the gas limit in a genesis file of format 2, without the current cap. Raises InvalidInput."""
    try:
        return parse_quantity(
            read_typed_json(text, _OldGenesis, genesis_limits(text)).gas_limit, bits=63
        )
    except (InvalidInput, *MALFORMED) as error:
        raise InvalidInput(f"genesis: gas_limit: {error}") from error


def _well_known(contract: dict[str, str]) -> dict[str, Any]:
    """Return the JSON of a predeploy of format 2, with `has_storage` added."""
    try:
        is_stateless = keccak(parse_data(contract.get("code", ""))) in _STATELESS
    except InvalidInput:  # the parser will name the field
        is_stateless = False
    return {**contract, "has_storage": not is_stateless}
