"""What each method of the public port returns."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.jsonrpc.answers.network import (
    BlockCertificate,
    LandmarkSignatures,
    LaterAttestations,
    MemberChange,
    SignedBlocks,
    StateRows,
)
from quarkparsec.jsonrpc.answers.qp import (
    AddressPlace,
    IndexStatus,
    KeyPlace,
    Load,
    TransactionProgress,
)
from quarkparsec.jsonrpc.schemas.chain import (
    BLOCK,
    BLOCK_FIELDS,
    FEE_HISTORY,
    HEADER,
    LOG,
    PROOF,
    RECEIPT,
    RECEIPT_FIELDS,
    TRANSACTION,
    UNSIGNED_TRANSACTION,
)
from quarkparsec.jsonrpc.schemas.cluster import ACKNOWLEDGEMENT, EXECUTION, SHARD_BLOCK, TICKET
from quarkparsec.jsonrpc.schemas.notation import (
    ANYTHING,
    BOOLEAN,
    DATA,
    HASH,
    INTEGER,
    NULL,
    QUANTITY,
    RECIPIENT,
    TEXT,
    Schema,
    any_of,
    component,
    list_of,
    map_of,
    or_null,
    record,
    word,
)
from quarkparsec.jsonrpc.schemas.queries import (
    ACCESSES,
    BY_NONCE,
    CAPABILITIES,
    CONFIG,
    POOL_SIZES,
    RULES,
    SIMULATED_BLOCK,
    pool_of,
)

TRACE: Final = ANYTHING
"""A trace, whose form depends on the tracer."""

BLOCK_TRACES: Final = list_of(record({"txHash": HASH, "result": TRACE}))

STORAGE_RANGE: Final = record(
    {"storage": map_of(record({"key": HASH, "value": HASH})), "nextKey": or_null(HASH)}
)

FLAT_CALLS: Final = list_of(
    {"type": "object", "required": ["type", "action", "subtraces", "traceAddress"]}
)

_REPLAYED: Final = {
    "output": DATA,
    "trace": FLAT_CALLS,
    "stateDiff": or_null(
        map_of({"type": "object", "required": ["balance", "nonce", "code", "storage"]})
    ),
    "vmTrace": or_null(record({"code": DATA, "ops": list_of({"type": "object"})})),
}

REPLAY: Final = record(_REPLAYED)
BLOCK_REPLAYS: Final = list_of(record({**_REPLAYED, "transactionHash": HASH}))

_PARTIES: Final = {"from": RECIPIENT, "to": RECIPIENT}

CALLS: Final = list_of(
    record(
        {
            "type": TEXT,
            "depth": INTEGER,
            **_PARTIES,
            "value": or_null(QUANTITY),
            "input": DATA,
            "output": DATA,
        }
    )
)

OPERATIONS: Final = list_of(record({"type": INTEGER, **_PARTIES, "value": QUANTITY}))

_BLOCK: Final = {**BLOCK_FIELDS, "transactionCount": INTEGER}
_BARE_BLOCK: Final = {name: schema for name, schema in _BLOCK.items() if name != "transactions"}
_RECEIPT: Final = {**RECEIPT_FIELDS, "logsBloom": NULL, "timestamp": QUANTITY}

BLOCK_DETAILS: Final = record(
    {
        "block": record({**_BARE_BLOCK, "logsBloom": NULL}),
        "issuance": record(dict.fromkeys(("blockReward", "uncleReward", "issuance"), QUANTITY)),
        "totalFees": QUANTITY,
    }
)

BLOCK_PAGE: Final = record(
    {"fullblock": record(_BLOCK), "receipts": list_of(record({**_RECEIPT, "logs": NULL}))}
)

ACCOUNT_PAGE: Final = record(
    {
        "txs": list_of(TRANSACTION),
        "receipts": list_of(record(_RECEIPT)),
        "firstPage": BOOLEAN,
        "lastPage": BOOLEAN,
        "internalCalls": BOOLEAN,
    }
)

CREATOR: Final = record({"hash": HASH, "creator": RECIPIENT})


RESULTS: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "eth_chainId": QUANTITY,
        "eth_blockNumber": QUANTITY,
        "eth_syncing": any_of(
            BOOLEAN,
            record(dict.fromkeys(("startingBlock", "currentBlock", "highestBlock"), QUANTITY)),
        ),
        "eth_accounts": list_of(RECIPIENT),
        "eth_coinbase": RECIPIENT,
        "eth_getBalance": QUANTITY,
        "eth_getTransactionCount": QUANTITY,
        "eth_getCode": DATA,
        "eth_getStorageAt": HASH,
        "eth_getProof": PROOF,
        "eth_getBlockByHash": or_null(BLOCK),
        "eth_getBlockByNumber": or_null(BLOCK),
        "eth_getBlockReceipts": or_null(list_of(RECEIPT)),
        "eth_getBlockTransactionCountByHash": or_null(QUANTITY),
        "eth_getBlockTransactionCountByNumber": or_null(QUANTITY),
        "eth_getUncleCountByBlockHash": or_null(QUANTITY),
        "eth_getUncleCountByBlockNumber": or_null(QUANTITY),
        "eth_getUncleByBlockHashAndIndex": NULL,
        "eth_getUncleByBlockNumberAndIndex": NULL,
        "eth_sendRawTransaction": HASH,
        "eth_sendRawTransactionSync": RECEIPT,
        "eth_getTransactionByHash": or_null(TRANSACTION),
        "eth_getTransactionReceipt": or_null(RECEIPT),
        "eth_getTransactionByBlockHashAndIndex": or_null(TRANSACTION),
        "eth_getTransactionByBlockNumberAndIndex": or_null(TRANSACTION),
        "eth_getRawTransactionByHash": or_null(DATA),
        "eth_getRawTransactionByBlockHashAndIndex": or_null(DATA),
        "eth_getRawTransactionByBlockNumberAndIndex": or_null(DATA),
        "eth_call": DATA,
        "eth_estimateGas": QUANTITY,
        "eth_createAccessList": ACCESSES,
        "eth_fillTransaction": record({"raw": DATA, "tx": UNSIGNED_TRANSACTION}),
        "eth_simulateV1": list_of(SIMULATED_BLOCK),
        "eth_config": CONFIG,
        "eth_capabilities": CAPABILITIES,
        "eth_getStorageValues": map_of(list_of(HASH)),
        "eth_getLogs": list_of(LOG),
        "eth_newFilter": QUANTITY,
        "eth_newBlockFilter": QUANTITY,
        "eth_newPendingTransactionFilter": QUANTITY,
        "eth_getFilterChanges": any_of(list_of(LOG), list_of(HASH), list_of(TRANSACTION)),
        "eth_getFilterLogs": list_of(LOG),
        "eth_uninstallFilter": BOOLEAN,
        "eth_subscribe": QUANTITY,
        "eth_unsubscribe": BOOLEAN,
        "eth_gasPrice": QUANTITY,
        "eth_maxPriorityFeePerGas": QUANTITY,
        "eth_baseFee": QUANTITY,
        "eth_blobBaseFee": QUANTITY,
        "eth_feeHistory": FEE_HISTORY,
        "net_version": TEXT,
        "net_listening": BOOLEAN,
        "net_peerCount": QUANTITY,
        "web3_clientVersion": TEXT,
        "web3_sha3": HASH,
        "rpc_modules": map_of(TEXT),
        "rpc.discover": {"type": "object", "required": ["openrpc", "info", "methods"]},
        "txpool_status": POOL_SIZES,
        "txpool_content": pool_of(map_of(BY_NONCE)),
        "txpool_contentFrom": pool_of(BY_NONCE),
        "txpool_inspect": pool_of(map_of(map_of(TEXT))),
        "debug_getRawHeader": DATA,
        "debug_getRawBlock": DATA,
        "debug_getRawReceipts": list_of(DATA),
        "debug_getRawTransaction": DATA,
        "debug_traceTransaction": TRACE,
        "debug_traceCall": TRACE,
        "debug_traceBlockByNumber": BLOCK_TRACES,
        "debug_traceBlockByHash": BLOCK_TRACES,
        "debug_storageRangeAt": STORAGE_RANGE,
        "trace_transaction": or_null(FLAT_CALLS),
        "trace_block": or_null(FLAT_CALLS),
        "trace_filter": FLAT_CALLS,
        "trace_call": REPLAY,
        "trace_replayTransaction": or_null(REPLAY),
        "trace_replayBlockTransactions": or_null(BLOCK_REPLAYS),
        "ots_getApiLevel": INTEGER,
        "ots_hasCode": BOOLEAN,
        "ots_traceTransaction": or_null(CALLS),
        "ots_getInternalOperations": or_null(OPERATIONS),
        "ots_getTransactionError": or_null(DATA),
        "ots_getBlockDetails": or_null(BLOCK_DETAILS),
        "ots_getBlockDetailsByHash": or_null(BLOCK_DETAILS),
        "ots_getBlockTransactions": or_null(BLOCK_PAGE),
        "ots_searchTransactionsBefore": ACCOUNT_PAGE,
        "ots_searchTransactionsAfter": ACCOUNT_PAGE,
        "ots_getTransactionBySenderAndNonce": or_null(HASH),
        "ots_getContractCreator": or_null(CREATOR),
        "erigon_getHeaderByNumber": or_null(record(HEADER)),
        "qp_subscribe": QUANTITY,
        "qp_unsubscribe": BOOLEAN,
        "qp_getCluster": component("Cluster"),
        "qp_getIndexStatus": IndexStatus.schema(),
        "qp_getLoad": Load.schema(),
        "qp_getShardBlock": or_null(SHARD_BLOCK),
        "qp_getRules": or_null(RULES),
        "qp_getBalance": QUANTITY,
        "qp_getTransactionCount": QUANTITY,
        "qp_getAddress": AddressPlace.schema(),
        "qp_getSpreading": word("nothing", "storage", "creations"),
        "qp_getTicket": or_null(TICKET),
        "qp_chooseKey": KeyPlace.schema(),
        "qp_sendRawTransaction": ACKNOWLEDGEMENT,
        "qp_getTransactionStatus": or_null(TransactionProgress.schema()),
        "qp_getLogsByFingerprint": or_null(EXECUTION),
        "qp_getSignedBlocks": SignedBlocks.schema(),
        "qp_getSignedRoot": or_null(TEXT),
        "qp_getProducers": list_of(TEXT),
        "qp_getTenure": list_of(TEXT),
        "qp_showSuccession": BOOLEAN,
        "qp_getCertificate": or_null(BlockCertificate.schema()),
        "qp_getMemberChanges": list_of(MemberChange.schema()),
        "qp_getRootBlock": or_null(TEXT),
        "qp_exchangeAttestations": LaterAttestations.schema(),
        "qp_exchangeLandmarkSignatures": LandmarkSignatures.schema(),
        "qp_getCertifiedLandmarks": or_null(TEXT),
        "qp_getLandmarks": TEXT,
        "qp_getState": StateRows.schema(),
        "qp_getArrivals": record({"transactions": list_of(TEXT), "place": map_of(INTEGER)}),
    }
)
"""The schema of each method's result, by the method's name."""
