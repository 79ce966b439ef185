"""The history contract (EIP-2935): a ring of the last 8191 block hashes, in the storage of a fixed address.

On Ethereum, every block writes its parent's hash there. No shard takes part in every block, so here no trie has the
contract: its code and its nonce are constants, and its slots are derived from the hashes of the root blocks. Every
shard has those, so a call needs no other shard. Only its balance is stored, in an account without code at its home.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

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
    """Return the oldest block whose hash the history contract holds during block `number`. `since` is the first block
    that has the contract."""
    return max(since - 1, number - HISTORY_WINDOW)


def block_in_slot(since: int, number: int, slot: Slot) -> int | None:
    """Return the number of the block whose hash is in `slot` of the history contract during block `number`; None if
    the slot is empty. `since` is the first block that has the contract."""
    index = int.from_bytes(slot, "big")
    found = number - 1 - (number - 1 - index) % HISTORY_WINDOW
    return found if index < HISTORY_WINDOW and found >= oldest_in_history(since, number) else None


def slot_of_block(number: int) -> Slot:
    """Return the slot that holds the hash of a block."""
    return Slot((number % HISTORY_WINDOW).to_bytes(32, "big"))


class HistoryContract(NamedTuple):
    """The contract as the transactions of one block see it."""

    since: int
    """The first block that has the contract."""
    number: int
    """The number of the block that is being executed."""
    block_hash: Callable[[int], Hash32 | None]

    def word(self, slot: Slot) -> int:
        """Return the block hash in `slot`, or 0 if the slot is empty. Raises Corrupt if this node lacks the hash,
        because returning 0 would diverge from other nodes."""
        number = block_in_slot(self.since, self.number, slot)
        if number is None:
            return 0
        block_hash = self.block_hash(number)
        if block_hash is None:
            raise Corrupt(f"the hash of root block {number} is missing")
        return int.from_bytes(block_hash, "big")
