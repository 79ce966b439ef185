"""prestateTracer: the accounts and slots that a transaction has used, before it, and what it has changed.

An access to an account or a slot costs more if it is the first one. So the EVM asks each time whether there was one
before, and the journal records these queries.

A difference shows the coinbase as if each transaction paid it at once (`shard.calls.tracing`). What the block adds to
rows of other shards isn't shown (`chain.rows`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.runners.evm.watched import CallBegun
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.tracer import Coinbase, Traced, TracedState, Tracer
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot
from quarkparsec.wire.traces import TraceOptions

_ACCOUNT_BYTES: Final = 200
_SLOT_BYTES: Final = 140


class Seen(NamedTuple):
    """An account with the slots that were used."""

    balance: int
    nonce: int
    code: bytes
    storage: Mapping[bytes, int]

    @property
    def is_empty(self) -> bool:
        return not (self.balance or self.nonce or self.code or any(self.storage.values()))

    def richer(self, amount: int) -> Seen:
        """The account with a higher balance."""
        return self._replace(balance=self.balance + amount)


class Prestate(Tracer):
    """Shows accounts before and after the transaction."""

    shows_accounts = True
    _state: TracedState

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._accesses: dict[bytes, None] = {}
        self._has_begun = False
        self._after: dict[Recipient, Seen] = {}

    def see_before(self, state: TracedState) -> None:
        self._state = state
        self._accesses = state.journal.record_accesses()

    def begin(self, call: CallBegun, world: World) -> None:
        # The transaction's own sender and target are warm without a query.
        if not self._has_begun:
            self._has_begun = True
            self._accesses.update({call.sender: None, call.to: None})

    def see_after(self) -> None:
        touched, parts = self._state.journal.touched, self._state.working.spread.used_parts()
        # A transaction that was given up has made no call, but its sender has paid.
        self._accesses.update(dict.fromkeys(sorted(touched - parts)))
        self._after = self._seen()

    def result(self, traced: Traced) -> Any:
        if self.options.diff_mode:
            return self._difference(self._changes(traced))
        pre = self._seen()
        return {data(who): self._view(seen) for who, seen in pre.items() if self._is_shown(seen)}

    def _changes(self, traced: Traced) -> dict[Recipient, tuple[Seen, Seen]]:
        """The accounts that have changed, each before and after."""
        pairs = {who: (old, self._after.get(who, old)) for who, old in self._seen().items()}
        coinbase, tip = self._state.coinbase, traced.done.tip
        if coinbase is not None:
            who, unpaid = coinbase.recipient, coinbase.unpaid_tips
            if who not in pairs and tip and (unused := self._unused(coinbase)) is not None:
                pairs[who] = unused, unused
            if who in pairs:
                old, new = pairs[who]
                pairs[who] = old.richer(unpaid), new.richer(unpaid + tip)
        return {who: (old, new) for who, (old, new) in pairs.items() if old != new}

    def _unused(self, coinbase: Coinbase) -> Seen | None:
        """The coinbase, if the transaction hasn't used it."""
        if coinbase.read is None:
            return self._account(coinbase.recipient, {})
        account, code = coinbase.read()
        return Seen(*account, b"" if self.options.disable_code else code, {})

    def _is_shown(self, seen: Seen) -> bool:
        return self.options.include_empty or not seen.is_empty

    def _seen(self) -> dict[Recipient, Seen]:
        """All accounts that were used, as they are now."""
        slots: dict[Recipient, dict[bytes, int]] = {}
        for key in self._accesses:
            recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            words = slots.setdefault(recipient, {})
            if not slot or self.options.disable_storage:
                continue
            if (word := self._state.word(recipient, slot)) is not None:
                words[slot] = word
            elif recipient in self._after and slot in self._after[recipient].storage:
                words[slot] = (
                    0  # the transaction has created the contract, so it has borrowed no slot
                )
        found = {recipient: self._account(recipient, words) for recipient, words in slots.items()}
        return {recipient: seen for recipient, seen in found.items() if seen is not None}

    def _account(self, recipient: Recipient, words: dict[bytes, int]) -> Seen | None:
        account = self._state.balance_and_nonce(recipient)
        if account is None:
            return None
        code = b"" if self.options.disable_code else self._state.code(recipient) or b""
        self.room.take(_ACCOUNT_BYTES + 2 * len(code) + _SLOT_BYTES * len(words))
        return Seen(*account, code, words)

    def _view(self, seen: Seen) -> dict[str, Any]:
        view: dict[str, Any] = {"balance": quantity(seen.balance)}
        if seen.nonce:
            view["nonce"] = seen.nonce
        if seen.code:
            view["code"] = data(seen.code)
        if seen.storage:
            view["storage"] = _words_view(seen.storage)
        return view

    def _difference(self, changes: Mapping[Recipient, tuple[Seen, Seen]]) -> dict[str, Any]:
        """Only what has changed. A slot that is zero isn't shown on that side."""
        before, after = {}, {}
        for who, (old, new) in changes.items():
            changed = [
                slot for slot, word in old.storage.items() if word != new.storage.get(slot, word)
            ]
            if self._is_shown(old):
                before[data(who)] = self._view(old._replace(storage=_nonzero(old, changed)))
            if new.is_empty:
                continue  # it was deleted
            after[data(who)] = {
                name: value
                for name, value in self._view(new._replace(storage=_nonzero(new, changed))).items()
                if name == "storage" or getattr(new, name) != getattr(old, name)
            }
            if old.code and not new.code:
                after[data(who)]["code"] = data(b"")
        return {"post": after, "pre": before}


class StateDiff(Prestate):
    """Shows what the transaction has changed, as Parity does: "+" is new, "-" gone, "*" changed and "=" the same."""

    def result(self, traced: Traced) -> Any:
        return {data(who): _account_diff(*pair) for who, pair in self._changes(traced).items()}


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
            slot: delta(word, after[slot])
            for slot, word in before.items()
            if word != after.get(slot, word)
        },
    }


def _nonzero(seen: Seen, slots: list[bytes]) -> dict[bytes, int]:
    return {slot: seen.storage[slot] for slot in slots if seen.storage[slot]}


def _words_view(words: Mapping[bytes, int]) -> dict[str, str]:
    return {data(slot): data(word.to_bytes(32, "big")) for slot, word in words.items()}
