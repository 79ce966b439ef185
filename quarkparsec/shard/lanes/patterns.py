"""Patterns: the formulas for all that similar calls use. The `predictor` finds the one for a call."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from itertools import groupby
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.prediction import Finder, Formulas, Values
from quarkparsec.state.missing import is_variable
from quarkparsec.types import (
    RECIPIENT_BYTES,
    LockType,
    Recipient,
    Slot,
)
from quarkparsec.wire.lanes import Footprint, Use

FORMULAS_MAX: Final = 250_000
"""The formulas and slots in all patterns of a shard: at most 50 MB. A swap's pattern has about 50."""

_NAMED_MAX: Final = 4
"""The contracts by which calls are told apart: the tokens of a swap over three pools."""


class Likeness(IntEnum):
    """What a call has in common with the one whose pattern it gets."""

    SENDER = 0
    CONTRACTS = 1
    FUNCTION = 2
    CODE = 3
    LAYOUT = 4


class _Account(NamedTuple):
    """What a pattern says about one account. The numbers are those of formulas."""

    recipient: int
    lock_type: LockType | None
    slots: tuple[tuple[int, LockType], ...]


class Pattern(NamedTuple):
    """What similar calls use."""

    formulas: Formulas
    accounts: tuple[_Account, ...]
    main: int | None
    """The formula of the main contract; None if their home is their usual shard."""
    named: tuple[int, ...]
    """Where their data names contracts whose storage they use."""
    stays: bool = False
    """Whether they take no route, because one of them had to leave its route."""

    @property
    def size(self) -> int:
        return len(self.formulas) + sum([1 + len(each.slots) for each in self.accounts])

    def uses(self, values: Values) -> Iterator[tuple[Use, bool]]:
        """What a call with these values uses, and whether that may be right only for the call that was seen."""
        is_constant = self.formulas.is_constant
        for number, lock_type, slots in self.accounts:
            yield Use(values[number], lock_type), is_constant(number)
            for slot, lock in slots:
                is_unexplained = is_constant(number) or not is_variable(Slot(values[slot]))
                yield (
                    Use(values[number] + values[slot], lock),
                    is_constant(slot) and is_unexplained,
                )


class Patterns:
    """The most recently used patterns, by the names of their calls. Their sizes differ a hundredfold."""

    def __init__(self) -> None:
        self._by_name: Final = OrderedDict[bytes, Pattern]()
        self._size = 0

    def __bool__(self) -> bool:
        return bool(self._by_name)

    def get(self, name: bytes) -> Pattern | None:
        if (pattern := self._by_name.get(name)) is not None:
            self._by_name.move_to_end(name)
        return pattern

    def put(self, name: bytes, pattern: Pattern) -> None:
        before = self._by_name.pop(name, None)
        self._by_name[name] = pattern
        self._size += pattern.size - (before.size if before else 0)
        while self._size > FORMULAS_MAX:
            self._size -= self._by_name.popitem(last=False)[1].size


class Match(NamedTuple):
    """The pattern for a call."""

    pattern: Pattern
    likeness: Likeness

    def main_contract(self, values: Values) -> Recipient | None:
        """The call's main contract, if the pattern knows one. A constant says nothing about other markets."""
        formulas, _, main, _, _ = self.pattern
        if main is None or (self.likeness > Likeness.CONTRACTS and formulas.is_constant(main)):
            return None
        return Recipient(values[main])


def _strength(lock_type: LockType | None) -> int:
    return -1 if lock_type is None else lock_type


def is_right(footprint: Footprint, predicted: Sequence[Use], main: Recipient | None) -> bool:
    """Whether a prediction has had everything."""
    locks = {use.key: _strength(use.lock_type) for use in predicted}
    has_all = all(locks.get(it.key, -2) >= _strength(it.lock_type) for it in footprint.uses)
    return has_all and main == footprint.main


def pattern_of(call: Transaction, footprint: Footprint, kept: Iterable[Use]) -> Pattern:
    """The pattern for a footprint, and for what is kept of an earlier one as long as that is no more."""
    locks = {use.key: use.lock_type for use in footprint.uses}
    more = {use.key: use.lock_type for use in kept}
    for key, lock_type in more.items() if len(more.keys() - locks) <= len(locks) else ():
        locks[key] = max(lock_type, locks.get(key), key=_strength)
    words = {
        it.key: (int.from_bytes(it.before), int.from_bytes(it.after)) for it in footprint.words
    }
    finder = Finder(call, [*locks, *filter(None, [footprint.main])], footprint.preimages, words)
    # First, so that a route needs only the first formulas.
    main = None if footprint.main is None else finder.account(footprint.main)
    accounts = []
    for recipient, keys in groupby(sorted(locks), lambda key: key[:RECIPIENT_BYTES]):
        slots = [(key[RECIPIENT_BYTES:], locks[key] or LockType.READ) for key in keys]
        found = tuple([(finder.slot(slot), lock) for slot, lock in slots if slot])
        accounts.append(_Account(finder.account(recipient), locks.get(recipient), found))
    offsets = [finder.formulas.offset_of(each.recipient) for each in accounts if each.slots]
    named = sorted([each for each in offsets if each is not None])[:_NAMED_MAX]
    return Pattern(finder.formulas, tuple(accounts), main, tuple(named))
