"""Walks every field of a value by its type, and says what else could stand there. It knows no field by name.

A *path* leads to a field through names and indexes.
"""

import dataclasses
from contextlib import suppress
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Literal, NamedTuple, Union, get_args, get_origin, get_type_hints

import msgspec

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import InvalidInput

LIMITS = (2**32 - 1, 2**32, 2**64 - 1, 2**256 - 1)


class Field(NamedTuple):
    path: tuple
    value: object
    kind: object
    """The annotation."""

    @property
    def name(self):
        return next(step for step in reversed(self.path) if isinstance(step, str))


class Walker:
    """`encoded` has the types of fields that hold an encoding, by class and name. Those are walked, too."""

    def __init__(self, encoded):
        self._encoded = encoded

    def fields(self, value, path=(), kind=None):
        """All fields within a value."""
        for step, part, its_kind in self._parts(value, kind):
            yield Field((*path, step), part, its_kind)
            yield from self.fields(self._decoded(value, step, part), (*path, step), its_kind)

    def put(self, value, path, new):
        """A value with another one at the end of a path."""
        if not path:
            return new
        step, *rest = path
        old = value[step] if isinstance(step, int) else getattr(value, step)
        if rest and (inner := self._decoded(value, step, old)) is not old:
            return _with(value, step, self.put(inner, rest, new).encode())
        return _with(value, step, self.put(old, rest, new))

    def _decoded(self, owner, step, part):
        if kind := self._encoded.get((type(owner), step)):
            with suppress(InvalidInput):
                return kind.decode(part)
        return part

    def _parts(self, value, kind):
        if hints := _hints(type(value)):
            return [(name, getattr(value, name), hint) for name, hint in hints.items()]
        if isinstance(value, tuple):
            kinds = [each for each in get_args(kind) if each is not ...]
            return [(index, each, kinds[index % len(kinds)]) for index, each in enumerate(value)]
        return []


def others(field, seen):
    """Other values for a field. `seen` are those that fields of its name have elsewhere."""
    value, kind = field.value, _plain(field.kind)
    found = [*[each for each in seen if each != value][:1]]
    if _hints(type(value)):
        found = []  # its own fields change
    elif get_origin(kind) is Literal:
        found += get_args(kind)
    elif isinstance(value, bool | Enum):
        found += type(value) if isinstance(value, Enum) else (not value,)
    elif isinstance(value, int):
        # 256: a key of the same shard
        found += (
            0,
            value + 1,
            abs(value - 1),
            value + 256,
            *LIMITS,
        )
    elif isinstance(value, bytes):
        found += _other_bytes(value)
    elif isinstance(value, tuple) and ... in get_args(kind):
        found += _other_lists(value, specimen(get_args(kind)[0]))
    elif value is None or isinstance(value, frozenset):
        found.append(specimen(kind))
    elif not isinstance(value, tuple):
        raise TypeError(f"nothing can stand for a {type(value).__name__} at {field.path}")
    if NoneType in get_args(field.kind):
        found.append(None)
    return [each for each in dict.fromkeys(found) if each != value]


def specimen(kind):
    """Some value of a type."""
    kind = _plain(kind)
    origin, arguments = get_origin(kind), get_args(kind)
    if origin is Literal:
        return arguments[0]
    if origin in (tuple, frozenset):
        return origin(specimen(each) for each in arguments if each is not ...)
    if hints := _hints(kind):
        given = getattr(kind, "_field_defaults", {})
        return kind(**{name: specimen(hint) for name, hint in hints.items() if name not in given})
    return {bytes: b"\x77" * 20, int: 1, bool: False}[kind]


def _other_bytes(value):
    flipped = (
        [bytes((value[0] ^ 1,)) + value[1:], value[:-1] + bytes((value[-1] ^ 1,))] if value else []
    )
    hashes = [EMPTY_HASH, EMPTY_TRIE_ROOT] if len(value) == len(EMPTY_HASH) else []
    return [b"", value + b"\1", bytes(len(value)), b"\xff" * 32, *flipped, *hashes]


def _other_lists(items, new):
    yield (*items, new)
    for index, item in enumerate(items):
        before, after = items[:index], items[index + 1 :]
        yield (*before, *after)
        yield (*before, item, item, *after)
        yield (*before, *after[:1], item, *after[1:])


def _plain(kind):
    """A type without what only names it, or allows others beside it."""
    if get_origin(kind) in (Annotated, Union, UnionType):
        return _plain(get_args(kind)[0])
    return _plain(kind.__supertype__) if hasattr(kind, "__supertype__") else kind


@cache
def _hints(kind):
    """The annotations of a record's fields; none for any other type."""
    names = getattr(kind, "_fields", None) or getattr(kind, "__struct_fields__", ())
    if dataclasses.is_dataclass(kind):
        names = [each.name for each in dataclasses.fields(kind)]
    return {name: get_type_hints(kind)[name] for name in names}


def _with(owner, step, part):
    if isinstance(step, int):
        return (*owner[:step], part, *owner[step + 1 :])
    if isinstance(owner, tuple):
        return owner._replace(**{step: part})
    is_struct = isinstance(owner, msgspec.Struct)
    return (msgspec.structs.replace if is_struct else dataclasses.replace)(owner, **{step: part})
