"""Converts a cluster.json of data format 2 to the current fields."""

from typing import Any, Final

import msgspec

from quarkparsec.chain.genesis.format_2 import fields_of
from quarkparsec.codec.json_text import read_typed_json

OLD_MASTER: Final = "master"
"""The folder of the root chain in format 2."""
MASTER: Final = "master-0"
"""The name that the only master gets."""


class _OldConfig(msgspec.Struct):
    """The fields of format 2's cluster.json that have changed since."""

    master: dict[str, Any]
    gateway: dict[str, Any]
    admin: dict[str, Any]
    gateway_in_master: bool = True


def is_old_config(text: bytes) -> bool:
    """Return whether `text` is a cluster.json of format 2."""
    fields = fields_of(text)
    return "master" in fields and "masters" not in fields


def current_config(text: bytes) -> bytes:
    """Return the cluster.json `text` with the current fields, converted if need be.

    Raises msgspec.ValidationError.
    """
    if not is_old_config(text):
        return text
    old = read_typed_json(text, _OldConfig)
    kept = {
        name: raw for name, raw in fields_of(text).items() if name not in old.__struct_fields__
    }
    gateway = {"name": "gateway-0", **old.gateway, "admin": old.admin}
    if not old.gateway_in_master:
        gateway["own_process"] = True
    masters = [{"name": MASTER, **old.master}]
    return msgspec.json.encode({**kept, "masters": masters, "gateways": [gateway]})
