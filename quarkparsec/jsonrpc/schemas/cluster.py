"""The objects that Ethereum doesn't have: shard blocks, acknowledgements, executions and tickets."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.jsonrpc.answers.cluster import ClusterState
from quarkparsec.jsonrpc.answers.qp import FINGERPRINT, STAGE, SerialPlace
from quarkparsec.jsonrpc.schemas.chain import HEADER, LOG
from quarkparsec.jsonrpc.schemas.notation import (
    BOOLEAN,
    HASH,
    QUANTITY,
    RECIPIENT,
    Schema,
    any_of,
    list_of,
    or_null,
    record,
    word,
)

OBJECTS: Final[Mapping[str, Schema]] = MappingProxyType(
    {"Cluster": ClusterState.schema(), "Fingerprint": SerialPlace.schema()}
)
"""The objects by their names in the document."""

SHARD_BLOCK: Final = record(
    {
        **HEADER,
        "shardId": QUANTITY,
        "transactions": list_of(record({"hash": HASH, "toShardKey": QUANTITY})),
    }
)

ACKNOWLEDGEMENT: Final = record(
    {
        "transactionHash": HASH,
        "stage": STAGE,
        "shardId": QUANTITY,
        "epoch": QUANTITY,
        "epochStart": QUANTITY,
    }
)

EXECUTION: Final = record(
    {
        "transactionHash": HASH,
        "shardId": QUANTITY,
        "fingerprint": FINGERPRINT,
        "summary": record(
            {
                "success": BOOLEAN,
                "gasUsed": QUANTITY,
                "effectiveGasPrice": QUANTITY,
                "contractAddress": or_null(RECIPIENT),
            }
        ),
        "logs": list_of(LOG),
    }
)

_LEGS_BEFORE_MIGRATION: Final = (
    {"kind": word("call"), "money": or_null(QUANTITY)},
    {"kind": word("payment"), "sender": RECIPIENT, "money": QUANTITY, "moneyBack": QUANTITY},
    {"kind": word("claim"), "contract": RECIPIENT, "shardKey": QUANTITY, "amount": QUANTITY},
)

TICKET: Final = record(
    {
        "status": word("pending", "committed"),
        "fingerprint": or_null(FINGERPRINT),
        "shardId": or_null(QUANTITY),
        "ticket": or_null(QUANTITY),
        "legs": list_of(
            any_of(
                record(
                    {"shardId": QUANTITY, "kind": word("call"), "borrowed": list_of(RECIPIENT)}
                ),
                record(
                    {"shardId": QUANTITY, "kind": word("writeSet"), "changed": list_of(RECIPIENT)}
                ),
                *(record({"shardId": QUANTITY, **leg}) for leg in _LEGS_BEFORE_MIGRATION),
            )
        ),
    }
)
