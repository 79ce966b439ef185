"""Interning: equal states of a process are one object, and each step from it is computed only once."""

import pickle
from collections import deque
from enum import Enum
from io import BytesIO
from types import FunctionType, MethodType, NoneType

from msgspec import Struct

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis

_shared = []
_states = {}


class Shared:
    """A value that never changes. Copies of what refers to it refer to the same one."""

    def __init__(self):
        self._number = len(_shared)
        _shared.append(self)

    def __reduce__(self):
        return _shared_with, (self._number,)


def _shared_with(number):
    return _shared[number]


class _Pickler(pickle.Pickler):
    """Doesn't copy large values that never change."""

    dispatch_table = dict.fromkeys(
        (Genesis, RootBlock), lambda it: (getattr, (intern(it, MessageKey), "value"))
    )


class Interned(Shared):
    """One state of an object whose methods put what it sends into its `outbox`."""

    def __init__(self, value):
        super().__init__()
        self.value, self._steps = value, {}
        _Pickler(file := BytesIO()).dump(value)
        self._pickled = file.getvalue()

    def after(self, *call):
        """The state after a method with these arguments, and what that has sent."""
        if (found := self._steps.get(call)) is None:
            value = pickle.loads(self._pickled)  # noqa: S301 - a quick deep copy
            getattr(value, call[0])(*call[1:])
            sent, value.outbox = value.outbox, []
            found = self._steps[call] = intern(value), sent
        return found


class MessageKey(Shared):
    """A message as a key. The message itself may not be hashable, or equal a tuple of another class."""

    def __init__(self, value):
        super().__init__()
        self.value = value

    def __repr__(self):
        return repr(self.value)[:120]


def intern(value, kind=Interned):
    """The one `kind` for all values that are equal field by field."""
    key = kind, _fingerprint(value, {})
    if (found := _states.get(key)) is None:
        found = _states[key] = kind(value)
    return found


def forget_all():
    """Free the memory. The next exploration may have other limits, or a planted bug."""
    _shared.clear()
    _states.clear()


_ATOMS = {int, bool, float, str, bytes, NoneType, frozenset, type, FunctionType, range}


def _fingerprint(value, seen):
    kind = type(value)
    if kind in _ATOMS or isinstance(value, (Shared, Enum)):
        return value
    if kind in _Pickler.dispatch_table:
        return value.hash if kind is RootBlock else id(value)
    if isinstance(value, (tuple, list, deque)):
        return kind, *[it if type(it) in _ATOMS else _fingerprint(it, seen) for it in value]
    if isinstance(value, dict):
        return frozenset([(key, _fingerprint(it, seen)) for key, it in value.items()])
    if kind is set:
        return frozenset(value)
    return kind, *[
        it if type(it) in _ATOMS else _fingerprint(it, seen) for it in _fields(value, seen)
    ]


def _fields(value, seen):
    if isinstance(value, Struct):
        return [getattr(value, name) for name in value.__struct_fields__]
    if id(value) in seen:
        return [seen[id(value)]]
    seen[id(value)] = len(seen)
    if isinstance(value, MethodType):
        return value.__func__, value.__self__
    if hasattr(value, "__dict__"):
        vars(value).pop("__orig_class__", None)  # only for type checkers, and slow to copy
        return vars(value).values()
    return [getattr(value, name) for name in value.__slots__]
