"""Encodes a transaction of any of Ethereum's types (EIP-2718), with a signature or a placeholder for one."""

from collections.abc import Callable, Sequence

from quarkparsec.chain.signer import Unsigned
from quarkparsec.chain.transaction import ACCESS_LIST, LEGACY, SET_CODE, Authorization, legacy_v
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Hash32

Sign = Callable[[Hash32], tuple[int, int, int]]
"""Signs a hash. Returns parity, r and s."""


def seal(
    kind: int, unsigned: Unsigned, authorizations: Sequence[Authorization], sign: Sign
) -> bytes:
    """Sign `unsigned` with `sign`, and encode it as a transaction of type `kind`.

    Types 0 and 1 have the fee cap as their gas price.
    """
    chain_id, nonce, tip, fee_cap, gas_limit, to, value, data, access_list = unsigned
    rest = _items(fee_cap, gas_limit, to or b"", value, data)
    if kind == LEGACY:
        fields = [*_items(nonce), *rest]
        parity, r, s = sign(keccak(rlp.encode([*fields, *_items(chain_id, 0, 0)])))
        return rlp.encode([*fields, *_items(legacy_v(chain_id, parity), r, s)])
    fields = _items(chain_id, nonce) if kind == ACCESS_LIST else _items(chain_id, nonce, tip)
    fields += [*rest, [[recipient, list(slots)] for recipient, slots in access_list]]
    if kind == SET_CODE:
        fields.append([_items(*authorization) for authorization in authorizations])
    signature = sign(keccak(bytes((kind,)) + rlp.encode(fields)))
    return bytes((kind,)) + rlp.encode([*fields, *_items(*signature)])


def without_signature(
    kind: int, unsigned: Unsigned, authorizations: Sequence[Authorization]
) -> bytes:
    """Encode `unsigned` with zeros in place of its signature, as geth encodes a transaction that is yet to be
    signed."""
    if kind != LEGACY:
        return seal(kind, unsigned, authorizations, lambda _: (0, 0, 0))
    _, nonce, _, fee_cap, gas_limit, to, value, data, _ = unsigned
    return rlp.encode(_items(nonce, fee_cap, gas_limit, to or b"", value, data, 0, 0, 0))


def _items(*values: int | bytes) -> list[rlp.Item]:
    return [value if isinstance(value, bytes) else rlp.scalar_bytes(value) for value in values]
