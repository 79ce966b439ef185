"""prestateTracer: the accounts and slots that a transaction used, as they were before it, and its changes.

The first access to an account or a slot costs more (EIP-2929). So the EVM checks at each access whether it is warm,
and the journal records these checks.

A diff shows the coinbase as if each transaction paid its tip at once (`tracing.PastCoinbase`). It doesn't show the
row credits that the block adds in other shards.
"""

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


class AccountSnapshot(NamedTuple):
    """An account at one moment, with the slots that the transaction used."""

    balance: int
    nonce: int
    code: bytes
    storage: Mapping[bytes, int]

    @property
    def is_empty(self) -> bool:
        return not (self.balance or self.nonce or self.code or any(self.storage.values()))

    def with_slots_of(self, earlier: AccountSnapshot) -> AccountSnapshot:
        """Return this snapshot with zeros in the slots that only the `earlier` one has. The transaction has deleted
        the account that held them, such as an emptied storage partition, so they can't be read any more.
        """
        return self._replace(storage={**dict.fromkeys(earlier.storage, 0), **self.storage})

    def credited(self, amount: int) -> AccountSnapshot:
        """Return this snapshot with `amount` added to its balance."""
        return self._replace(balance=self.balance + amount)


class Prestate(Tracer):
    """Reports the accounts before the transaction, or in diff mode their changes."""

    shows_accounts = True
    _state: TracedState

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._accesses: dict[bytes, None] = {}
        """The accessed addresses and slots (address ‖ slot), as an ordered set."""
        self._has_begun = False
        self._after: dict[Recipient, AccountSnapshot] = {}

    def see_before(self, state: TracedState) -> None:
        self._state = state
        self._accesses = state.journal.record_accesses()

    def begin(self, call: CallBegun, world: World) -> None:
        # The transaction's own sender and target are warm from the start, so no check records them.
        if not self._has_begun:
            self._has_begun = True
            self._accesses.update({call.sender: None, call.to: None})

    def see_after(self) -> None:
        touched, partitions = self._state.journal.touched, self._state.working.spread.used_parts()
        # An abandoned transaction has made no call, but its sender has paid.
        self._accesses.update(dict.fromkeys(sorted(touched - partitions)))
        self._after = self._snapshot_accounts()

    def result(self, traced: Traced) -> Any:
        if self.options.diff_mode:
            return self._difference(self._changes(traced))
        pre = self._snapshot_accounts()
        return {
            data(address): self._view(seen)
            for address, seen in pre.items()
            if self._is_shown(seen)
        }

    def _changes(self, traced: Traced) -> dict[Recipient, tuple[AccountSnapshot, AccountSnapshot]]:
        """Return the snapshots before and after the transaction of each account that it changed."""
        pairs = {
            address: (old, self._after.get(address, old).with_slots_of(old))
            for address, old in self._snapshot_accounts().items()
        }
        coinbase, tip = self._state.coinbase, traced.done.tip
        if coinbase is not None:
            address, unpaid = coinbase.recipient, coinbase.unpaid_tips
            if (
                address not in pairs
                and tip
                and (unused := self._untouched_coinbase(coinbase)) is not None
            ):
                pairs[address] = unused, unused
            if address in pairs:
                old, new = pairs[address]
                pairs[address] = old.credited(unpaid), new.credited(unpaid + tip)
        return {address: (old, new) for address, (old, new) in pairs.items() if old != new}

    def _untouched_coinbase(self, coinbase: Coinbase) -> AccountSnapshot | None:
        """Return the snapshot of a `coinbase` that the transaction hasn't accessed."""
        if coinbase.read is None:
            return self._account(coinbase.recipient, {})
        account, code = coinbase.read()
        return AccountSnapshot(*account, b"" if self.options.disable_code else code, {})

    def _is_shown(self, seen: AccountSnapshot) -> bool:
        return self.options.include_empty or not seen.is_empty

    def _snapshot_accounts(self) -> dict[Recipient, AccountSnapshot]:
        """Snapshot all accessed accounts and slots from the current state."""
        slots: dict[Recipient, dict[bytes, int]] = {}
        for key in self._accesses:
            recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            words = slots.setdefault(recipient, {})
            if not slot or self.options.disable_storage:
                continue
            if (word := self._state.word(recipient, slot)) is not None:
                words[slot] = word
            elif recipient in self._after and slot in self._after[recipient].storage:
                # The transaction created this contract, so it borrowed none of its slots.
                words[slot] = 0
        found = {recipient: self._account(recipient, words) for recipient, words in slots.items()}
        return {recipient: seen for recipient, seen in found.items() if seen is not None}

    def _account(self, recipient: Recipient, words: dict[bytes, int]) -> AccountSnapshot | None:
        account = self._state.balance_and_nonce(recipient)
        if account is None:
            return None
        code = b"" if self.options.disable_code else self._state.code(recipient) or b""
        self.budget.take(_ACCOUNT_BYTES + 2 * len(code) + _SLOT_BYTES * len(words))
        return AccountSnapshot(*account, code, words)

    def _view(self, seen: AccountSnapshot) -> dict[str, Any]:
        view: dict[str, Any] = {"balance": quantity(seen.balance)}
        if seen.nonce:
            view["nonce"] = seen.nonce
        if seen.code:
            view["code"] = data(seen.code)
        if seen.storage:
            view["storage"] = _words_view(seen.storage)
        return view

    def _difference(
        self, changes: Mapping[Recipient, tuple[AccountSnapshot, AccountSnapshot]]
    ) -> dict[str, Any]:
        """Render `changes` as geth's diff mode does: only changed fields in `post`, and no slot that is zero."""
        before, after = {}, {}
        for address, (old, new) in changes.items():
            changed = [
                slot for slot, word in old.storage.items() if word != new.storage.get(slot, word)
            ]
            if self._is_shown(old):
                before[data(address)] = self._view(old._replace(storage=_nonzero(old, changed)))
            if new.is_empty:
                continue  # it was deleted
            after[data(address)] = {
                name: value
                for name, value in self._view(new._replace(storage=_nonzero(new, changed))).items()
                if name == "storage" or getattr(new, name) != getattr(old, name)
            }
            if old.code and not new.code:
                after[data(address)]["code"] = data(b"")
        return {"post": after, "pre": before}


class StateDiff(Prestate):
    """Reports changes as Parity's stateDiff: "+" is created, "-" deleted, "*" changed and "=" unchanged."""

    def result(self, traced: Traced) -> Any:
        return {
            data(address): _account_diff(*pair) for address, pair in self._changes(traced).items()
        }


def _account_diff(old: AccountSnapshot, new: AccountSnapshot) -> dict[str, Any]:
    """Return Parity's stateDiff of one account between the snapshots `old` and `new`."""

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


def _nonzero(seen: AccountSnapshot, slots: list[bytes]) -> dict[bytes, int]:
    return {slot: seen.storage[slot] for slot in slots if seen.storage[slot]}


def _words_view(words: Mapping[bytes, int]) -> dict[str, str]:
    return {data(slot): data(word.to_bytes(32, "big")) for slot, word in words.items()}
