"""Signs a transaction of the type that its members ask for, as geth chooses it (EIP-2718)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.signer import Unsigned, sign_dynamic_fee
from quarkparsec.chain.transaction import ACCESS_LIST, SET_CODE, Authorization
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import sign

_FIRST_V: Final = 35
"""A legacy signature's v is this, twice the chain id, and the parity (EIP-155)."""


def sign_as_asked(
    unsigned: Unsigned, authorizations: Sequence[Authorization], key: bytes, *, has_gas_price: bool
) -> bytes:
    """Type 4 with authorizations. With one gas price, type 1 if there is an access list, or else 0. Otherwise 2."""
    if not (authorizations or has_gas_price):
        return sign_dynamic_fee(unsigned, key)
    chain_id, nonce, tip, fee_cap, gas_limit, to, value, data, access_list = unsigned
    rest = _items(fee_cap, gas_limit, to or b"", value, data)
    accessed: rlp.Item = [[recipient, list(slots)] for recipient, slots in access_list]
    if authorizations:
        signed: rlp.Item = [_items(*each) for each in authorizations]
        return _typed(SET_CODE, [*_items(chain_id, nonce, tip), *rest, accessed, signed], key)
    if access_list:
        return _typed(ACCESS_LIST, [*_items(chain_id, nonce), *rest, accessed], key)
    fields = [*_items(nonce), *rest]
    parity, r, s = sign(keccak(rlp.encode([*fields, *_items(chain_id, 0, 0)])), key)
    return rlp.encode([*fields, *_items(_FIRST_V + 2 * chain_id + parity, r, s)])


def _typed(kind: int, fields: list[rlp.Item], key: bytes) -> bytes:
    signature = sign(keccak(bytes((kind,)) + rlp.encode(fields)), key)
    return bytes((kind,)) + rlp.encode([*fields, *_items(*signature)])


def _items(*values: int | bytes) -> list[rlp.Item]:
    return [each if isinstance(each, bytes) else rlp.scalar_bytes(each) for each in values]
