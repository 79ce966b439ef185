"""A sandbox's cache of accounts and storage words, which keeps what later blocks haven't changed.

Each value comes from the shard where its account lives, and holds from the block at which it was read. When a call
at a later block first wants a value of some shard, that shard is asked which keys it has changed meanwhile. Their
values are dropped, and those that calls have used are read again in one query. If the shard has changed too much, or
can't tell, all its values are dropped, and those that calls keep wanting are read again. So a call sees exactly the
state of its block.

That relies on two things. A committed block never changes while a slave runs. And an account's own entry decides
where it lives: a contract never moves, and the home of an address gets a reference when a contract is created there.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from quarkparsec.calls.past_shard import AskAny
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import KNOWN_ROWS_MAX, LENT_AT_ONCE_MAX
from quarkparsec.queries.accounts import Lend, LendMany, ReadChangedKeys
from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.structures.cache import Cache
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Epoch,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES


@dataclass(slots=True)
class KnownValue:
    """An account, or one of its words."""

    epoch: Epoch
    """The block after which it was read."""
    shard_key: ShardKey
    """Where the account lives."""
    account: Account | None = None
    word: int = 0
    is_used: bool = True
    """Whether a call has wanted it since it was read."""


@dataclass(slots=True)
class _Checked:
    """The blocks for which the changes of one shard have been applied to its values."""

    since: Epoch
    """Values that were read earlier are void."""
    until: Epoch
    wanted: dict[bytes, ShardKey] = field(default_factory=dict)
    """The keys that calls have wanted again since the last check. The next ones will probably want them, too."""


class KnownState:
    """The values of one sandbox. `begin` chooses the block that the other methods are about."""

    def __init__(self, codes: Cache[bytes, bytes]) -> None:
        self.codes: Final = codes
        """By the keys of their rows. No block changes them."""
        self._values: Cache[bytes, KnownValue] = Cache(KNOWN_ROWS_MAX)
        """By the keys of their rows."""
        self._checked: Final[dict[ShardId, _Checked]] = {}
        self._shard_count = 0
        self._epoch = Epoch(0)
        self._ask: AskAny

    def begin(self, epoch: Epoch, shard_count: int, ask: AskAny) -> None:
        """Serve a run on the state after an epoch."""
        if shard_count != self._shard_count:
            self._values = Cache(KNOWN_ROWS_MAX)
            self._checked.clear()
        self._epoch, self._shard_count, self._ask = epoch, shard_count, ask

    def get(self, key: bytes) -> KnownValue | None:
        """The value of a row's key, if it is known. Raises Elsewhere, Unavailable."""
        value, epoch = self._values.get(key), self._epoch
        if value is None or value.epoch > epoch:
            return None
        shard_id = shard_of(value.shard_key, self._shard_count)
        checked = self._checked[shard_id]
        if value.epoch < epoch > checked.until:
            self._catch_up(shard_id, checked)
            return self.get(key)
        if len(checked.wanted) < LENT_AT_ONCE_MAX:
            checked.wanted[key] = value.shard_key
        if value.epoch < checked.since:
            return None
        value.is_used = True
        return value

    def put_account(
        self, recipient: Recipient, account: Account | None, *, is_used: bool = True
    ) -> None:
        """Keep an account as it is where it lives."""
        shard_key = home_key(recipient) if account is None else account.shard_key
        self._put(ACCOUNT + recipient, KnownValue(self._epoch, shard_key, account, 0, is_used))

    def put_word(
        self, key: bytes, shard_key: ShardKey, word: int, *, is_used: bool = True
    ) -> None:
        """Keep a word of an account that lives under `shard_key`."""
        self._put(key, KnownValue(self._epoch, shard_key, None, word, is_used))

    def fetch(self, wanted: Iterable[tuple[bytes, ShardKey]]) -> None:
        """Read the values of some rows' keys, with one query for each shard. Raises Elsewhere, Unavailable."""
        slots = defaultdict[tuple[Recipient, ShardKey], list[Slot]](list)
        for key, shard_key in islice(wanted, LENT_AT_ONCE_MAX):
            of_account = slots[Recipient(key[len(STORAGE) : _SLOT_START]), shard_key]
            if slot := key[_SLOT_START:]:
                of_account.append(Slot(slot))
        by_shard = defaultdict[ShardId, list[Lend]](list)
        for (recipient, shard_key), some in slots.items():
            lend = Lend(recipient, shard_key, self._epoch, tuple(some))
            by_shard[shard_of(shard_key, self._shard_count)].append(lend)
        for shard_id, lends in by_shard.items():
            with suppress(InvalidInput):  # the shard is of an earlier release
                self._fetch_from(shard_id, lends)

    def _fetch_from(self, shard_id: ShardId, lends: list[Lend]) -> None:
        for lend, copy in zip(lends, self._ask(LendMany(shard_id, lends)), strict=False):
            if not copy.is_reference:
                self.put_account(lend.recipient, account_of(copy), is_used=False)
                for slot, word in copy.slots:
                    key = STORAGE + lend.recipient + slot
                    self.put_word(key, lend.shard_key, int.from_bytes(word), is_used=False)

    def _put(self, key: bytes, value: KnownValue) -> None:
        shard_id = shard_of(value.shard_key, self._shard_count)
        checked = self._checked.get(shard_id)
        if checked is None:
            checked = self._checked[shard_id] = _Checked(value.epoch, value.epoch)
        if value.epoch >= checked.until:  # otherwise a change may have passed unnoticed
            self._values.put(key, value)

    def _catch_up(self, shard_id: ShardId, checked: _Checked) -> None:
        try:
            changed = self._ask(ReadChangedKeys(shard_id, checked.until, self._epoch))
        except InvalidInput:  # the shard is of an earlier release
            changed = None
        wanted, checked.wanted, checked.until = checked.wanted, {}, self._epoch
        if changed is None:
            checked.since = self._epoch
            self.fetch(wanted.items())
            return
        dropped = ((key, self._values.pop(key)) for key in changed)
        self.fetch(
            [
                (key, value.shard_key)
                for key, value in dropped
                if value
                and value.is_used
                and shard_of(value.shard_key, self._shard_count) == shard_id
            ]
        )
