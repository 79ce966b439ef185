"""Iterates over the accounts of all shards after a block, as if they were one chain: for exports and dumps."""

from collections.abc import Iterator, Mapping
from functools import partial
from itertools import groupby
from typing import Final, NamedTuple

from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.primitives.store import Reader
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.history import table_as_of
from quarkparsec.state.spreading import PREFIX_BYTES, gather, outbox_of, prefix_of
from quarkparsec.state.stored import decode_account, decode_word, read_code, read_place
from quarkparsec.state.tables import ACCOUNT, STORAGE, storage_prefix
from quarkparsec.state.visibility import is_contract
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Recipient, ShardId, ShardKey, Slot, home_key

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES


class WholeAccount(NamedTuple):
    """An account with its code and storage. A spread contract gets its partitions' storage, and they get none."""

    recipient: Recipient
    account: Account
    code: bytes
    storage: dict[Slot, int]
    is_main: bool
    """Whether this is the account that wallets see under the recipient's 20 bytes."""
    is_partition: bool
    """Whether this is a storage partition of a spread contract, or of one that is being spread, or its outbox."""


class AllAccounts:
    """The accounts of all shards after one block."""

    def __init__(
        self, shards: Mapping[ShardId, Reader], epoch: Epoch, spreading: Spreading | None = None
    ) -> None:
        """Scan the accounts after `epoch` once, to find the contracts without code and the spread contracts.

        `spreading` is the storage migration under way in that block, if any. Its partitions and its outbox hold only
        copies, so their storage is left out.
        """
        self._shards: Final = shards
        self._epoch: Final = epoch
        self._at_home: Final[dict[Recipient, ShardKey]] = {}
        """The shard keys of contracts without code. Only their homes record that they are contracts."""
        self.spread_prefixes: Final[set[bytes]] = set()
        """The address prefix of each spread contract's storage partitions."""
        self._copy_prefixes: Final[set[bytes]] = set()
        if spreading is not None:
            outbox = outbox_of(spreading.contract, spreading.shard_key)
            self._copy_prefixes.update((prefix_of(spreading.contract), outbox[:PREFIX_BYTES]))
        for reader in shards.values():
            place = read_place(reader)
            for recipient, account in self._entries(reader):
                home = home_key(recipient)
                if place.owns(home) and account.shard_key != home and not account.has_code:
                    self._at_home[recipient] = account.shard_key
                if account.spread is Spread.STORAGE:
                    self.spread_prefixes.add(prefix_of(recipient))

    def of_shard(self, shard_id: ShardId) -> Iterator[WholeAccount]:
        """Yield the accounts that live in `shard_id`, ordered by recipient."""
        reader = self._shards[shard_id]
        # Both tables are ordered by recipient, so this is a merge join.
        place, rows = read_place(reader), table_as_of(reader, STORAGE, self._epoch)
        groups = groupby(rows, key=lambda row: row[0][len(STORAGE) : _SLOT_START])
        group = next(groups, None)
        for recipient, account in self._entries(reader):
            while group is not None and group[0] < recipient:
                group = next(groups, None)
            if not place.owns(account.shard_key):
                continue
            prefix, storage = recipient[:PREFIX_BYTES], {}
            is_partition = prefix in self.spread_prefixes or prefix in self._copy_prefixes
            if account.spread is Spread.STORAGE:
                storage = gather(recipient, len(self._shards), self.storage_in)
            elif group and group[0] == recipient and not is_partition:
                storage = _storage(group[1])
            code = read_code(reader, account.code_hash) if account.has_code else b""
            is_main = self._is_main(reader, recipient, account)
            yield WholeAccount(recipient, account, code, storage, is_main, is_partition)

    def under_other_keys(self) -> Iterator[tuple[Recipient, Account]]:
        """Yield the users' accounts that are under another shard key than their home key."""
        for reader in self._shards.values():
            place = read_place(reader)
            for recipient, account in self._entries(reader):
                if place.owns(account.shard_key) and not self._is_main(reader, recipient, account):
                    yield recipient, account

    def storage_in(self, shard_id: ShardId, recipient: Recipient) -> dict[Slot, int]:
        """Return the storage words that `shard_id` holds for `recipient`."""
        return _storage(
            table_as_of(self._shards[shard_id], storage_prefix(recipient), self._epoch)
        )

    def _is_main(self, reader: Reader, recipient: Recipient, account: Account) -> bool:
        """Return whether `account` is the one that wallets see: a contract, or the account under the home key."""
        is_home = account.shard_key == self._at_home.get(recipient, home_key(recipient))
        return is_home or is_contract(account, partial(read_code, reader))

    def _entries(self, reader: Reader) -> Iterator[tuple[Recipient, Account]]:
        for key, encoded in table_as_of(reader, ACCOUNT, self._epoch):
            yield Recipient(key[len(ACCOUNT) :]), decode_account(encoded)


def _storage(rows: Iterator[tuple[bytes, bytes]]) -> dict[Slot, int]:
    return {Slot(key[_SLOT_START:]): decode_word(word) for key, word in rows}
