"""Shows the history contract (`history_contract`) as an entry of its own, which is never stored.

The journal treats that like any contract. Its balance is in the ordinary account of its address.
"""

from typing import Final

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.entry import Entry
from quarkparsec.state.history_contract import (
    HISTORY_ADDRESS,
    HISTORY_CODE,
    HISTORY_CODE_HASH,
    HISTORY_NONCE,
    HistoryContract,
)
from quarkparsec.state.readers.protocols import ContractReader
from quarkparsec.types import Recipient, Slot, Wei, home_key

_ACCOUNT: Final = Account(
    HISTORY_NONCE, Wei(0), UNSEALED_ROOT, HISTORY_CODE_HASH, home_key(HISTORY_ADDRESS)
)


class HistoryReader:
    """A `ContractReader` that adds the history contract to another one."""

    def __init__(self, below: ContractReader, history: HistoryContract) -> None:
        self.spread_slots: Final = below.spread_slots
        self.begin: Final = below.begin
        self._below: Final = below
        self._history: Final = history
        self._entry: Final = Entry(HISTORY_ADDRESS, _ACCOUNT, _ACCOUNT.shard_key)

    def contract(self, recipient: Recipient) -> Entry:
        return self._entry if recipient == HISTORY_ADDRESS else self._below.contract(recipient)

    def code(self, contract: Entry) -> bytes:
        if contract is self._entry and contract.code_hash == HISTORY_CODE_HASH:
            return HISTORY_CODE
        return self._below.code(contract)

    def holder(self, recipient: Recipient, slot: Slot) -> Entry:
        return self._entry if recipient == HISTORY_ADDRESS else self._below.holder(recipient, slot)

    def load_word(self, holder: Entry, slot: Slot) -> int:
        if holder is not self._entry:
            return self._below.load_word(holder, slot)
        is_replaced = holder.storage_root == EMPTY_TRIE_ROOT  # by the overrides of a call
        word = holder.storage[slot] = 0 if is_replaced else self._history.word(slot)
        return word
