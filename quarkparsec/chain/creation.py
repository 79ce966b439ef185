"""Where a new contract goes: its recipient, and a shard key for it.

The creator and its nonce, or the init code, determine the recipient before the contract exists.

The shard key can be chosen. A contract that calls others must share their key. One that depends on no other contract
may have any key, and the load is even if the keys are. QuarkChain has three ways to choose:

- *random*;
- *recipient*: 32 bits of the creator's recipient, which are its home key;
- *network*: from the IP address of the wallet, so that users who are near each other meet on few shards. The lowest
  bits of a key select the shard, so the first byte of the address, which stands for the largest area, becomes the
  lowest byte of the key. As shards double, areas are told apart more finely. Of an IPv6 address, only the first four
  bytes count: the provider's network.
"""

from ipaddress import IPv6Address, ip_address
from typing import Final, Literal

from quarkparsec.chain.transaction import Transaction
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, SHARD_KEY_BYTES, Recipient, ShardKey

PLACEMENT: Final = Recipient((0x5150).to_bytes(RECIPIENT_BYTES, "big"))
"""An access list names this address to choose the shard key of the contracts that its transaction creates."""


def create_address(creator: Recipient, nonce: int) -> Recipient:
    """Return the address of a contract made by CREATE or by a creation transaction (Yellow Paper, section 7)."""
    encoded = rlp.wrap_list(rlp.encode_bytes(creator) + rlp.encode_scalar(nonce))
    return Recipient(keccak(encoded)[12:])


def create2_address(creator: Recipient, salt: int, initcode: bytes) -> Recipient:
    """Return the address of a contract made by CREATE2 (EIP-1014)."""
    return Recipient(keccak(create2_preimage(creator, salt, initcode))[12:])


def create2_preimage(creator: Recipient, salt: int, initcode: bytes) -> bytes:
    """Return what CREATE2 hashes for an address: 0xff ‖ creator ‖ salt ‖ the init code's hash."""
    return b"\xff" + creator + salt.to_bytes(32, "big") + keccak(initcode)


KeyChoice = Literal["random", "recipient", "network"]

KEY_CHOICES: Final[tuple[KeyChoice, ...]] = ("random", "recipient", "network")


def requested_key(transaction: Transaction) -> ShardKey | None:
    """Return the shard key that `transaction` requests for its new contracts, or None if it requests none.

    A transaction requests one by naming PLACEMENT in its access list. The key is the last four bytes of that entry's
    slot, so an address there stands for its home key. Of several slots the lowest counts, because tools sort and
    merge access lists. Without a slot, the key is the end of the transaction's hash, which divides contracts evenly
    among the shards.
    """
    entries = [slots for recipient, slots in transaction.access_list if recipient == PLACEMENT]
    word = min([slot for slots in entries for slot in slots], default=transaction.hash)
    return ShardKey(int.from_bytes(word[-SHARD_KEY_BYTES:], "big")) if entries else None


def random_key(entropy: bytes) -> ShardKey:
    """Return a shard key made of the first four bytes of `entropy`, which must have at least that many."""
    return ShardKey(int.from_bytes(entropy[:SHARD_KEY_BYTES], "big"))


def network_key(address: str) -> ShardKey:
    """Derive a shard key for new contracts from the client's IP `address`, so that one network shares a shard.

    Raises InvalidInput if `address` isn't an IP address.
    """
    try:
        parsed = ip_address(address)
    except ValueError:
        raise InvalidInput("the caller's network address is not known") from None
    if isinstance(parsed, IPv6Address) and parsed.ipv4_mapped is not None:
        parsed = parsed.ipv4_mapped
    return ShardKey(int.from_bytes(parsed.packed[:SHARD_KEY_BYTES], "little"))
