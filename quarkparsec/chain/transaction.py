"""Signed transactions: their encoding, and the rules that need no state.

    type 0   rlp([nonce, gas price, gas limit, to, value, data, v, r, s])            EIP-155, or unprotected
    type 1   01 ‖ rlp([chain id, nonce, gas price, …, access list, parity, r, s])    EIP-2930
    type 2   02 ‖ rlp([chain id, nonce, tip, fee cap, …, access list, parity, r, s]) EIP-1559
    type 4   04 ‖ the same with an authorization list before the signature           EIP-7702
    native   51 ‖ rlp([chain id, nonce, tip, fee cap, gas limit, from key, to key, to, …])

A *native* transaction is like type 2, but also names the shard keys of its sender and its target. A transaction of
another type can be signed for the chain id of a shard key (`chain_ids`), which is then the key of both sides. These
two kinds are *explicit*. For all others, the cluster knows where the accounts live.

Blob transactions (type 3) are refused, because there is no data availability layer to store blobs.

`decode_transaction` is the only entry point; `decoded_fields` passes its result on to other processes. A decoded
transaction has exactly one encoding, one signature and one hash, and passes all rules that need no state: the size of
numbers (EIP-1559, EIP-2681), a `to` of 0 or 20 bytes, tip ≤ fee cap, low s (EIP-2), and gas × price + value below
2^256. Other modules check what depends on the chain: its id, the gas, the size of init code (EIP-3860), the
permissions and the sender's balance.

An *unprotected* transaction is of type 0 and names no chain, as before EIP-155. It spends its sender's home account
like one that is signed for the cluster, so that account's nonce keeps it from running twice.

Malformed bytes are InvalidInput. Well-formed transactions that break a rule are Rejected, with geth's messages if it
has the same rule, because wallets look for them.
"""

from collections.abc import Iterable
from typing import Final, NamedTuple

from msgspec import Struct

from quarkparsec.chain.chain_ids import is_cluster_chain_id, split_chain_id
from quarkparsec.chain.impersonation import impersonated_in, impersonated_key
from quarkparsec.chain.permissions import USUAL_PERMISSIONS, HasRole, Permissions, assume_role
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import check_signature, recover
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.limits import NONCE_MAX, TRANSACTION_BYTES_MAX
from quarkparsec.types import RECIPIENT_BYTES, Address, Hash32, Recipient, ShardKey, Slot, home_key

LEGACY: Final = 0
ACCESS_LIST: Final = 1
DYNAMIC_FEE: Final = 2
BLOB: Final = 3
SET_CODE: Final = 4
NATIVE: Final = 0x51

UNPROTECTED: Final = "only replay-protected (EIP-155) transactions allowed over RPC"

_LEGACY_FIELDS: Final = 9
_TYPED_FIELDS: Final = {ACCESS_LIST: 11, DYNAMIC_FEE: 12, SET_CODE: 13, NATIVE: 14}
_LEGACY_BITS: Final = 256, 256, 256, 64, 64, 256
"""The most bits of a legacy transaction's r, s, gas price, nonce, gas limit and value."""
_TYPED_BITS: Final = 64, 64, 256, 256, 64, 256, 8, 256, 256
"""The most bits of a typed transaction's chain id, nonce, tip, fee cap, gas limit, value, parity, r and s."""


# --- access lists (EIP-2930)

AccessList = tuple[tuple[Recipient, tuple[Slot, ...]], ...]
"""Recipients, each with storage slots. Duplicates are allowed, and paid for."""


def decode_access_list(item: rlp.Item) -> AccessList:
    """Read the access list of a transaction. Raises InvalidInput."""
    if not isinstance(item, list):
        raise InvalidInput("rlp: expected an access list")
    return tuple(map(_decode_entry, item)) if item else ()


def _decode_entry(item: rlp.Item) -> tuple[Recipient, tuple[Slot, ...]]:
    if not isinstance(item, list) or len(item) != 2:
        raise InvalidInput("rlp: an access list entry must have two fields")
    recipient, slots = item
    if not isinstance(recipient, bytes) or len(recipient) != RECIPIENT_BYTES:
        raise InvalidInput("rlp: an access list entry must name a 20-byte recipient")
    if not isinstance(slots, list):
        raise InvalidInput("rlp: an access list entry must have a list of slots")
    return Recipient(recipient), tuple([_decode_slot(slot) for slot in slots])


def _decode_slot(item: rlp.Item) -> Slot:
    if not isinstance(item, bytes) or len(item) != 32:
        raise InvalidInput("rlp: a storage slot must have 32 bytes")
    return Slot(item)


def warm_keys(recipient: Recipient, slots: Iterable[Slot]) -> list[bytes]:
    """Return the journal keys that an access list entry makes warm: `recipient`, and each of its `slots`."""
    return [recipient, *(recipient + slot for slot in slots)]


# --- authorizations (EIP-7702)

_MAGIC: Final = b"\x05"


class Authorization(NamedTuple):
    """A signed permission: "at this nonce, my account runs the code of `recipient`".

    The signature is over `keccak256(0x05 ‖ rlp([chain id, recipient, nonce]))`. A bad one doesn't make the
    transaction invalid. The authorization is skipped when the transaction runs, so decoding only checks the size of
    its fields.
    """

    chain_id: int
    """The chain on which the authorization holds; 0 means any chain."""
    recipient: Recipient
    nonce: int
    parity: int
    r: int
    s: int

    def authority(self) -> Recipient | None:
        """Recover the signer, or return None if the signature is invalid. That takes about 50 µs."""
        message = _MAGIC + rlp.wrap_list(
            rlp.encode_scalar(self.chain_id)
            + rlp.encode_bytes(self.recipient)
            + rlp.encode_scalar(self.nonce)
        )
        try:
            return recover(keccak(message), self.parity, self.r, self.s)
        except InvalidInput:
            return None


def decode_authorizations(item: rlp.Item) -> tuple[Authorization, ...]:
    """Read the authorization list of a transaction. Raises InvalidInput."""
    if not isinstance(item, list):
        raise InvalidInput("rlp: expected an authorization list")
    return tuple([_decode_authorization(element) for element in item])


def _decode_authorization(item: rlp.Item) -> Authorization:
    if not isinstance(item, list) or len(item) != 6:
        raise InvalidInput("rlp: an authorization must have six fields")
    chain_id, recipient, nonce, parity, r, s = item
    if not isinstance(recipient, bytes) or len(recipient) != RECIPIENT_BYTES:
        raise InvalidInput("rlp: an authorization must name a 20-byte recipient")
    return Authorization(
        rlp.scalar(chain_id),
        Recipient(recipient),
        rlp.scalar(nonce, bits=64),
        rlp.scalar(parity, bits=8),
        rlp.scalar(r),
        rlp.scalar(s),
    )


# --- transactions


class Transaction(Struct, frozen=True, gc=False):
    """A decoded transaction. Amounts are in wei. Types 0 and 1 have their gas price in both fee fields."""

    type: int
    chain_id: int
    nonce: int
    max_priority_fee_per_gas: int
    max_fee_per_gas: int
    gas_limit: int
    to: Recipient | None
    """The recipient; None creates a contract."""
    value: int
    data: bytes
    access_list: AccessList
    authorizations: tuple[Authorization, ...]
    parity: int
    r: int
    s: int
    sender: Recipient
    hash: Hash32
    raw: bytes
    from_key: ShardKey | None = None
    """The shard key that the sender signed for; None means its home key."""
    to_key: ShardKey | None = None
    """The shard key of the target or of the new contract; None leaves it to the cluster."""

    @property
    def is_protected(self) -> bool:
        """Whether the transaction is signed for one chain (EIP-155). Otherwise, `chain_id` is 0."""
        return self.type != LEGACY or self.chain_id != 0

    @property
    def origin_key(self) -> ShardKey:
        """The shard key of the account that pays."""
        return home_key(self.sender) if self.from_key is None else self.from_key

    @property
    def warm_from_start(self) -> list[bytes]:
        """The keys of sender, target and access list, which are warm before the first frame (EIP-2930)."""
        keys: list[bytes] = [self.sender] if self.to is None else [self.sender, self.to]
        for recipient, slots in self.access_list:
            keys += warm_keys(recipient, slots)
        return keys

    @property
    def named(self) -> tuple[Address, ...]:
        """The accounts whose shard keys the transaction gives explicitly: none, the sender, or sender and target."""
        if self.from_key is None:
            return ()
        payer = Address(self.sender, self.from_key)
        if self.to is None or self.to_key is None or self.to == self.sender:
            return (payer,)
        return payer, Address(self.to, self.to_key)


class UnsupportedType(Rejected):
    """This chain doesn't have transactions of this type."""


class InitcodeTooLarge(Rejected):
    """A creation has more init code than the limit of EIP-3860."""


def decode_transaction(
    raw: bytes,
    sender: Recipient | None = None,
    *,
    is_signed: bool = True,
    cluster: int | None = None,
) -> Transaction:
    """Decode a signed transaction, and check the rules that need no state.

    The signer is recovered, unless a trusted peer has already done so and passes `sender`. `is_signed` is False for
    simulated transactions, which have zeros in place of a signature.

    `cluster` is the caller's chain id; without it, the shard keys may be wrong (`chain_ids`). With neither `cluster`
    nor `sender`, Ethereum's defaults apply: unprotected transactions and oversized init code are refused.

    Raises InvalidInput or Rejected, and nothing else.
    """
    if not raw:
        raise InvalidInput("typed transaction too short")
    if raw[0] == BLOB:  # before its size, because one with its blobs is always too large
        raise UnsupportedType("transaction type not supported: this chain has no blobs")
    if len(raw) > TRANSACTION_BYTES_MAX:
        raise Rejected(
            f"oversized data: transaction size {len(raw)}, limit {TRANSACTION_BYTES_MAX}"
        )
    kind = raw[0]
    if kind >= 0xC0:
        transaction = _decode_legacy(raw, sender, cluster)
    elif kind in _TYPED_FIELDS:
        transaction = _decode_typed(kind, raw, sender, is_signed, cluster)
    else:
        raise UnsupportedType("transaction type not supported")
    _check_rules(transaction)
    if sender is None and cluster is None:
        _check_ethereum_defaults(transaction)
    return transaction


def check_permitted(
    transaction: Transaction, permissions: Permissions, has_role: HasRole = assume_role
) -> None:
    """Raise Rejected unless `permissions` allow the sender to send `transaction`, and to deploy its init code."""
    sender = transaction.sender
    if permissions.senders or permissions.denied_senders or permissions.sender_roles:
        _check_sender(transaction, permissions, has_role)
    if transaction.to is not None:
        return
    if not permissions.may_create(sender, sender, has_role):
        raise Rejected(
            f"deployer not authorized: 0x{sender.hex()} is not among the deployers that this chain allows"
        )
    if len(transaction.data) > (limit := permissions.initcode_size_limit):
        raise InitcodeTooLarge(
            f"max initcode size exceeded: code size {len(transaction.data)} limit {limit}"
        )


def _check_sender(transaction: Transaction, permissions: Permissions, has_role: HasRole) -> None:
    sender = transaction.sender
    if sender in permissions.denied_senders:
        reason = "is among the senders that this chain denies"
    elif permissions.needs_role(sender) and transaction.origin_key != home_key(sender):
        reason = "must be listed in the rules to send under another key than its home key, where its role is"
    elif not permissions.may_send(sender, has_role):
        reason = "is not among the senders that this chain allows"
        reason += ", and has no role" * permissions.sender_roles
    else:
        return
    raise Rejected(f"sender not authorized: 0x{sender.hex()} {reason}")


def _check_ethereum_defaults(transaction: Transaction) -> None:
    """Raise Rejected for a transaction that a chain with the default rules would refuse, whatever its id is."""
    if transaction.type == NATIVE and not is_cluster_chain_id(transaction.chain_id):
        raise Rejected(f"invalid chain id for signer: {transaction.chain_id} is not a cluster's")
    check_permitted(transaction, USUAL_PERMISSIONS)


def _decode_legacy(raw: bytes, sender: Recipient | None, cluster: int | None) -> Transaction:
    fields = rlp.decode_list(raw)
    if len(fields) != _LEGACY_FIELDS:
        raise InvalidInput("rlp: a legacy transaction must have nine fields")
    nonce_item, price_item, gas_item, to_item, value_item, data_item, v, r_item, s_item = fields
    chain_id, parity = _read_v(v)
    if not chain_id and sender is None and cluster is None:
        raise Rejected(UNPROTECTED)  # before any other error in its fields
    r, s, price, nonce, gas_limit, value = rlp.scalars(
        (r_item, s_item, price_item, nonce_item, gas_item, value_item), _LEGACY_BITS
    )
    to, data = _read_call(to_item, data_item)
    check_signature(parity, r, s)
    if sender is None:
        sender = recover(legacy_signing_hash(raw, chain_id, parity, r, s), parity, r, s)
    _, key = split_chain_id(chain_id, cluster)
    return Transaction(
        LEGACY,
        chain_id,
        nonce,
        price,
        price,
        gas_limit,
        to,
        value,
        data,
        (),
        (),
        parity,
        r,
        s,
        sender,
        keccak(raw),
        raw,
        impersonated_key(raw, sender) if impersonated_in(raw) == sender else key,
        key,
    )


def _decode_typed(
    kind: int, raw: bytes, sender: Recipient | None, is_signed: bool, cluster: int | None
) -> Transaction:
    fields = rlp.decode_list(raw, 1)
    if len(fields) != _TYPED_FIELDS[kind]:
        raise InvalidInput(
            f"rlp: a type {kind} transaction must have {_TYPED_FIELDS[kind]} fields"
        )
    if kind == ACCESS_LIST:
        fields.insert(2, fields[2])  # the gas price is both tip and fee cap
    authorizations = decode_authorizations(fields.pop(9)) if kind == SET_CODE else ()
    from_key = to_key = None
    if kind == NATIVE:
        from_key, to_key = map(ShardKey, rlp.scalars((fields.pop(5), fields.pop(5)), (32, 32)))
    to, data = _read_call(fields.pop(5), fields.pop(6))
    accessed = fields.pop(6)
    access_list = () if accessed == [] else decode_access_list(accessed)
    chain_id, nonce, tip, fee_cap, gas_limit, value, parity, r, s = rlp.scalars(
        fields, _TYPED_BITS
    )
    if kind != NATIVE and chain_id != cluster:
        from_key = to_key = split_chain_id(chain_id, cluster)[1]
    if sender is None:
        sender = recover(typed_signing_hash(raw, parity, r, s), parity, r, s)
    else:
        if is_signed:
            check_signature(parity, r, s)
        if impersonated_in(raw) == sender:
            from_key = impersonated_key(raw, sender)
    return Transaction(
        kind,
        chain_id,
        nonce,
        tip,
        fee_cap,
        gas_limit,
        to,
        value,
        data,
        access_list,
        authorizations,
        parity,
        r,
        s,
        sender,
        keccak(raw),
        raw,
        from_key,
        to_key,
    )


def _read_v(item: rlp.Item) -> tuple[int, int]:
    """Return the chain id and the parity in a legacy signature's `v`. An unprotected one has chain id 0."""
    v = rlp.scalar(item, bits=72)
    if v - _UNPROTECTED_OFFSET in (0, 1):
        return 0, v - _UNPROTECTED_OFFSET
    if v < legacy_v(1, 0):
        raise InvalidInput("invalid transaction v, r, s values")
    return split_legacy_v(v)


def _read_call(to: rlp.Item, data: rlp.Item) -> tuple[Recipient | None, bytes]:
    if not isinstance(to, bytes) or len(to) not in (0, RECIPIENT_BYTES):
        raise InvalidInput("rlp: a destination must have 0 or 20 bytes")
    if not isinstance(data, bytes):
        raise InvalidInput("rlp: expected bytes of data, found a list")
    return Recipient(to) if to else None, data


def _check_rules(transaction: Transaction) -> None:
    """Raise Rejected if the transaction is invalid in any state."""
    if transaction.nonce > NONCE_MAX:
        raise Rejected(f"nonce has max value: {transaction.nonce}")
    if transaction.max_priority_fee_per_gas > transaction.max_fee_per_gas:
        raise Rejected(
            "max priority fee per gas higher than max fee per gas: "
            f"maxPriorityFeePerGas: {transaction.max_priority_fee_per_gas}, "
            f"maxFeePerGas: {transaction.max_fee_per_gas}"
        )
    if (transaction.gas_limit * transaction.max_fee_per_gas + transaction.value) >> 256:
        raise Rejected(
            "insufficient funds for gas * price + value: required balance exceeds 256 bits"
        )
    if transaction.type == SET_CODE and transaction.to is None:
        raise Rejected("EIP-7702 transaction cannot be used to create contract")
    if transaction.type == SET_CODE and not transaction.authorizations:
        raise Rejected("EIP-7702 transaction with empty auth list")


# --- the signed hash
#
# The signature comes last in a transaction's list, and everything before it is signed as it is. So the signed hash
# needs no second encoding: the signature is cut off, and the list gets a new prefix. In a legacy transaction, `v` is
# part of the signature, and `chain id, 0, 0` is signed in its place (EIP-155). Unprotected ones sign nothing there.

_EIP155_OFFSET = 35
_UNPROTECTED_OFFSET = 27


def legacy_v(chain_id: int, parity: int) -> int:
    """Return the `v` of a legacy signature (EIP-155). Chain id 0 stands for an unprotected transaction."""
    return (_EIP155_OFFSET + 2 * chain_id if chain_id else _UNPROTECTED_OFFSET) + parity


def split_legacy_v(v: int) -> tuple[int, int]:
    """Return the chain id and the parity in a `v` of at least 35."""
    return divmod(v - _EIP155_OFFSET, 2)


def legacy_signing_hash(raw: bytes, chain_id: int, parity: int, r: int, s: int) -> Hash32:
    """Return the hash that was signed in `raw`, a well-formed legacy transaction."""
    signature_bytes = _size(legacy_v(chain_id, parity), r, s)
    signed = raw[rlp.list_payload_offset(raw) : -signature_bytes]
    chain = rlp.encode_scalar(chain_id) + b"\x80\x80" if chain_id else b""
    return keccak(rlp.wrap_list(signed + chain))


def typed_signing_hash(raw: bytes, parity: int, r: int, s: int) -> Hash32:
    """Return the hash that was signed in `raw`, a well-formed typed transaction."""
    signed = raw[rlp.list_payload_offset(raw, 1) : -_size(parity, r, s)]
    return keccak(raw[:1] + rlp.wrap_list(signed))


def _size(*numbers: int) -> int:
    """Return the total size of the RLP encodings of `numbers`, each of which must be below 2^440."""
    size = 0
    for number in numbers:
        size += 1 if number < 0x80 else 1 + (number.bit_length() + 7 >> 3)
    return size
