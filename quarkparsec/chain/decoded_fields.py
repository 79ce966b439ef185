"""The wire form of a decoded transaction, so that only the gateway has to decode it.

A message has the transaction's bytes and its sender anyway. `DecodedFields` adds the other fields. The processes of a
cluster trust each other, so nothing is checked again.
"""

from typing import Final

from quarkparsec.chain.transaction import Authorization, Transaction, decode_transaction
from quarkparsec.types import Recipient
from quarkparsec.wire.queries import DecodedFields

_number: Final = int.from_bytes


def fields_of(transaction: Transaction) -> DecodedFields:
    """Return the fields of `transaction` that a message carries beside its bytes and its sender."""
    data_start = transaction.raw.find(transaction.data)
    authorizations = []
    for chain_id, recipient, nonce, parity, r, s in transaction.authorizations:
        authorizations.append(
            (chain_id.to_bytes(32), recipient, nonce, parity, r.to_bytes(32), s.to_bytes(32))
        )
    return DecodedFields(
        transaction.type,
        transaction.chain_id.to_bytes(9),  # the `v` of a legacy transaction may have 72 bits
        transaction.nonce,
        transaction.max_priority_fee_per_gas.to_bytes(32),
        transaction.max_fee_per_gas.to_bytes(32),
        transaction.gas_limit,
        transaction.to,
        transaction.value.to_bytes(32),
        data_start,
        data_start + len(transaction.data),
        transaction.access_list,
        tuple(authorizations),
        transaction.parity,
        transaction.r.to_bytes(32),
        transaction.s.to_bytes(32),
        transaction.hash,
        transaction.from_key,
        transaction.to_key,
    )


def transaction_of(
    raw: bytes, sender: Recipient, fields: DecodedFields | None, cluster: int
) -> Transaction:
    """Rebuild a transaction from the result of `fields_of`.

    If `fields` is None, decode `raw` for the chain id `cluster`.
    """
    if fields is None:
        return decode_transaction(raw, sender, cluster=cluster)
    authorizations = []
    for chain_id, recipient, nonce, parity, r, s in fields.authorizations:
        authorizations.append(
            Authorization(_number(chain_id), recipient, nonce, parity, _number(r), _number(s))
        )
    return Transaction(
        fields.kind,
        _number(fields.chain_id),
        fields.nonce,
        _number(fields.max_priority_fee_per_gas),
        _number(fields.max_fee_per_gas),
        fields.gas_limit,
        fields.to,
        _number(fields.value),
        raw[fields.data_start : fields.data_end],
        fields.access_list,
        tuple(authorizations),
        fields.parity,
        _number(fields.r),
        _number(fields.s),
        sender,
        fields.hash,
        raw,
        fields.from_key,
        fields.to_key,
    )
