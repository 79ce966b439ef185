"""Accounts with keys, and the transactions that they sign: type 2, or type 4 if there are authorizations."""

from functools import cache
from typing import Final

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
from quarkparsec.types import Recipient, ShardId, home_key, shard_of

CHAIN_ID: Final = 20803
GWEI: Final = 10**9
FEE_CAP: Final = 100 * GWEI
TIP: Final = 2 * GWEI

BLOCK_HASH_PROBE: Final = bytes.fromhex("600143034060005544600155426002556000600060aa81a100")
"""Init code that stores BLOCKHASH(NUMBER − 1), PREVRANDAO and TIMESTAMP, and emits a log."""


class Wallet:
    """One account."""

    def __init__(self, name: str) -> None:
        private_key = keccak(name.encode())
        self._sign: Final = signer_of(private_key)
        public = public_key_of(private_key)
        self.recipient: Final = Recipient(keccak(public)[12:])

    def sign(
        self,
        nonce: int,
        to: Recipient | None,
        value: int = 0,
        data: bytes = b"",
        gas_limit: int = 21_000,
        fee_cap: int = FEE_CAP,
        tip: int = TIP,
        chain_id: int = CHAIN_ID,
        authorizations: tuple[rlp.Item, ...] = (),
        listed: tuple[Recipient, ...] = (),
        slots: tuple[bytes, ...] = (),
    ) -> Transaction:
        """A signed and decoded transaction. `listed`: the accounts of its access list, each with `slots`."""
        scalars = map(rlp.scalar_bytes, (chain_id, nonce, tip, fee_cap, gas_limit))
        fields: list[rlp.Item] = [
            *scalars,
            to or b"",
            rlp.scalar_bytes(value),
            data,
            [[each, [*slots]] for each in listed],
        ]
        if authorizations:
            fields.append([*authorizations])
        kind = bytes((SET_CODE if authorizations else DYNAMIC_FEE,))
        raw = kind + rlp.encode(self._signed(kind, fields))
        return decode_transaction(raw, self.recipient)

    def sign_native(
        self, nonce: int, from_key: int, to: Recipient, to_key: int, value: int, gas_limit: int
    ) -> Transaction:
        """A payment that names the shard keys of both sides."""
        numbers = CHAIN_ID, nonce, TIP, FEE_CAP, gas_limit, from_key, to_key
        fields: list[rlp.Item] = [
            *map(rlp.scalar_bytes, numbers),
            to,
            rlp.scalar_bytes(value),
            b"",
            [],
        ]
        kind = bytes((NATIVE,))
        return decode_transaction(kind + rlp.encode(self._signed(kind, fields)), self.recipient)

    def authorize(self, delegate: Recipient, nonce: int, chain_id: int = CHAIN_ID) -> rlp.Item:
        """The permission to run the code of `delegate` as this account's own (EIP-7702)."""
        return self._signed(
            b"\x05", [rlp.scalar_bytes(chain_id), delegate, rlp.scalar_bytes(nonce)]
        )

    def _signed(self, prefix: bytes, fields: list[rlp.Item]) -> list[rlp.Item]:
        """The fields and their signature."""
        signature = self._sign(keccak(prefix + rlp.encode(fields)))
        r, s = signature[:32].lstrip(b"\0"), signature[32:64].lstrip(b"\0")
        return [*fields, rlp.scalar_bytes(signature[64]), r, s]


@cache
def wallets(shard_count: int, for_each: int) -> dict[ShardId, tuple[Wallet, ...]]:
    """`for_each` accounts with their homes in each shard."""
    found: dict[ShardId, list[Wallet]] = {ShardId(shard): [] for shard in range(shard_count)}
    index = 0
    while min(map(len, found.values())) < for_each:
        wallet = Wallet(f"wallet {index}")
        at_home = found[shard_of(home_key(wallet.recipient), shard_count)]
        if len(at_home) < for_each:
            at_home.append(wallet)
        index += 1
    return {shard: tuple(group) for shard, group in found.items()}
