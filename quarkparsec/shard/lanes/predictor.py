"""Predicts what a call will use, before it runs. That says what to lock, and in which shard to run it.

The `learner` takes the *footprint* of a call that wasn't predicted well. The predictor turns that into a *pattern*:
a formula (`runners.prediction`) for each account and slot, and for the *main contract*, in whose shard such calls
have their home (`routes`). A call gets the pattern of the most similar one. In this order, they have

1. the same function, the same contracts in their data, and the same sender. That is for slots which only the
   sender's state explains;
2. the same function, and the same contracts in their data. Two tokens may keep their balances in different places;
3. the same function: its contract, its selector, and the length of its data, because arrays shift the arguments;
4. the same function of another contract with the same code, such as another user's Safe. If this shard doesn't know
   the code, any contract's function with that selector and length will do.

Shards teach each other patterns, as footprints: a *lesson* goes to the shard that has sent a call to the wrong place,
and along with the first call of a function that is routed to a shard.

A wrong prediction changes no result. What is missing is found in a run, and a needless lock is held for a moment.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.prediction import Formulas, Values
from quarkparsec.shard.lanes.patterns import Likeness, Match, Patterns, is_right, pattern_of
from quarkparsec.shard.lanes.stored_words import StoredWords
from quarkparsec.state.account import Spread
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.spreading import part_of
from quarkparsec.structures.cache import Cache
from quarkparsec.types import (
    RECIPIENT_BYTES,
    SELECTOR_BYTES,
    Hash32,
    LockType,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import Need, code_key_of, is_slot
from quarkparsec.wire.lanes import Footprint, Needs, StoredWord, Use

GROUPS_MAX: Final = 8_192
"""The groups of similar calls for which a shard remembers how often it has learned them, or whom it has taught."""

PLACES_MAX: Final = 32_768
"""The contracts of other shards whose keys a shard remembers. Each takes about 150 bytes."""

STREAK_MIN: Final = 64
"""After so many predictions without needs, a function gets none until one of its calls misses."""

COMPUTED_MAX: Final = 2_048
"""The calls whose values a shard keeps, at most 3 KB each. A call of a backlog is routed anew in each epoch."""


class Forecast(NamedTuple):
    """What decides a call's route."""

    main: Recipient | None
    changed: Sequence[bytes]
    """What it changes of the accounts that were asked about."""
    is_whole: bool
    """Whether the pattern has all that the call uses, so that any shard can borrow that beforehand."""


class Prediction(NamedTuple):
    """What a call will probably need of other shards."""

    needs: Needs = ()
    lacks_reference: bool = False
    """Whether it needs a contract only because this shard has no reference to it."""
    guesses: tuple[tuple[bytes, int | None], ...] = ()
    """The words of other shards on which that rests. If one has never been seen, the needs are only those words."""

    def codes(self) -> Needs:
        """The codes of the needed accounts."""
        places = {need.recipient: need.shard_key for need in self.needs}
        return tuple([Need(code_key_of(each), key) for each, key in places.items()])


NO_PREDICTION: Final = Prediction()
"""For a call without a pattern."""

NO_NEEDS: Final = Prediction(needs=())
"""For a call that is taken to need nothing."""


class Predictor:
    """The patterns that one shard knows, and where their contracts live."""

    def __init__(self, stale: StaleCopies) -> None:
        self._stale: Final = stale
        self._patterns: Final = Patterns()
        self._places: Final[Cache[Recipient, ShardKey]] = Cache(PLACES_MAX)
        self._computed: Final[Cache[Hash32, tuple[Formulas, Values]]] = Cache(COMPUTED_MAX)
        self._streaks: Final[Cache[bytes, int]] = Cache(GROUPS_MAX)
        """By function, the predictions in a row that have named nothing of other shards."""
        self._backoffs: Final[Cache[bytes, tuple[int, int]]] = Cache(GROUPS_MAX)
        """For calls with the same contracts: how often their pattern was learned, and when to record again."""
        self._taught: Final[Cache[tuple[ShardId, bytes], bool]] = Cache(GROUPS_MAX)
        """The shards that have had a lesson about a function."""

    def share_memory(self, sharers: int) -> None:
        """Limit the large caches, because `sharers` shards share the process's memory."""
        self._places.share(PLACES_MAX, sharers)
        self._computed.share(COMPUTED_MAX, sharers)

    # --- predicting

    @property
    def has_patterns(self) -> bool:
        return bool(self._patterns)

    def words(self, shard: ShardReader, given: Iterable[StoredWord] = ()) -> StoredWords:
        """The stored words for calls that run one after the other."""
        return StoredWords(shard, self._stale, given)

    def predict(
        self,
        call: Transaction,
        shard: ShardReader,
        words: StoredWords | None = None,
        target_key: ShardKey | None = None,
    ) -> Prediction:
        """What a call needs if it runs in this shard. `target_key`: where its `to` probably lives."""
        match = self._match(call, shard)
        if match is None:
            return NO_PREDICTION
        values, words = self._values(call, match.pattern.formulas, shard, words)
        needs, lacks_reference = list[Need](), False
        for number, lock_type, slots in match.pattern.accounts:
            recipient = Recipient(values[number])
            known = shard.contract(recipient)
            if known is None:
                key = self._key_of(recipient, target_key if recipient == call.to else None)
            else:
                key = known.shard_key
            if known is not None and known.spread is Spread.STORAGE:
                needs += _of_parts(recipient, [(values[it], lock) for it, lock in slots], shard)
                slots = ()
            if shard.owns(key):
                continue
            needs += [Need(recipient + values[slot], key, lock) for slot, lock in slots]
            if lock_type is not None or not (known or slots):
                needs.append(Need(recipient, key, lock_type or LockType.READ))
                lacks_reference |= lock_type is None
        self._note_streak(call, borrows=bool(needs))
        guesses = words.take_guesses() if words else ()
        if guesses and (unseen := [key for key, word in guesses if word is None]):
            needs = [need for need in needs if need.key in unseen]
        return Prediction(tuple(needs), lacks_reference, guesses)

    def is_at_home(self, call: Transaction) -> bool:
        """Whether the last calls of this function needed nothing of other shards, so that predicting doesn't pay."""
        return (self._streaks.get(_function_of(call)) or 0) >= STREAK_MIN

    def _note_streak(self, call: Transaction, *, borrows: bool) -> None:
        function = _function_of(call)
        self._streaks.put(function, 0 if borrows else (self._streaks.get(function) or 0) + 1)

    def borrows(
        self, call: Transaction, shard: ShardReader, is_other: Callable[[ShardId], bool]
    ) -> bool:
        """Whether `predict` would name a key of a shard that `is_other`. This stops at the first."""
        match = None if not self._patterns or self.is_at_home(call) else self._match(call, shard)
        if match is None:
            return False
        values, _ = self._values(call, match.pattern.formulas, shard)
        for number, lock_type, slots in match.pattern.accounts:
            recipient = Recipient(values[number])
            known = shard.contract(recipient)
            if known is not None and known.spread is Spread.STORAGE:
                for slot, _ in slots:
                    part = part_of(recipient, Slot(values[slot]))
                    if is_other(shard_of(home_key(part), shard.shard_count)):
                        return True
                slots = ()
            if slots or lock_type is not None or known is None:
                key = self._key_of(recipient) if known is None else known.shard_key
                if is_other(shard_of(key, shard.shard_count)):
                    return True
        return False

    def knows(self, call: Transaction, shard: ShardReader) -> bool:
        """Whether there is a pattern for a call's code."""
        match = self._match(call, shard)
        return match is not None and match.likeness < Likeness.LAYOUT

    def forecast(
        self, call: Transaction, shard: ShardReader, asked: Collection[bytes] = ()
    ) -> Forecast | None:
        """What decides a call's route, if it may take one. `asked`: the accounts whose changes matter."""
        match = self._match(call, shard)
        if match is None or (pattern := match.pattern).stays:
            return None
        if pattern.main is None and not asked:
            return Forecast(None, (), bool(pattern.accounts))
        values, words = self._values(call, pattern.formulas, shard)
        main, changed = match.main_contract(values), []
        if words and any(word is None for _, word in words.take_guesses()):
            main = None
        for number, lock_type, slots in pattern.accounts if asked else ():
            if (recipient := values[number]) in asked:
                changed += [recipient + values[it] for it, lock in slots if lock is LockType.WRITE]
                changed += [recipient] * (lock_type is LockType.WRITE)
        return Forecast(main, changed, bool(pattern.accounts))

    def holder_of(self, shard: ShardReader, call: Transaction, key: bytes) -> bytes:
        """The address whose entry of a mapping a call's contract ‖ slot is; b"" if no formula knows one."""
        match = self._match(call, shard)
        if match is None:
            return b""
        formulas, slot = match.pattern.formulas, key[RECIPIENT_BYTES:]
        values = formulas.values(call, self.words(shard).read)
        return next((values[it] for at, it in formulas.holders.items() if values[at] == slot), b"")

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

    def _values(
        self,
        call: Transaction,
        formulas: Formulas,
        shard: ShardReader,
        words: StoredWords | None = None,
    ) -> tuple[Values, StoredWords | None]:
        """A call's values, and the stored words from which they follow, if any do."""
        if formulas.reads_storage:
            words = words or self.words(shard)
            return formulas.values(call, words.read), words
        known = self._computed.get(call.hash)
        if known is None or known[0] is not formulas:
            self._computed.put(call.hash, known := (formulas, formulas.values(call)))
        return known[1], None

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
        words = self.words(shard, footprint.words)
        words.remember(footprint.words)
        if match is not None:
            values = match.pattern.formulas.values(call, words.peek)
            before = [] if forgets else [*match.pattern.uses(values)]
            has_all = is_right(footprint, [use for use, _ in before], match.main_contract(values))
            if has_all and not (forgets or match.pattern.stays):
                return
            for pattern in match.pattern, self._patterns.get(_function_of(call)) or match.pattern:
                formulas = pattern.formulas
                preimages += (*formulas.preimages(formulas.values(call, words.peek)),)
            # Another sender's slot, taken for a constant, would be locked by all shards.
            is_own = match.likeness is Likeness.SENDER
            kept = [use for use, is_chance in before if is_own or not is_chance]
        footprint = replace(
            footprint, preimages=preimages, words=words.as_read() + footprint.words
        )
        pattern, likeness = pattern_of(call, footprint, kept), match and match.likeness
        if likeness is not Likeness.SENDER and not (
            forgets and self._patterns.get(_function_of(call))
        ):
            self._patterns.put(_function_of(call), pattern)
            self._patterns.put(_code_of(call, shard), pattern)
            self._patterns.put(_layout_of(call), pattern)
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
        if match is not None and not match.pattern.stays:
            if match.likeness > Likeness.FUNCTION:  # only a function has narrower patterns
                self._patterns.put(_function_of(call), match.pattern)
            name = self._names_of(call)[min(match.likeness, Likeness.CONTRACTS)]
            self._patterns.put(name, match.pattern._replace(stays=True))

    # --- teaching

    def lesson(self, call: Transaction, shard: ShardReader) -> Footprint | None:
        """The predicted footprint of a call, from which another shard can learn its pattern."""
        match = self._match(call, shard)
        if match is None:
            return None
        formulas, words = match.pattern.formulas, self.words(shard)
        values = formulas.values(call, words.peek)
        uses, main = [use for use, _ in match.pattern.uses(values)], match.main_contract(values)
        accounts = [Recipient(use.key) for use in uses if not is_slot(use.key)]
        places = self._places.get_all([*accounts, *filter(None, [main])])
        preimages = tuple(formulas.preimages(values))
        return Footprint((*uses,), main, (*places.items(),), preimages, words.as_read())

    def first_lesson(
        self, call: Transaction, pupil: ShardId, shard: ShardReader
    ) -> Footprint | None:
        """The lesson about a call, unless that shard has had one about its function."""
        function = _function_of(call)
        name = pupil, function if self._patterns.get(function) else _code_of(call, shard)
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
            likeness = Likeness.CODE if shard.contract(call.to) else Likeness.LAYOUT
            return None if twin is None else Match(twin, likeness)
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

    def _key_of(self, recipient: Recipient, hint: ShardKey | None = None) -> ShardKey:
        key = self._places.get(recipient)
        key = hint if key is None else key
        return home_key(recipient) if key is None else key


def _function_of(call: Transaction) -> bytes:
    return (call.to or b"") + _layout_of(call)


def _code_of(call: Transaction, shard: ShardReader) -> bytes:
    contract = shard.contract(call.to) if call.to else None
    return contract.code_hash + _layout_of(call) + b"code" if contract else _layout_of(call)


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
