"""Makes signed transactions for tools. The node itself signs nothing.

There are two kinds, both with EIP-1559 fees. A native transaction names the shard keys of sender and target. An
ordinary transaction (type 2) leaves them to the cluster, or has a chain id that stands for one. `transaction`
describes the formats and the rules.
"""

from typing import NamedTuple

from quarkparsec.chain.transaction import DYNAMIC_FEE, NATIVE, SET_CODE, AccessList, Transaction
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import sign
from quarkparsec.types import Recipient, ShardKey


class Unsigned(NamedTuple):
    """A transaction before it is signed. Amounts are in wei."""

    chain_id: int
    nonce: int
    max_priority_fee_per_gas: int
    max_fee_per_gas: int
    gas_limit: int
    to: Recipient | None
    """The recipient; None creates a contract."""
    value: int
    data: bytes = b""
    access_list: AccessList = ()


def sign_dynamic_fee(unsigned: Unsigned, private_key: bytes) -> bytes:
    """Sign a type-2 transaction. Raises InvalidInput for a bad key."""
    numbers, rest = _encode_fields(unsigned)
    return _sign(DYNAMIC_FEE, numbers + rest, private_key)


def wrap_dynamic_fee(unsigned: Unsigned, signature: tuple[int, int, int]) -> bytes:
    """Encode `unsigned` as a type-2 transaction with `signature`, which is (parity, r, s)."""
    numbers, rest = _encode_fields(unsigned)
    return _wrap(DYNAMIC_FEE, numbers + rest, signature)


def sign_native(
    unsigned: Unsigned, from_key: ShardKey, to_key: ShardKey, private_key: bytes
) -> bytes:
    """Sign a native transaction, whose chain id is the cluster's. Raises InvalidInput for a bad key."""
    numbers, rest = _encode_fields(unsigned)
    keys = rlp.encode_scalar(from_key) + rlp.encode_scalar(to_key)
    return _sign(NATIVE, numbers + keys + rest, private_key)


def encode_without_signature(transaction: Transaction) -> bytes:
    """Encode a type-2 or type-4 transaction with zeros in place of its signature."""
    fields: list[rlp.Item] = [
        rlp.scalar_bytes(transaction.chain_id),
        rlp.scalar_bytes(transaction.nonce),
        rlp.scalar_bytes(transaction.max_priority_fee_per_gas),
        rlp.scalar_bytes(transaction.max_fee_per_gas),
        rlp.scalar_bytes(transaction.gas_limit),
        transaction.to or b"",
        rlp.scalar_bytes(transaction.value),
        transaction.data,
        [[recipient, list(slots)] for recipient, slots in transaction.access_list],
    ]
    if transaction.type == SET_CODE:
        fields.append(
            [
                [
                    field if isinstance(field, bytes) else rlp.scalar_bytes(field)
                    for field in signed
                ]
                for signed in transaction.authorizations
            ]
        )
    return bytes((transaction.type,)) + rlp.encode([*fields, b"", b"", b""])


def _encode_fields(unsigned: Unsigned) -> tuple[bytes, bytes]:
    """Encode the fields that precede the shard keys of a native transaction, and those that follow them."""
    numbers = (
        unsigned.chain_id,
        unsigned.nonce,
        unsigned.max_priority_fee_per_gas,
        unsigned.max_fee_per_gas,
        unsigned.gas_limit,
    )
    accessed: list[rlp.Item] = [
        [recipient, list(slots)] for recipient, slots in unsigned.access_list
    ]
    return (
        b"".join(map(rlp.encode_scalar, numbers)),
        rlp.encode_bytes(unsigned.to or b"")
        + rlp.encode_scalar(unsigned.value)
        + rlp.encode_bytes(unsigned.data)
        + rlp.encode(accessed),
    )


def _sign(kind: int, fields: bytes, private_key: bytes) -> bytes:
    """Sign the encoded `fields`, and return the transaction: type ‖ rlp([fields…, parity, r, s]) (EIP-2718)."""
    signature = sign(keccak(bytes((kind,)) + rlp.wrap_list(fields)), private_key)
    return _wrap(kind, fields, signature)


def _wrap(kind: int, fields: bytes, signature: tuple[int, int, int]) -> bytes:
    return bytes((kind,)) + rlp.wrap_list(fields + b"".join(map(rlp.encode_scalar, signature)))
