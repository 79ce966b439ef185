"""The objects of Ethereum's execution API that views/ makes: blocks, transactions, receipts, logs and proofs."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.jsonrpc.schemas.notation import (
    BOOLEAN,
    DATA,
    HASH,
    NUMBER,
    QUANTITY,
    RECIPIENT,
    Schema,
    any_of,
    component,
    list_of,
    or_null,
    record,
)

BLOCK: Final = component("Block")
TRANSACTION: Final = component("Transaction")
RECEIPT: Final = component("Receipt")
LOG: Final = component("Log")
PROOF: Final = component("Proof")
FEE_HISTORY: Final = component("FeeHistory")

HEADER: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "hash": HASH,
        "parentHash": HASH,
        "sha3Uncles": HASH,
        "miner": RECIPIENT,
        "stateRoot": HASH,
        "transactionsRoot": HASH,
        "receiptsRoot": HASH,
        "logsBloom": DATA,
        "difficulty": QUANTITY,
        "number": QUANTITY,
        "gasLimit": QUANTITY,
        "gasUsed": QUANTITY,
        "timestamp": QUANTITY,
        "extraData": DATA,
        "mixHash": HASH,
        "nonce": DATA,
        "baseFeePerGas": QUANTITY,
        "withdrawalsRoot": HASH,
        "blobGasUsed": QUANTITY,
        "excessBlobGas": QUANTITY,
        "parentBeaconBlockRoot": HASH,
        "requestsHash": HASH,
    }
)
"""The fields of a block that come from its header."""

BLOCK_FIELDS: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        **HEADER,
        "size": QUANTITY,
        "transactions": any_of(list_of(HASH), list_of(TRANSACTION)),
        "uncles": list_of(HASH),
        "withdrawals": list_of({"type": "object"}),
    }
)

ACCESS_LIST: Final = list_of(record({"address": RECIPIENT, "storageKeys": list_of(HASH)}))

_AUTHORIZATIONS: Final = list_of(
    record(
        {
            "chainId": QUANTITY,
            "address": RECIPIENT,
            "nonce": QUANTITY,
            "yParity": QUANTITY,
            "r": QUANTITY,
            "s": QUANTITY,
        }
    )
)

UNSIGNED_TRANSACTION: Final = record(
    {
        **dict.fromkeys(("type", "chainId", "nonce", "gas", "value"), QUANTITY),
        "gasPrice": or_null(QUANTITY),
        "to": or_null(RECIPIENT),
        "input": DATA,
    },
    {
        "from": RECIPIENT,
        "accessList": ACCESS_LIST,
        "maxFeePerGas": QUANTITY,
        "maxPriorityFeePerGas": QUANTITY,
        "authorizationList": _AUTHORIZATIONS,
    },
)

_TRANSACTION: Final = record(
    {
        "type": QUANTITY,
        "hash": HASH,
        "from": RECIPIENT,
        "to": or_null(RECIPIENT),
        "nonce": QUANTITY,
        "gas": QUANTITY,
        "gasPrice": QUANTITY,
        "value": QUANTITY,
        "input": DATA,
        "v": QUANTITY,
        "r": QUANTITY,
        "s": QUANTITY,
        "blockHash": or_null(HASH),
        "blockNumber": or_null(QUANTITY),
        "blockTimestamp": or_null(QUANTITY),
        "transactionIndex": or_null(QUANTITY),
    },
    {
        "chainId": QUANTITY,
        "yParity": QUANTITY,
        "accessList": ACCESS_LIST,
        "maxFeePerGas": QUANTITY,
        "maxPriorityFeePerGas": QUANTITY,
        "authorizationList": _AUTHORIZATIONS,
        "fromKey": or_null(QUANTITY),
        "toKey": or_null(QUANTITY),
    },
)

RECEIPT_FIELDS: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "type": QUANTITY,
        "status": QUANTITY,
        "blockHash": HASH,
        "blockNumber": QUANTITY,
        "transactionHash": HASH,
        "transactionIndex": QUANTITY,
        "from": RECIPIENT,
        "to": or_null(RECIPIENT),
        "contractAddress": or_null(RECIPIENT),
        "gasUsed": QUANTITY,
        "cumulativeGasUsed": QUANTITY,
        "effectiveGasPrice": QUANTITY,
        "logsBloom": DATA,
        "logs": list_of(LOG),
    }
)

_LOG: Final = record(
    {
        "address": RECIPIENT,
        "topics": list_of(HASH),
        "data": DATA,
        "blockHash": HASH,
        "blockNumber": QUANTITY,
        "blockTimestamp": QUANTITY,
        "transactionHash": HASH,
        "transactionIndex": QUANTITY,
        "logIndex": QUANTITY,
        "removed": BOOLEAN,
    }
)

_SHARD_STEPS: Final = {"shardId": QUANTITY, "shardProof": list_of(DATA), "shardHeader": DATA}

_PROOF: Final = record(
    {
        "address": RECIPIENT,
        "accountProof": list_of(DATA),
        "balance": QUANTITY,
        "nonce": QUANTITY,
        "codeHash": HASH,
        "storageHash": HASH,
        "storageProof": list_of(
            record(
                {"key": any_of(QUANTITY, HASH), "value": QUANTITY, "proof": list_of(DATA)},
                {
                    "part": record(
                        {"address": RECIPIENT, "accountProof": list_of(DATA), **_SHARD_STEPS}
                    )
                },
            )
        ),
    },
    {
        "blockNumber": QUANTITY,
        "blockHash": HASH,
        "shardCount": QUANTITY,
        "shardCountProof": list_of(list_of(DATA)),
        **_SHARD_STEPS,
        "home": or_null(record({**_SHARD_STEPS, "accountProof": list_of(DATA)})),
    },
)

_FEE_HISTORY: Final = record(
    {
        "oldestBlock": QUANTITY,
        "baseFeePerGas": list_of(QUANTITY),
        "gasUsedRatio": list_of(NUMBER),
    },
    {
        "baseFeePerBlobGas": list_of(QUANTITY),
        "blobGasUsedRatio": list_of(NUMBER),
        "reward": list_of(list_of(QUANTITY)),
    },
)

CHAIN: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "Block": record(BLOCK_FIELDS),
        "Transaction": _TRANSACTION,
        "Receipt": record(RECEIPT_FIELDS, {"revertReason": DATA}),
        "Log": _LOG,
        "Proof": _PROOF,
        "FeeHistory": _FEE_HISTORY,
    }
)
"""The objects by their names in the document."""
