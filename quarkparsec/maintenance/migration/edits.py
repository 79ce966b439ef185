"""Direct edits of a shard's stored state, without transactions: buffered in memory, and sealed as one epoch."""

from collections.abc import Iterator
from typing import Final

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.state import history
from quarkparsec.state.account import Account
from quarkparsec.state.entry import EntryChange
from quarkparsec.state.place import Place
from quarkparsec.state.sealing import Sealing
from quarkparsec.state.stored import StateHead, decode_account, decode_word, read_head, read_place
from quarkparsec.state.tables import (
    ACCOUNT,
    HEAD_KEY,
    SWEEP_KEY,
    account_key,
    code_key,
    storage_key,
    storage_prefix,
)
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.types import Epoch, Hash32, Nonce, Recipient, ShardKey, Slot, Wei


def blank_account(key: ShardKey) -> Account:
    """Return an empty account under the shard key `key`."""
    return Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, key)


class StateEdits:
    """An overlay of changes on one shard's entries, which it reads exactly as they are stored."""

    def __init__(self, reader: Reader) -> None:
        self.place: Final[Place] = read_place(reader)
        self.accounts: Final[dict[Recipient, Account | None]] = {}
        """The changed accounts; None deletes one.

        Keep the storage root, or set the empty root to clear the storage.
        """
        self.words: Final[dict[Recipient, dict[Slot, int]]] = {}
        """The changed words of accounts in `accounts`."""
        self.codes: Final[dict[Hash32, bytes]] = {}
        """The codes to add."""
        self._reader: Final = reader

    def stored(self, recipient: Recipient) -> Account | None:
        """Return the stored account of `recipient`, ignoring the edits."""
        encoded = self._reader.get(account_key(recipient))
        return None if encoded is None else decode_account(encoded)

    def all_stored(self) -> Iterator[tuple[Recipient, Account]]:
        """Yield all stored accounts, ignoring the edits, ordered by recipient."""
        for key, encoded in self._reader.scan(ACCOUNT, prefix_stop(ACCOUNT)):
            yield Recipient(key.removeprefix(ACCOUNT)), decode_account(encoded)

    def stored_words(self, recipient: Recipient) -> dict[Slot, int]:
        """Return the stored storage of `recipient`, ignoring the edits."""
        prefix = storage_prefix(recipient)
        rows = self._reader.scan(prefix, prefix_stop(prefix))
        return {Slot(key.removeprefix(prefix)): decode_word(word) for key, word in rows}

    def account(self, recipient: Recipient) -> Account | None:
        return self.accounts[recipient] if recipient in self.accounts else self.stored(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        changed = self.words.get(recipient, {}).get(slot)
        return self._stored_word(recipient, slot) if changed is None else changed

    def code(self, code_hash: Hash32) -> bytes | None:
        return self.codes.get(code_hash) or self._reader.get(code_key(code_hash))

    def _stored_word(self, recipient: Recipient, slot: Slot) -> int:
        account = self.account(recipient)
        if account is None or account.storage_root == EMPTY_TRIE_ROOT:
            return 0
        return decode_word(self._reader.get(storage_key(recipient, slot)))

    def seal(self, epoch: Epoch, sweep: bytes) -> tuple[Hash32, WriteBatch]:
        """Return the state root after the edits, and the batch that stores them as `epoch`, with their history."""
        changes = {}
        for recipient, account in sorted(self.accounts.items()):
            words = self.words.get(recipient, {})
            loaded = {slot: self._stored_word(recipient, slot) for slot in words}
            changed = {slot: word for slot, word in words.items() if word != loaded[slot]}
            before = self.stored(recipient)
            if changed or account != before:
                changes[recipient] = EntryChange(before, account, changed, loaded)
        sealing = Sealing(self._reader, NodeCache())
        root, _ = sealing.run(read_head(self._reader).root, changes)
        batch = sealing.batch | history.record(sealing.before, epoch)
        batch |= {code_key(code_hash): code for code_hash, code in self.codes.items()}
        return root, batch | {HEAD_KEY: StateHead(epoch, root).encode(), SWEEP_KEY: sweep}
