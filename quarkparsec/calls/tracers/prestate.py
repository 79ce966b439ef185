"""prestateTracer: the accounts and slots that a transaction has used, before it, and what it has changed.

An access to an account or a slot costs more if it is the first one. So the EVM asks each time whether there was one
before, and `SeenKeys` remembers these queries.

What a transaction doesn't do itself isn't shown, unlike in geth: the block pays the coinbase, and adds to rows of
other shards (`chain.rows`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.calls.tracers.tracer import Traced, Tracer
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.runners.evm.watched import CallBegun
from quarkparsec.runners.evm.world import World
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot
from quarkparsec.wire.traces import TraceOptions

_ACCOUNT_BYTES: Final = 200
_SLOT_BYTES: Final = 140


class SeenKeys(set[bytes]):
    """What is warm in a transaction. It remembers everything about which it was asked."""

    def __init__(self, warm: set[bytes]) -> None:
        super().__init__(warm)
        self.asked: Final[dict[bytes, None]] = {}
        """In the order of the first queries."""

    def __contains__(self, key: object) -> bool:
        if isinstance(key, bytes):
            self.asked[key] = None
        return super().__contains__(key)


class Seen(NamedTuple):
    """An account with the slots that were used."""

    balance: int
    nonce: int
    code: bytes
    storage: Mapping[bytes, int]

    @property
    def is_empty(self) -> bool:
        return not (self.balance or self.nonce or self.code or any(self.storage.values()))


class Prestate(Tracer):
    """Shows accounts before and after the transaction."""

    shows_accounts = True

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._accesses = SeenKeys(set())
        self._after: dict[Recipient, Seen] = {}

    def begin(self, call: CallBegun, world: World) -> None:
        """Watch the accesses from the first call on. Its own accounts are used in any case."""
        journal = world.journal
        if journal.warm is not self._accesses:
            self._accesses = journal.warm = SeenKeys(journal.warm)
            self._accesses.asked.update({call.sender: None, call.to: None})

    def see_after(self, journal: Journal) -> None:
        parts = journal.used_parts()
        # A transaction that was given up has made no call, but its sender has paid.
        self._accesses.asked.update(dict.fromkeys(sorted(journal.touched - parts)))
        journal.warm = set(self._accesses)
        self._forget_unread(journal)
        self._after = self._seen(journal)

    def _forget_unread(self, journal: Journal) -> None:
        """A read that ran out of gas has asked about its slot, but hasn't borrowed it. So its word isn't known."""
        for key in [key for key in self._accesses.asked if len(key) > RECIPIENT_BYTES]:
            _tolerate_missing(journal)
            journal.storage(Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:]))
            if journal.missing:
                del self._accesses.asked[key]

    def result(self, traced: Traced, before: Journal) -> Any:
        pre = self._seen(before)
        if self.options.diff_mode:
            return self._difference(pre)
        return {data(who): self._view(seen) for who, seen in pre.items() if self._is_shown(seen)}

    def _is_shown(self, seen: Seen) -> bool:
        return self.options.include_empty or not seen.is_empty

    def _seen(self, journal: Journal) -> dict[Recipient, Seen]:
        """All accounts that were used."""
        slots: dict[Recipient, dict[bytes, int]] = {}
        for key in self._accesses.asked:
            recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            words = slots.setdefault(recipient, {})
            if slot and not self.options.disable_storage:
                _tolerate_missing(journal)
                words[slot] = journal.storage(recipient, slot)
        return {
            recipient: self._account(journal, recipient, slots[recipient]) for recipient in slots
        }

    def _account(self, journal: Journal, recipient: Recipient, words: dict[bytes, int]) -> Seen:
        _tolerate_missing(journal)
        entry = journal.entry(recipient)
        code = b"" if self.options.disable_code else journal.code(recipient)
        self.room.take(_ACCOUNT_BYTES + 2 * len(code) + _SLOT_BYTES * len(words))
        return Seen(entry.balance, journal.nonce(recipient), code, words)

    def _view(self, seen: Seen) -> dict[str, Any]:
        view: dict[str, Any] = {"balance": quantity(seen.balance)}
        if seen.nonce:
            view["nonce"] = seen.nonce
        if seen.code:
            view["code"] = data(seen.code)
        if seen.storage:
            view["storage"] = _words_view(seen.storage)
        return view

    def _difference(self, pre: Mapping[Recipient, Seen]) -> dict[str, Any]:
        """Only what has changed. A slot that is zero isn't shown on that side."""
        before, after = {}, {}
        for who, old in pre.items():
            new = self._after.get(who, old)
            if old == new:
                continue
            changed = [slot for slot, word in old.storage.items() if word != new.storage[slot]]
            if self._is_shown(old):
                before[data(who)] = self._view(old._replace(storage=_nonzero(old, changed)))
            if new.is_empty:
                continue  # it was deleted
            after[data(who)] = {
                name: value
                for name, value in self._view(new._replace(storage=_nonzero(new, changed))).items()
                if name == "storage" or getattr(new, name) != getattr(old, name)
            }
        return {"post": after, "pre": before}


class StateDiff(Prestate):
    """Shows what the transaction has changed, as Parity does: "+" is new, "-" gone, "*" changed and "=" the same."""

    def result(self, traced: Traced, before: Journal) -> Any:
        pairs = ((who, old, self._after.get(who, old)) for who, old in self._seen(before).items())
        return {data(who): _account_diff(old, new) for who, old, new in pairs if old != new}


def _account_diff(old: Seen, new: Seen) -> dict[str, Any]:
    def delta(was: str, now: str) -> Any:
        if old.is_empty:
            return {"+": now}
        if new.is_empty:
            return {"-": was}
        return "=" if was == now else {"*": {"from": was, "to": now}}

    before, after = _words_view(old.storage), _words_view(new.storage)
    return {
        "balance": delta(quantity(old.balance), quantity(new.balance)),
        "nonce": delta(quantity(old.nonce), quantity(new.nonce)),
        "code": delta(data(old.code), data(new.code)),
        "storage": {
            slot: delta(word, after[slot]) for slot, word in before.items() if word != after[slot]
        },
    }


def _tolerate_missing(journal: Journal) -> None:
    """Rows that were only credited aren't here. They read as empty, however many there are (`state.missing`)."""
    journal.missing.begin(is_scouting=True)


def _nonzero(seen: Seen, slots: list[bytes]) -> dict[bytes, int]:
    return {slot: seen.storage[slot] for slot in slots if seen.storage[slot]}


def _words_view(words: Mapping[bytes, int]) -> dict[str, str]:
    return {data(slot): data(word.to_bytes(32, "big")) for slot, word in words.items()}
