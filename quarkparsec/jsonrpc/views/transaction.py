"""A transaction in JSON: the TransactionInfo of execution-apis.

Its fields depend on its type. A native transaction shows the signed shard keys. `gasPrice` is the price that was
paid, or the maximum price while the transaction is in the pool. Then all fields about its block are null.
"""

from collections.abc import Sequence
from typing import Any

from quarkparsec.chain.fees import effective_gas_price
from quarkparsec.chain.signer import Unsigned
from quarkparsec.chain.transaction import (
    ACCESS_LIST,
    LEGACY,
    NATIVE,
    SET_CODE,
    AccessList,
    Authorization,
    Transaction,
    legacy_v,
)
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.shard.queries.receipt_json import BlockMark, optional_recipient
from quarkparsec.types import ShardKey


def transaction_view(transaction: Transaction, block: BlockMark, index: int) -> dict[str, Any]:
    """Render a committed `transaction`. `index` is its index in the cluster's block."""
    view = _fields(transaction, effective_gas_price(transaction, block.base_fee))
    view["blockHash"] = block.hash
    view["blockNumber"] = block.number
    view["blockTimestamp"] = block.timestamp
    view["transactionIndex"] = quantity(index)
    return view


def pending_transaction_view(transaction: Transaction) -> dict[str, Any]:
    """Render a `transaction` that is in a txpool."""
    view = _fields(transaction, transaction.max_fee_per_gas)
    in_no_block = ("blockHash", "blockNumber", "blockTimestamp", "transactionIndex")
    return view | dict.fromkeys(in_no_block)


def unsigned_view(
    kind: int, unsigned: Unsigned, authorizations: Sequence[Authorization]
) -> dict[str, Any]:
    """Render a transaction that is still to be signed: the FilledTransaction of execution-apis.

    Against that schema, and as in geth, `gasPrice` is null beside a fee cap: viem would pass both on to wallets.
    """
    view: dict[str, Any] = {
        "type": quantity(kind),
        "chainId": quantity(unsigned.chain_id),
        "to": optional_recipient(unsigned.to),
        "nonce": quantity(unsigned.nonce),
        "gas": quantity(unsigned.gas_limit),
        "gasPrice": None if kind > ACCESS_LIST else quantity(unsigned.max_fee_per_gas),
        "value": quantity(unsigned.value),
        "input": data(unsigned.data),
    }
    if kind != LEGACY:
        view["accessList"] = access_list_view(unsigned.access_list)
    if kind > ACCESS_LIST:
        view["maxFeePerGas"] = quantity(unsigned.max_fee_per_gas)
        view["maxPriorityFeePerGas"] = quantity(unsigned.max_priority_fee_per_gas)
    if kind == SET_CODE:
        view["authorizationList"] = list(map(_authorization_view, authorizations))
    return view


def access_list_view(access_list: AccessList) -> list[dict[str, Any]]:
    """Render `access_list` (EIP-2930)."""
    return [
        {"address": data(recipient), "storageKeys": [data(slot) for slot in slots]}
        for recipient, slots in access_list
    ]


def _fields(transaction: Transaction, gas_price: int) -> dict[str, Any]:
    view: dict[str, Any] = {
        "type": quantity(transaction.type),
        "hash": data(transaction.hash),
        "from": data(transaction.sender),
        "to": optional_recipient(transaction.to),
        "nonce": quantity(transaction.nonce),
        "gas": quantity(transaction.gas_limit),
        "gasPrice": quantity(gas_price),
        "value": quantity(transaction.value),
        "input": data(transaction.data),
        "chainId": quantity(transaction.chain_id),
        "r": quantity(transaction.r),
        "s": quantity(transaction.s),
    }
    if transaction.type == LEGACY:
        view["v"] = quantity(legacy_v(transaction.chain_id, transaction.parity))
        if not transaction.is_protected:
            del view["chainId"]
        return view
    view["v"] = view["yParity"] = quantity(transaction.parity)
    view["accessList"] = access_list_view(transaction.access_list)
    if transaction.type != ACCESS_LIST:
        view["maxFeePerGas"] = quantity(transaction.max_fee_per_gas)
        view["maxPriorityFeePerGas"] = quantity(transaction.max_priority_fee_per_gas)
    if transaction.type == SET_CODE:
        view["authorizationList"] = list(map(_authorization_view, transaction.authorizations))
    if transaction.type == NATIVE:
        view["fromKey"] = _optional_key(transaction.from_key)
        view["toKey"] = _optional_key(transaction.to_key)
    return view


def _optional_key(key: ShardKey | None) -> str | None:
    return None if key is None else quantity(key)


def _authorization_view(authorization: Authorization) -> dict[str, str]:
    return {
        "chainId": quantity(authorization.chain_id),
        "address": data(authorization.recipient),
        "nonce": quantity(authorization.nonce),
        "yParity": quantity(authorization.parity),
        "r": quantity(authorization.r),
        "s": quantity(authorization.s),
    }
