"""What explorers get: traces, and Otterscan's forms of blocks and receipts."""

from __future__ import annotations

from typing import Final

from quarkparsec.jsonrpc.schemas.chain import BLOCK_MEMBERS, CHAIN, TRANSACTION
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
    list_of,
    map_of,
    or_null,
    record,
)

TRACE: Final = ANYTHING
"""Its form depends on the tracer."""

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

_BLOCK: Final = {**BLOCK_MEMBERS, "transactionCount": INTEGER}
_BARE_BLOCK: Final = {name: each for name, each in _BLOCK.items() if name != "transactions"}
_RECEIPT: Final = {**CHAIN["Receipt"]["properties"], "logsBloom": NULL, "timestamp": QUANTITY}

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
    }
)

CREATOR: Final = record({"hash": HASH, "creator": RECIPIENT})
