"""The state of a shard after an epoch, for readers. It never changes, whatever is committed later.

After a split, earlier epochs also show only the accounts that the shard still owns. So no balance is counted in two
shards, whatever the epoch. `shard/calls/past_shard.py` shows a shard as it was before the split.
"""

from abc import ABC, abstractmethod
from itertools import chain, islice
from typing import Final, Protocol

from quarkparsec.errors import PrunedHistory, Rejected
from quarkparsec.limits import STORAGE_ROWS_MAX
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.state.account import UNSEALED_ROOT, Account, plain_user
from quarkparsec.state.history import (
    changed_keys,
    earlier_values,
    value_as_of,
)
from quarkparsec.state.paging import scan_page
from quarkparsec.state.place import Place
from quarkparsec.state.readers.shard import StateSource
from quarkparsec.state.stored import (
    decode_account,
    decode_word,
    read_code,
    read_head,
    read_oldest,
    read_place,
    read_unmerged_contracts,
)
from quarkparsec.state.tables import ACCOUNT, STORAGE, account_key, code_key, storage_key
from quarkparsec.state.visibility import seen_in
from quarkparsec.state.well_known_parts import part_of
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.borrowing import Page


class ShardView(StateSource, Protocol):
    """The state of one shard after an epoch."""

    @property
    def place(self) -> Place:
        """Which shard it is."""

    def code(self, code_hash: Hash32) -> bytes:
        """Return the code with `code_hash`, which an account of this shard must have."""


class AmendedReader(ABC):
    """A database of a development chain, whose user changes accounts between blocks (`development.amendments`)."""

    @abstractmethod
    def amended_rows(self, epoch: Epoch | None) -> WriteBatch:
        """Return the rows that override the flat tables in the state after `epoch`, by default the last root
        block.
        """


class StateView:
    """A `ShardView` over a snapshot, for any thread."""

    def __init__(self, snapshot: Reader, epoch: Epoch | None) -> None:
        """Open the state after `epoch`, by default the head.

        Epochs after the head read as the head, because a shard without work makes no block. Raises PrunedHistory if
        the epoch's state is no longer kept.
        """
        head = read_head(snapshot).epoch
        self.epoch: Final = head if epoch is None else min(epoch, head)
        self._snapshot: Final = snapshot
        self._amended: Final = (
            snapshot.amended_rows(epoch) if isinstance(snapshot, AmendedReader) else {}
        )
        self.place: Final = read_place(snapshot)
        """The shard that the snapshot belongs to."""
        self._is_head: Final = self.epoch == head
        if not self._is_head and self.epoch < read_oldest(snapshot):
            raise PrunedHistory(f"the state of block {epoch} is no longer kept")
        self._joined: Final = (
            () if self._is_head else read_unmerged_contracts(snapshot, self.epoch)
        )

    def account(self, recipient: Recipient, key: ShardKey | None = None) -> Account | None:
        """Return the account of `recipient`, in reduced form if it belongs to another shard (`visibility`). `key`
        only matters before a migration, when a predeploy had a balance for each shard key (`holder`)."""
        encoded = self.stored(account_key(recipient))
        if encoded is None:
            return None
        account = seen_in(self.place, decode_account(encoded), self.code)
        if account is None or recipient not in self._joined:
            return account
        part = self.account(self.holder(recipient, key)) or account
        # With the empty root, a call would assume that all slots are 0, and never read them.
        return account._replace(
            nonce=max(part.nonce, account.nonce), balance=part.balance, storage_root=UNSEALED_ROOT
        )

    def encoded_account(self, recipient: Recipient) -> bytes:
        """Return the encoding of `account`; b"" if there is none."""
        encoded = self.stored(account_key(recipient))
        if encoded and not ((user := plain_user(encoded)) and self.place.owns(user[1])):
            account = self.account(recipient)
            return account.encode() if account else b""
        return encoded or b""

    def holder(self, recipient: Recipient, key: ShardKey | None) -> Recipient:
        """Return the address under which the balance and storage of `recipient` are stored. That is `recipient`
        itself, except for a predeploy before a migration, which had a separate account for each shard `key`."""
        if recipient not in self._joined:
            return recipient
        return part_of(recipient, home_key(recipient) if key is None else key)

    def recipients(self, after: bytes, count: int) -> list[Recipient]:
        """Return up to `count` addresses that sort after `after`, and may have an account in this state, in order.
        For an earlier state, that includes addresses from the history, whose accounts may have been deleted since."""
        start = prefix_stop(ACCOUNT + after) if after else ACCOUNT
        stop = prefix_stop(ACCOUNT)
        keys = {key for key, _ in islice(self._snapshot.scan(start, stop), count)}
        if not self._is_head:
            keys.update(islice(changed_keys(self._snapshot, start, stop), count))
        return [Recipient(key.removeprefix(ACCOUNT)) for key in sorted(keys)[:count]]

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        """Return the word in `slot` of `recipient`. Raises Rejected for a predeploy before a migration, when it had a
        separate storage for each shard key."""
        if recipient in self._joined:
            raise _not_joined(recipient)
        return decode_word(self.stored(storage_key(recipient, slot)))

    def page_words(self, page: Page) -> dict[bytes, int]:
        """Return the words of `page`, by recipient ‖ slot, in that order. Those that have been deleted since this
        state are missing."""
        words = scan_page(self._snapshot, page)
        if self._is_head and not self._amended:
            return words
        return {key: decode_word(self.stored(STORAGE + key)) for key in words}

    def own_words(self, holders: bytes) -> dict[Slot, bytes]:
        """Return all storage words of this shard's accounts whose addresses start with `holders`: one contract, or
        the partitions of a spread one. Raises Rejected if there are too many."""
        if holders in self._joined:
            raise _not_joined(holders)
        prefix = STORAGE + holders
        earlier = () if self._is_head else earlier_values(self._snapshot, prefix, self.epoch)
        stored = chain(self._snapshot.scan(prefix, prefix_stop(prefix)), earlier)
        read = list(islice(stored, STORAGE_ROWS_MAX + 1))
        if len(read) > STORAGE_ROWS_MAX:
            raise Rejected(
                f"the storage and its history have more than {STORAGE_ROWS_MAX} rows in one shard, "
                "too many to sort; read single slots with eth_getStorageAt"
            )
        rows = dict(filter(None, read)) | self._amended
        end = len(STORAGE) + RECIPIENT_BYTES
        # After a split, the other half's words stay for a while.
        starts = {key[:end] for key in rows if key.startswith(prefix)}
        own = {start for start in starts if self._owns(Recipient(start[len(STORAGE) :]))}
        return {Slot(key[end:]): word for key, word in rows.items() if word and key[:end] in own}

    def _owns(self, recipient: Recipient) -> bool:
        account = self.account(recipient)
        return account is not None and self.place.owns(account.shard_key)

    def code(self, code_hash: Hash32) -> bytes:
        return self._amended.get(code_key(code_hash)) or read_code(self._snapshot, code_hash)

    def stored_code(self, code_hash: Hash32) -> bytes | None:
        """Return the code with `code_hash`, or None. Unlike with `code`, a shard that lacks it isn't damaged."""
        return self._snapshot.get(code_key(code_hash))

    def stored(self, key: bytes) -> bytes | None:
        """Return the row of an account or a word as it is stored, or None."""
        if key in self._amended:
            return self._amended[key]
        if self._is_head:
            return self._snapshot.get(key)
        return value_as_of(self._snapshot, key, self.epoch)


def _not_joined(recipient: bytes) -> Rejected:
    return Rejected(
        f"before the chain was migrated, 0x{recipient.hex()} had a storage for each shard key; "
        f"it can only be called at later blocks"
    )
