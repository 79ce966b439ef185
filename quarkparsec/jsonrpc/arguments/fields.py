"""Objects with named fields. Null counts as missing, and an error names the field.

geth reads names in any case, and programs in Go rely on that: they send `Tracer`, after the field of geth's struct.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final, TypeVar

from quarkparsec.errors import InvalidInput

T = TypeVar("T")


def as_object(value: object) -> dict[str, Any]:
    """Read an object."""
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    return value


class FieldNames:
    """The names that an object may have."""

    def __init__(self, names: str, **other_names: str) -> None:
        """`names` has spaces between them. Each of `other_names` stands for one of them."""
        self._names: Final = frozenset(names.split())
        usual = {name: name for name in self._names} | other_names
        self._usual: Final = {given.lower(): name for given, name in usual.items()}

    def of(self, value: object) -> dict[str, Any]:
        """Read an object: its known fields, under their usual names. Raises InvalidInput."""
        fields = as_object(value)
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
    """Read those fields that are there and have a parser."""
    parsed = {}
    for name, value in fields.items():
        if value is not None and name in parsers:
            parsed[name] = _named(name, parsers[name], value)
    return parsed


def optional(
    fields: dict[str, Any], name: str, parse: Callable[[object], T], default: Any = None
) -> Any:
    """Read a field, or return the default if it is missing."""
    value = fields.get(name)
    return default if value is None else _named(name, parse, value)


def required(fields: dict[str, Any], name: str, parse: Callable[[object], T]) -> T:
    """Read a field that must be there."""
    value = fields.get(name)
    if value is None:
        raise InvalidInput(f"missing required field '{name}'")
    return _named(name, parse, value)


def _named(name: str, parse: Callable[[object], T], value: object) -> T:
    try:
        return parse(value)
    except InvalidInput as error:
        raise InvalidInput(f"{name}: {error}") from None
