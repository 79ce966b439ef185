"""The objects around calls and pools: what a call accessed, simulated blocks, waiting transactions, and the rules."""

from typing import Final

from quarkparsec.chain.fork import FORKS
from quarkparsec.jsonrpc.schemas.chain import ACCESS_LIST, BLOCK_FIELDS, LOG, TRANSACTION
from quarkparsec.jsonrpc.schemas.notation import (
    BOOLEAN,
    DATA,
    HASH,
    INTEGER,
    QUANTITY,
    RECIPIENT,
    TEXT,
    Schema,
    list_of,
    map_of,
    or_null,
    record,
    word,
)

ACCESSES: Final = record({"accessList": ACCESS_LIST, "gasUsed": QUANTITY}, {"error": TEXT})

_CALL: Final = record(
    {
        "returnData": DATA,
        "logs": list_of(LOG),
        "gasUsed": QUANTITY,
        "maxUsedGas": QUANTITY,
        "status": QUANTITY,
    },
    {"error": record({"code": INTEGER, "message": TEXT}, {"data": DATA})},
)

SIMULATED_BLOCK: Final = record({**BLOCK_FIELDS, "calls": list_of(_CALL)})

_FORK: Final = record(
    {
        "activationTime": INTEGER,
        "blobSchedule": record(
            {"baseFeeUpdateFraction": INTEGER, "max": INTEGER, "target": INTEGER}
        ),
        "chainId": QUANTITY,
        "forkId": DATA,
        "precompiles": map_of(RECIPIENT),
        "systemContracts": map_of(RECIPIENT),
    }
)

CONFIG: Final = record({"current": _FORK, "next": or_null(_FORK), "last": or_null(_FORK)})

_VALUES: Final = {
    "fork": word(*FORKS),
    "gasLimit": QUANTITY,
    "transactionGasLimit": QUANTITY,
    "coinbase": RECIPIENT,
    "codeSizeLimit": QUANTITY,
    "senders": list_of(RECIPIENT),
    "deployers": list_of(RECIPIENT),
    "spreadContracts": BOOLEAN,
    "baseFeeDoublingSeconds": QUANTITY,
    "minBaseFee": QUANTITY,
    "fixedBaseFee": QUANTITY,
    "deniedSenders": list_of(RECIPIENT),
    "senderRoles": BOOLEAN,
    "deployerRoles": BOOLEAN,
    "roleAdmins": list_of(RECIPIENT),
    "members": list_of(record({"address": RECIPIENT, "label": TEXT}, {"approver": RECIPIENT})),
    "threshold": QUANTITY,
    "reserveRefills": QUANTITY,
    "directMints": BOOLEAN,
    "childrenAtHome": BOOLEAN,
    "liveSpreading": BOOLEAN,
    "collectBaseFee": BOOLEAN,
}

_KEYS: Final = {"producer": RECIPIENT, "owner": RECIPIENT}

_CHANGED: Final = {**_VALUES, **_KEYS, "revision": QUANTITY}

RULES: Final = record(
    {
        "since": QUANTITY,
        "trueBlocks": BOOLEAN,
        "revision": QUANTITY,
        **_VALUES,
        "nextProposal": QUANTITY,
        "upcoming": list_of(record({"atBlock": QUANTITY}, _CHANGED)),
    },
    _KEYS,
)

_KEPT: Final = record(
    {"disabled": BOOLEAN, "oldestBlock": QUANTITY},
    {"deleteStrategy": record({"type": word("window"), "retentionBlocks": QUANTITY})},
)

CAPABILITIES: Final = record(
    {
        "head": record({"number": QUANTITY, "hash": HASH}),
        **dict.fromkeys(("state", "tx", "logs", "receipts", "blocks", "stateproofs"), _KEPT),
    }
)

POOL_SIZES: Final = record({"pending": QUANTITY, "queued": QUANTITY})


def pool_of(item: Schema) -> Schema:
    """Describe an object with an `item` for the pending transactions, and one for the queued ones."""
    return record({"pending": item, "queued": item})


BY_NONCE: Final = map_of(TRANSACTION)
