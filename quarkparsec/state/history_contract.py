"""The history contract (EIP-2935): a ring of the last 8191 block hashes, in the storage of a fixed address.

On Ethereum, every block writes its parent's hash there. No shard takes part in every block, so here no trie has the
contract: its code and its nonce are constants, and its slots are derived from the hashes of the root blocks. Every
shard has those, so a call needs no other shard. Only its balance is stored, in an account without code at its home.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Corrupt
from quarkparsec.limits import HISTORY_WINDOW
from quarkparsec.types import Hash32, Nonce, Recipient, Slot

HISTORY_ADDRESS: Final = Recipient(bytes.fromhex("0000f90827f1c53a10cb7a02335b175320002935"))
HISTORY_CODE: Final = bytes.fromhex(
    "3373fffffffffffffffffffffffffffffffffffffffe14604657602036036042575f35600143038111604257"
    "611fff81430311604257611fff9006545f5260205ff35b5f5ffd5b5f35611fff60014303065500"
)
HISTORY_CODE_HASH: Final = keccak(HISTORY_CODE)
HISTORY_NONCE: Final = Nonce(1)


def oldest_in_history(since: int, number: int) -> int:
    """The oldest block whose hash the contract has in block `number`, if block `since` was the first to have it."""
    return max(since - 1, number - HISTORY_WINDOW)


def block_in_slot(since: int, number: int, slot: Slot) -> int | None:
    """The block whose hash a slot holds in block `number`; None if the slot is empty."""
    index = int.from_bytes(slot, "big")
    found = number - 1 - (number - 1 - index) % HISTORY_WINDOW
    return found if index < HISTORY_WINDOW and found >= oldest_in_history(since, number) else None


class HistoryContract:
    """The contract as the transactions of one block see it."""

    def __init__(
        self, since: int, number: int, block_hash: Callable[[int], Hash32 | None]
    ) -> None:
        """`since`: the first block that has the contract. `number`: the block that runs."""
        self._since = since
        self._number = number
        self._block_hash: Final = block_hash
        self.code = HISTORY_CODE
        """The contract's code. Only a call can assume another one."""
        self.code_hash = HISTORY_CODE_HASH
        self.written: Final[dict[Slot, int]] = {}
        """Words that a call assumes, or that the system address has written. They are never stored."""

    def word(self, slot: Slot) -> int:
        """The word in a slot. Raises Corrupt if its hash is missing: 0 would be another result than elsewhere."""
        if slot in self.written:
            return self.written[slot]
        number = block_in_slot(self._since, self._number, slot)
        if number is None:
            return 0
        block_hash = self._block_hash(number)
        if block_hash is None:
            raise Corrupt(f"the hash of root block {number} is missing")
        return int.from_bytes(block_hash, "big")

    def assume(self, words: Mapping[Slot, int], *, is_all: bool) -> None:
        """Take these words for those of their slots. If they are all, the other slots are empty."""
        if is_all:
            self._since = self._number + 1
            self.written.clear()
        self.written.update(words)

    def advance(self, number: int) -> None:
        """Begin the next block of a simulation, which writes the hash of its parent."""
        self._number = number
        self.written.pop(Slot(((number - 1) % HISTORY_WINDOW).to_bytes(32, "big")), None)
