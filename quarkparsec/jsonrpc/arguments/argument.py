"""Reads positional arguments by geth's rules.

`params` is a list; if it is missing or null, it counts as empty. A missing or null item gets the argument's
default. It is an error if there is no default, or if there are more items than arguments.
"""

from collections.abc import Callable, Mapping, Sequence
from itertools import zip_longest
from typing import Any, Final, NamedTuple

from quarkparsec.errors import InvalidInput, UnknownField
from quarkparsec.jsonrpc.rpc_error import INVALID_PARAMS, RpcError, invalid_params, reason_data

REQUIRED: Final = object()
"""The sentinel in `Argument.default` of an argument that has no default."""


class Argument(NamedTuple):
    """One position in `params`. The name appears in the documentation."""

    name: str
    parse: Callable[[object], Any]
    """Reads parsed JSON, but never None. Raises InvalidInput with geth's message."""
    default: Any = REQUIRED
    field: str = ""
    """The argument's name in `params`, for the few methods of anvil whose clients send an object."""


def read_arguments(arguments: Sequence[Argument], params: object) -> list[Any]:
    """Read `params`. Raises RpcError."""
    if params is None:
        params = []
    if type(params) is dict and arguments and all(argument.field for argument in arguments):
        params = [params.get(argument.field) for argument in arguments]
    if type(params) is not list:
        raise invalid_params("non-array args")
    if len(params) > len(arguments):
        raise invalid_params(f"too many arguments, want at most {len(arguments)}")
    values: list[Any] = []
    for argument, value in zip_longest(arguments, params):
        if value is None and argument.default is REQUIRED:
            raise invalid_params(f"missing value for required argument {len(values)}")
        try:
            values.append(argument.default if value is None else argument.parse(value))
        except (InvalidInput, UnknownField) as error:
            message = f"invalid argument {len(values)}: {error}"
            raise RpcError(INVALID_PARAMS, message, reason_data(error)) from None
    return values


def as_object(value: object) -> dict[str, Any]:
    """Read an object."""
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    return value


class FieldNames:
    """The known fields of a JSON object, matched without regard to case.

    geth reads names in any case, and programs in Go rely on that: they send `Tracer`, after the field of geth's
    struct.
    """

    def __init__(self, names: str, **other_names: str) -> None:
        """`names` is separated by spaces. `other_names` maps aliases to these names."""
        self._names: Final = frozenset(names.split())
        usual = {name: name for name in self._names} | other_names
        self._usual: Final = {given.lower(): name for given, name in usual.items()}

    def of(self, value: object) -> dict[str, Any]:
        """Read an object: its known fields, under their usual names. Raises InvalidInput."""
        fields = value if type(value) is dict else as_object(value)
        if self._names.issuperset(fields):
            return fields
        known: dict[str, Any] = {}
        for given, field in fields.items():
            name = self._usual.get(given.lower())
            if name is None or field is None:
                continue
            if name in known and known[name] != field:
                raise InvalidInput(f"{name}: given twice, with different values")
            known[name] = field
        return known


def as_list(value: object) -> list[object]:
    """Read a list."""
    if type(value) is not list:
        raise InvalidInput("expected a list")
    return value


def parse_fields(
    fields: dict[str, Any], parsers: Mapping[str, Callable[[object], Any]]
) -> dict[str, Any]:
    """Parse each of `fields` that isn't null and has an entry in `parsers`. An error names the field."""
    parsed = {}
    for name, value in fields.items():
        if value is not None and name in parsers:
            try:
                parsed[name] = parsers[name](value)
            except InvalidInput as error:
                raise InvalidInput(f"{name}: {error}") from None
    return parsed


def optional[T](
    fields: dict[str, Any], name: str, parse: Callable[[object], T], default: Any = None
) -> Any:
    """Parse the field `name`, or return `default` if it is missing or null. An error names the field."""
    value = fields.get(name)
    return default if value is None else _named(name, parse, value)


def required[T](fields: dict[str, Any], name: str, parse: Callable[[object], T]) -> T:
    """Parse the field `name`. Raises InvalidInput if it is missing or null."""
    value = fields.get(name)
    if value is None:
        raise InvalidInput(f"missing required field '{name}'")
    return _named(name, parse, value)


def _named[T](name: str, parse: Callable[[object], T], value: object) -> T:
    try:
        return parse(value)
    except InvalidInput as error:
        raise InvalidInput(f"{name}: {error}") from None
