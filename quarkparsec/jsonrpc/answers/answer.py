"""Turns the one declaration of an answer into its JSON, its schema and its reader.

In JSON, names are in camelCase, and an `int` is a hex quantity. None is null, and a field that is UNSET is left out.
A field that is newer than release 0.11.0 needs a default, because commands also read that release's gateways.
"""

from functools import cache
from typing import Annotated, Any, Final, Self

from msgspec import UNSET, Meta, Struct, ValidationError, convert, inspect
from msgspec.structs import astuple

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.schemas import notation
from quarkparsec.jsonrpc.schemas.notation import Schema


def published_as(schema: Schema) -> Meta:
    """Annotate a field's type with the `schema` that `rpc.discover` shows for it."""
    return Meta(extra={"schema": schema})


HexData = Annotated[str, published_as(notation.DATA)]
HexHash = Annotated[str, published_as(notation.HASH)]
HexRecipient = Annotated[str, published_as(notation.RECIPIENT)]
HexAddress = Annotated[str, published_as(notation.ADDRESS)]

_PLAIN: Final = frozenset({str, bool, type(None)})


class Answer(Struct, rename="camel"):
    """An answer, or an object in one."""

    def view(self) -> dict[str, Any]:
        """Return the JSON that a client gets."""
        return {
            name: value if type(value) in _PLAIN else _json(value)
            for name, value in zip(self.__struct_encode_fields__, astuple(self), strict=True)
            if value is not UNSET
        }

    @classmethod
    def read(cls, view: object) -> Self:
        """Read a gateway's JSON `view`, ignoring unknown fields. Raises Unavailable if it has another form."""
        try:
            return convert(_with_numbers(_type_of(cls), view), cls)
        except (ValidationError, ValueError) as error:
            raise Unavailable(
                f"the answer isn't that of a gateway of release 0.11.0 or later: {error}"
            ) from error

    @classmethod
    def schema(cls) -> Schema:
        """Derive the schema of the JSON. Only the admin port has maps and absent fields, and publishes none."""
        return _schema(_type_of(cls))


@cache
def _type_of(answer: type) -> inspect.Type:
    return inspect.type_info(answer)


def _json(value: Any) -> Any:
    """Return the JSON of a field's `value`."""
    if type(value) in _PLAIN:
        return value
    if isinstance(value, int):
        return hex(value)
    if isinstance(value, list):
        return [*map(_json, value)]
    if isinstance(value, dict):
        return {name: _json(item) for name, item in value.items()}
    return value.view()


def _with_numbers(kind: inspect.Type, value: object) -> object:
    """Parse the quantities in a JSON `value`, wherever its `kind` has an int. Raises ValueError."""
    match kind, value:
        case inspect.IntType(), str():
            return int(str(value), 16)
        case inspect.Metadata(type=inner) | inspect.UnionType(types=(inner, *_)), _:
            return _with_numbers(inner, value)
        case inspect.ListType(item_type=inner), list(items):
            return [_with_numbers(inner, item) for item in items]
        case inspect.DictType(value_type=inner), dict(named):
            return {name: _with_numbers(inner, item) for name, item in named.items()}
        case inspect.StructType(fields=fields), dict(named):
            return {
                field.encode_name: _with_numbers(field.type, named[field.encode_name])
                for field in fields
                if field.encode_name in named
            }
    return value


_SCALARS: Final[dict[type, Schema]] = {
    inspect.IntType: notation.QUANTITY,
    inspect.StrType: notation.TEXT,
    inspect.BoolType: notation.BOOLEAN,
    inspect.NoneType: notation.NULL,
}


def _schema(kind: inspect.Type) -> Schema:
    """Derive the schema of a `kind` of field."""
    match kind:
        case inspect.Metadata(extra={"schema": published}):
            return dict(published)
        case inspect.LiteralType():
            return notation.word(*map(str, kind.values))
        case inspect.UnionType():
            return notation.any_of(*map(_schema, kind.types))
        case inspect.ListType():
            return notation.list_of(_schema(kind.item_type))
        case inspect.StructType():
            return notation.record(
                {field.encode_name: _schema(field.type) for field in kind.fields}
            )
    return _SCALARS[type(kind)]
