"""A state in dicts, on which tests open journals."""

from dataclasses import dataclass, field

import rlp
from trie import HexaryTrie

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import Account
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Hash32, Nonce, Recipient, ShardKey, Slot, Wei


@dataclass
class DictState:
    """Accounts, slots and codes. The reference trie computes the storage roots."""

    accounts: dict[Recipient, Account] = field(default_factory=dict)
    slots: dict[Recipient, dict[Slot, int]] = field(default_factory=dict)
    codes: dict[Hash32, bytes] = field(default_factory=dict)

    def account(self, recipient: Recipient) -> Account | None:
        return self.accounts.get(recipient)

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self.slots.get(recipient, {}).get(slot, 0)

    def code(self, code_hash: Hash32) -> bytes | None:
        return self.codes.get(code_hash)

    def put(
        self,
        recipient: bytes,
        balance: int = 0,
        nonce: int = 0,
        code: bytes = b"",
        storage: dict[int, int] | None = None,
        shard_key: int = 0,
    ) -> None:
        """Add an account."""
        slots = {Slot(slot.to_bytes(32, "big")): word for slot, word in (storage or {}).items()}
        code_hash = keccak(code) if code else EMPTY_HASH
        owner = Recipient(recipient)
        self.codes[code_hash] = code
        self.slots[owner] = slots
        self.accounts[owner] = Account(
            Nonce(nonce), Wei(balance), storage_root(slots), code_hash, ShardKey(shard_key)
        )

    def absorb(self, working: WorkingState) -> None:
        """Apply a journal's changes, as at the end of an epoch."""
        self.codes.update(working.shard.codes)
        for recipient, change in working.changes().items():
            slots = self.slots.setdefault(recipient, {})
            if change.drops_storage:
                slots.clear()
            slots.update(change.storage)
            account = change.account and change.account._replace(storage_root=storage_root(slots))
            if account is None or account.is_blank:
                self.accounts.pop(recipient, None)
            else:
                self.accounts[recipient] = account

    def ethereum_root(self) -> Hash32:
        """Ethereum's state root, over accounts with four fields."""
        trie = HexaryTrie({})
        for recipient, account in self.accounts.items():
            fields = [account.nonce, account.balance, account.storage_root, account.code_hash]
            trie[keccak(recipient)] = rlp.encode(fields)
        return Hash32(bytes(trie.root_hash))


def storage_root(slots: dict[Slot, int]) -> Hash32:
    """The root over the non-zero slots."""
    if not any(slots.values()):
        return EMPTY_TRIE_ROOT
    trie = HexaryTrie({})
    for slot, word in slots.items():
        if word:
            trie[keccak(slot)] = rlp.encode(word)
    return Hash32(bytes(trie.root_hash))
