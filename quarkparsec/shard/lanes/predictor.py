"""Predicts what a call will use, before it runs. That says what to lock, and in which shard to run it.

The `learner` takes the *footprint* of a call that wasn't predicted well. The predictor turns that into a *pattern*:
a formula (`runners.prediction`) for each account and slot, and for the *main contract*, in whose shard such calls
should run (`routes`). A call gets the pattern of the most similar one. In this order, they have

1. the same function, the same contracts in their data, and the same sender. That is for slots which only the
   sender's state explains;
2. the same function, and the same contracts in their data. Two tokens may keep their balances in different places;
3. the same function: its contract, its selector, and the length of its data, because arrays shift the arguments;
4. the same function of another contract with the same code, such as another user's Safe.

Shards teach each other patterns, as footprints: a *lesson* goes to the shard that has sent a call to the wrong place,
and along with the first call of a function that is routed to a shard.

A wrong prediction changes no result. What is missing is found in a run, and a needless lock is held for a moment.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from itertools import groupby
from typing import Final, NamedTuple

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.prediction import Finder, Formulas, Values
from quarkparsec.state.account import Spread
from quarkparsec.state.missing import is_variable
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.spreading import part_of
from quarkparsec.structures.cache import Cache
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SELECTOR_BYTES,
    LockType,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
)
from quarkparsec.wire.borrowing import Need, code_key_of, is_slot
from quarkparsec.wire.lanes import Footprint, Needs, Use

FORMULAS_MAX: Final = 250_000
"""The formulas and slots in all patterns of a shard: at most 50 MB. A swap's pattern has about 50."""

GROUPS_MAX: Final = 8_192
"""The groups of similar calls for which a shard remembers how often it has learned them, or whom it has taught."""

PLACES_MAX: Final = 32_768
"""The contracts of other shards whose keys a shard remembers. Each takes about 150 bytes."""

_NAMED_MAX: Final = 4
"""The contracts by which calls are told apart: the tokens of a swap over three pools."""


class Likeness(IntEnum):
    """What a call has in common with the one whose pattern it gets."""

    SENDER = 0
    CONTRACTS = 1
    FUNCTION = 2
    CODE = 3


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
    """The formula of the main contract; None if they run in their usual shard."""
    named: tuple[int, ...]
    """Where their data names contracts whose storage they use."""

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


class _Patterns:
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

    def main_contract(self, call: Transaction, values: Values | None = None) -> Recipient | None:
        """The call's main contract, if the pattern knows one. A constant says nothing about other markets."""
        formulas, _, main, _ = self.pattern
        if main is None or (self.likeness > Likeness.CONTRACTS and formulas.is_constant(main)):
            return None
        return Recipient((values or formulas.values(call))[main])


class Prediction(NamedTuple):
    """What a call will probably need of other shards."""

    needs: Needs = ()
    main: Recipient | None = None
    lacks_reference: bool = False
    """Whether it needs a contract only because this shard has no reference to it."""

    def codes(self) -> Needs:
        """The codes of the needed accounts."""
        places = {need.recipient: need.shard_key for need in self.needs}
        return tuple([Need(code_key_of(each), key) for each, key in places.items()])


NO_PREDICTION: Final = Prediction()


class Predictor:
    """The patterns that one shard knows, and where their contracts live."""

    def __init__(self) -> None:
        self._patterns: Final = _Patterns()
        self._places: Final[Cache[Recipient, ShardKey]] = Cache(PLACES_MAX)
        self._backoffs: Final[Cache[bytes, tuple[int, int]]] = Cache(GROUPS_MAX)
        """For calls with the same contracts: how often their pattern was learned, and when to record again."""
        self._taught: Final[Cache[tuple[ShardId, bytes], bool]] = Cache(GROUPS_MAX)
        """The shards that have had a lesson about a function."""

    # --- predicting

    def predict(self, call: Transaction, shard: ShardReader) -> Prediction:
        """What a call needs if it runs in this shard."""
        match = self._match(call, shard)
        if match is None:
            return NO_PREDICTION
        values, needs, lacks_reference = match.pattern.formulas.values(call), list[Need](), False
        for number, lock_type, slots in match.pattern.accounts:
            recipient = Recipient(values[number])
            known = shard.contract(recipient)
            key = self._key_of(recipient) if known is None else known.shard_key
            if known is not None and known.spread is Spread.STORAGE:
                needs += _of_parts(recipient, [(values[it], lock) for it, lock in slots], shard)
                slots = ()
            if shard.owns(key):
                continue
            needs += [Need(recipient + values[slot], key, lock) for slot, lock in slots]
            if lock_type is not None or not (known or slots):
                needs.append(Need(recipient, key, lock_type or LockType.READ))
                lacks_reference |= lock_type is None
        return Prediction(tuple(needs), match.main_contract(call, values), lacks_reference)

    def knows(self, call: Transaction, shard: ShardReader) -> bool:
        """Whether there is a pattern for a call."""
        return self._match(call, shard) is not None

    def main_contract(self, call: Transaction, shard: ShardReader) -> Recipient | None:
        """The contract in whose shard a call should run; None for its usual shard."""
        match = self._match(call, shard)
        return None if match is None else match.main_contract(call)

    def place_of(self, contract: Recipient, shard: ShardReader) -> ShardKey | None:
        """The key of a contract; None if only its home can tell."""
        if (key := self._places.get(contract)) is not None:
            return key
        known = shard.contract(contract)
        return None if known is None else known.shard_key

    def wants_preimages(
        self, call: Transaction, needs: Iterable[bytes], shard: ShardReader
    ) -> bool:
        """Whether a call that needs these keys should record what it hashes, because they aren't predicted.

        That takes the slow interpreter. So calls for which it hasn't helped do it ever more rarely.
        """
        predicted = {need.key for need in self.predict(call, shard).needs}
        count, due = self._backoffs.get(self._names_of(call)[Likeness.CONTRACTS]) or (0, 0)
        return count >= due and any(is_slot(key) and key not in predicted for key in needs)

    # --- learning

    def learn(
        self, call: Transaction, footprint: Footprint, shard: ShardReader, *, forgets: bool = False
    ) -> None:
        """Let similar calls get a pattern that predicts this footprint, unless they have one.

        A function may have two paths, so what the old pattern has predicted stays, unless the predictor `forgets`.
        Even then it stays for calls with other contracts.
        """
        self.learn_places(footprint.places)
        match, kept, preimages = self._match(call, shard), list[Use](), footprint.preimages
        if match is not None:
            values = match.pattern.formulas.values(call)
            before = [] if forgets else [*match.pattern.uses(values)]
            main = match.main_contract(call, values)
            if not forgets and _is_right(footprint, [use for use, _ in before], main):
                return
            for pattern in match.pattern, self._patterns.get(_function_of(call)) or match.pattern:
                preimages += (*pattern.formulas.preimages(pattern.formulas.values(call)),)
            # Another sender's slot, taken for a constant, would be locked by all shards.
            is_own = match.likeness is Likeness.SENDER
            kept = [use for use, is_chance in before if is_own or not is_chance]
        pattern, likeness = _pattern_of(call, footprint, kept, preimages), match and match.likeness
        if likeness is not Likeness.SENDER and not (
            forgets and self._patterns.get(_function_of(call))
        ):
            self._patterns.put(_function_of(call), pattern)
            self._patterns.put(_code_of(call, shard), pattern)
        own, alike = self._names_of(call)
        if likeness is not Likeness.SENDER:
            self._patterns.put(alike, pattern)
        if likeness in (
            Likeness.SENDER,
            Likeness.CONTRACTS,
        ):
            # the same contracts didn't say enough
            self._patterns.put(own, pattern)
        count, due = self._backoffs.get(alike) or (0, 0)
        self._backoffs.put(alike, (count + 1, 2 * count + 1 if footprint.preimages else due))

    def learn_places(self, places: Iterable[tuple[Recipient, ShardKey]]) -> None:
        """Remember where these contracts live."""
        self._places.put_all(dict(places))

    def forget_route(self, call: Transaction, shard: ShardReader) -> None:
        """Let calls with the same contracts run in their usual shard again."""
        match = self._match(call, shard)
        if match is not None and match.pattern.main is not None:
            name = self._names_of(call)[min(match.likeness, Likeness.CONTRACTS)]
            self._patterns.put(name, match.pattern._replace(main=None))

    # --- teaching

    def lesson(self, call: Transaction, shard: ShardReader) -> Footprint | None:
        """The predicted footprint of a call, from which another shard can learn its pattern."""
        match = self._match(call, shard)
        if match is None:
            return None
        formulas = match.pattern.formulas
        values = formulas.values(call)
        uses, main = (
            [use for use, _ in match.pattern.uses(values)],
            match.main_contract(call, values),
        )
        accounts = [Recipient(use.key) for use in uses if not is_slot(use.key)]
        places = self._places.get_all([*accounts, *filter(None, [main])])
        return Footprint((*uses,), main, (*places.items(),), (*formulas.preimages(values),))

    def first_lesson(
        self, call: Transaction, pupil: ShardId, shard: ShardReader
    ) -> Footprint | None:
        """The lesson about a call, unless that shard has had one about its function."""
        name = pupil, _function_of(call)
        if self._taught.get(name):
            return None
        self._taught.put(name, True)
        return self.lesson(call, shard)

    # --- similar calls

    def _match(self, call: Transaction, shard: ShardReader) -> Match | None:
        patterns = self._patterns
        if not patterns or call.to is None:
            return None
        general = patterns.get(_function_of(call))
        if general is None:
            twin = patterns.get(_code_of(call, shard))
            return None if twin is None else Match(twin, Likeness.CODE)
        own, alike = self._names_of(call)
        if (pattern := patterns.get(own)) is not None:
            return Match(pattern, Likeness.SENDER)
        if (pattern := patterns.get(alike)) is not None:
            return Match(pattern, Likeness.CONTRACTS)
        return Match(general, Likeness.FUNCTION)

    def _names_of(self, call: Transaction) -> tuple[bytes, bytes]:
        """The names of the calls with the same sender and contracts, and of all with the same contracts."""
        function, data = _function_of(call), call.data
        general = self._patterns.get(function)
        named = [data[at : at + RECIPIENT_BYTES] for at in general.named] if general else ()
        alike = b"".join([function, *named])
        return alike + call.sender + b"sender", alike + b"contracts"

    def _key_of(self, recipient: Recipient) -> ShardKey:
        key = self._places.get(recipient)
        return home_key(recipient) if key is None else key


def _function_of(call: Transaction) -> bytes:
    return (call.to or b"") + _layout_of(call)


def _code_of(call: Transaction, shard: ShardReader) -> bytes:
    contract = shard.contract(call.to) if call.to else None
    return (contract.code_hash if contract else call.to or b"") + _layout_of(call) + b"code"


def _layout_of(call: Transaction) -> bytes:
    return len(call.data).to_bytes(4) + call.data[:SELECTOR_BYTES]


def _of_parts(
    contract: Recipient, slots: Iterable[tuple[bytes, LockType]], shard: ShardReader
) -> Iterator[Need]:
    """The locks for those slots of a spread contract that are in other shards."""
    for slot, lock_type in slots:
        part = part_of(contract, Slot(slot))
        if not shard.owns(key := home_key(part)):
            yield Need(part + slot, key, lock_type)


def _strength(lock_type: LockType | None) -> int:
    return -1 if lock_type is None else lock_type


def _is_right(footprint: Footprint, predicted: Sequence[Use], main: Recipient | None) -> bool:
    """Whether a prediction has had everything."""
    locks = {use.key: _strength(use.lock_type) for use in predicted}
    has_all = all(locks.get(it.key, -2) >= _strength(it.lock_type) for it in footprint.uses)
    return has_all and main == footprint.main


def _pattern_of(
    call: Transaction, footprint: Footprint, kept: Iterable[Use], preimages: Iterable[bytes]
) -> Pattern:
    """The pattern for a footprint, and for what is kept of an earlier one as long as that is no more."""
    locks = {use.key: use.lock_type for use in footprint.uses}
    more = {use.key: use.lock_type for use in kept}
    for key, lock_type in more.items() if len(more.keys() - locks) <= len(locks) else ():
        locks[key] = max(lock_type, locks.get(key), key=_strength)
    finder = Finder(call, [*locks, *filter(None, [footprint.main])], preimages)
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
