"""How schemas are written down: objects, lists, alternatives, and references to the scalars in them.

A result's object has exactly the fields that its schema names, so a test notices when a view gains or loses one.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

Schema = Mapping[str, Any]


def component(name: str) -> Schema:
    """Refer to the schema that the document lists once, under `name`."""
    return {"$ref": f"#/components/schemas/{name}"}


def record(required: Mapping[str, Schema], optional: Mapping[str, Schema] | None = None) -> Schema:
    """Describe an object with the `required` and `optional` fields, and no others."""
    return {
        "type": "object",
        "required": list(required),
        "properties": {**required, **(optional or {})},
        "additionalProperties": False,
    }


def optional_fields(**optional: Schema) -> Schema:
    """Describe an argument's object: any of these fields, any of them null. Others are ignored."""
    return {"type": "object", "properties": {n: or_null(schema) for n, schema in optional.items()}}


def list_of(item: Schema) -> Schema:
    """Describe a list of `item`, of any length."""
    return {"type": "array", "items": item}


def map_of(value: Schema) -> Schema:
    """Describe an object with any field names, whose values are `value`."""
    return {"type": "object", "additionalProperties": value}


def any_of(*schemas: Schema) -> Schema:
    """Describe a value that matches any of `schemas`."""
    return {"anyOf": list(schemas)}


def or_null(schema: Schema) -> Schema:
    """Describe a value that matches `schema`, or is null."""
    return any_of(schema, NULL)


def word(*words: str) -> Schema:
    """Describe a string that is one of `words`."""
    return {"type": "string", "enum": list(words)}


NULL: Final[Schema] = {"type": "null"}
TEXT: Final[Schema] = {"type": "string"}
BOOLEAN: Final[Schema] = {"type": "boolean"}
NUMBER: Final[Schema] = {"type": "number"}
INTEGER: Final[Schema] = {"type": "integer"}
ANYTHING: Final[Schema] = {}

QUANTITY: Final = component("Quantity")
DATA: Final = component("Data")
RECIPIENT: Final = component("Recipient")
ADDRESS: Final = component("Address")
HASH: Final = component("Hash")
STORAGE_KEY: Final = component("StorageKey")


def _hexadecimal(digits: str, meaning: str) -> Schema:
    return {"type": "string", "pattern": f"^0x{digits}$", "description": meaning}


SCALARS: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "Quantity": _hexadecimal("(0|[1-9a-fA-F][0-9a-fA-F]*)", "A number, without leading zeros"),
        "Data": _hexadecimal("([0-9a-fA-F]{2})*", "Any number of bytes"),
        "Recipient": _hexadecimal("[0-9a-fA-F]{40}", "An ordinary Ethereum address, 20 bytes"),
        "Address": _hexadecimal("[0-9a-fA-F]{48}", "A recipient and a shard key, 24 bytes"),
        "Hash": _hexadecimal("[0-9a-fA-F]{64}", "32 bytes"),
        "StorageKey": _hexadecimal("[0-9a-fA-F]{0,64}", "A storage slot, with or without zeros"),
    }
)
