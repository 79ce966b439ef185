"""Transactions from any account. A shard trusts the given sender, so tests can put accounts anywhere."""

from typing import NamedTuple

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.transaction import (
    DYNAMIC_FEE,
    NATIVE,
    SET_CODE,
    Transaction,
    decode_transaction,
)
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.secp256k1 import public_key_of, signer_of
from quarkparsec.types import Recipient, ShardKey

CHAIN_ID = 20803
TIP = 3
GAS = 500_000


class Signer:
    """An account with a private key, for authorizations: their signer is recovered from the signature."""

    def __init__(self, name: str) -> None:
        private_key = keccak(name.encode())
        self._sign = signer_of(private_key)
        public = public_key_of(private_key)
        self.recipient = Recipient(keccak(public)[12:])

    def authorize(self, delegate: Recipient, nonce: int, key: ShardKey | None = None) -> rlp.Item:
        """Let the account run the delegate's code (EIP-7702)."""
        chain_id = CHAIN_ID if key is None else key_chain_id(CHAIN_ID, key)
        fields: list[rlp.Item] = [rlp.scalar_bytes(chain_id), delegate, rlp.scalar_bytes(nonce)]
        signature = self._sign(keccak(b"\x05" + rlp.encode(fields)))
        r, s = signature[:32].lstrip(b"\0"), signature[32:64].lstrip(b"\0")
        return [*fields, rlp.scalar_bytes(signature[64]), r, s]


class Intent(NamedTuple):
    """A transaction without a nonce, which is set when it is sent."""

    sender: Recipient
    to: Recipient | None
    value: int = 0
    data: bytes = b""
    key: ShardKey | None = None
    """An explicit key for both sides."""
    to_key: ShardKey | None = None
    """A different key for the target (type 0x51)."""
    frame_key: ShardKey | None = None
    """The shard key that a gateway reads from an access list."""
    authorizations: tuple[rlp.Item, ...] = ()

    def sign(self, nonce: int) -> Transaction:
        """Sign with this nonce."""
        is_native = self.key is not None and self.to_key is not None
        chain_id = CHAIN_ID
        if self.key is not None and not is_native:
            chain_id = key_chain_id(CHAIN_ID, self.key)
        head = [chain_id, nonce, TIP, 100, GAS]
        kind = SET_CODE if self.authorizations else DYNAMIC_FEE
        if self.key is not None and self.to_key is not None:
            kind, head = NATIVE, [*head, self.key, self.to_key]
        fields: list[rlp.Item] = [
            *map(rlp.scalar_bytes, head),
            self.to or b"",
            rlp.scalar_bytes(self.value),
            self.data,
            [],
        ]
        if self.authorizations:
            fields.append(list(self.authorizations))
        # The sender replaces the signature, so that equal transactions of two senders differ.
        signature: list[rlp.Item] = [b"", self.sender.lstrip(b"\0"), b"\x01"]
        return decode_transaction(bytes((kind,)) + rlp.encode([*fields, *signature]), self.sender)
