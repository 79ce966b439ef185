"""The objects that Ethereum doesn't have: the cluster, its shards, and how far a transaction has come in them."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from quarkparsec.jsonrpc.schemas.chain import HEADER, LOG
from quarkparsec.jsonrpc.schemas.notation import (
    ADDRESS,
    BOOLEAN,
    DATA,
    HASH,
    QUANTITY,
    RECIPIENT,
    TEXT,
    Schema,
    any_of,
    component,
    list_of,
    or_null,
    record,
    word,
)
from quarkparsec.jsonrpc.schemas.queries import RULES
from quarkparsec.types import Stage

CLUSTER: Final = component("Cluster")
FINGERPRINT: Final = component("Fingerprint")

_STAGE: Final = word(*[stage.name.lower() for stage in Stage])

_BUSY_SLOT: Final = record(
    {
        "address": RECIPIENT,
        "key": or_null(HASH),
        "holder": or_null(RECIPIENT),
        "percent": QUANTITY,
        "name": TEXT,
    }
)

_BUSY_CONTRACT: Final = record(
    {
        "address": or_null(RECIPIENT),
        "calls": QUANTITY,
        "microseconds": QUANTITY,
        "percent": QUANTITY,
        "shards": list_of(QUANTITY),
        "slot": or_null(_BUSY_SLOT),
    }
)

LOAD: Final = record(
    {
        "limit": TEXT,
        "advice": TEXT,
        "calls": QUANTITY,
        "payments": QUANTITY,
        "busySeconds": QUANTITY,
        "contracts": list_of(_BUSY_CONTRACT),
    }
)

_REPLICA: Final = record(
    {
        "name": TEXT,
        "connected": BOOLEAN,
        "state": or_null(TEXT),
        "lag": QUANTITY,
        "since": or_null(QUANTITY),
        "reason": or_null(TEXT),
    }
)

_SHARD: Final = record(
    {
        "shardId": QUANTITY,
        "slave": TEXT,
        "epoch": QUANTITY,
        "available": BOOLEAN,
        "trouble": or_null(TEXT),
        "sweptPercent": QUANTITY,
        "term": QUANTITY,
        "replicas": list_of(_REPLICA),
        "starving": or_null(record({"transactionHash": HASH, "seconds": QUANTITY})),
    }
)

_PROCESS: Final = record(
    {
        "kind": TEXT,
        "name": TEXT,
        "leads": BOOLEAN,
        "lag": QUANTITY,
        "awaySince": or_null(QUANTITY),
        "release": or_null(TEXT),
        "unreachable": list_of(TEXT),
        "lossy": list_of(TEXT),
        "lowDiskBytes": or_null(QUANTITY),
        "certificateExpires": or_null(QUANTITY),
        "expiringIssuer": or_null(record({"expires": QUANTITY, "subject": TEXT})),
        "lacksProducerKey": BOOLEAN,
        "fault": or_null(TEXT),
        "hostAnswers": BOOLEAN,
        "logFault": or_null(TEXT),
    }
)

_MEMBER: Final = record(
    {
        "address": RECIPIENT,
        "label": TEXT,
        "signed": QUANTITY,
        "missing": or_null(BOOLEAN),
        **dict.fromkeys(("otherHistory", "evidence"), BOOLEAN),
    }
)

_CERTIFICATION: Final = record(
    {
        "finalized": QUANTITY,
        "threshold": QUANTITY,
        "members": list_of(_MEMBER),
        "trouble": or_null(TEXT),
    }
)

CERTIFICATE: Final = record(
    {
        "number": QUANTITY,
        "hash": HASH,
        "membersSince": QUANTITY,
        "message": TEXT,
        "signers": list_of(RECIPIENT),
        "signatures": list_of(DATA),
    }
)

_NETWORK: Final = record(
    {
        "genesisHash": HASH,
        "genesisShardCount": QUANTITY,
        "role": word("producer", "follower"),
        "producer": or_null(RECIPIENT),
        "candidate": or_null(RECIPIENT),
        "sources": list_of(
            record({"url": TEXT, "current": BOOLEAN, "block": QUANTITY, "trouble": or_null(TEXT)})
        ),
        "followers": QUANTITY,
        "lag": QUANTITY,
        "syncing": BOOLEAN,
        "paused": BOOLEAN,
        "lacksAnchor": BOOLEAN,
        "trouble": or_null(TEXT),
        "evidence": BOOLEAN,
        "tenure": or_null(
            record({"number": TEXT, "producer": or_null(RECIPIENT), "since": QUANTITY})
        ),
        "lostFrom": or_null(QUANTITY),
        "unfinalizedBytes": QUANTITY,
        "certification": or_null(_CERTIFICATION),
    }
)

SIGNED_BLOCKS: Final = record(
    {
        "genesisHash": HASH,
        "head": QUANTITY,
        "hops": or_null(QUANTITY),
        "isOther": BOOLEAN,
        "size": QUANTITY,
        "batch": TEXT,
        "tenure": or_null(HASH),
        "syncing": BOOLEAN,
    }
)

_AUTOPILOT: Final = record(
    {
        "on": BOOLEAN,
        "maxShards": QUANTITY,
        "replaceAfterSeconds": QUANTITY,
        "copyMegabytesPerSecond": QUANTITY,
        "leaving": list_of(TEXT),
        "waiting": or_null(TEXT),
        "loads": list_of(QUANTITY),
        "steps": list_of(
            record({"time": QUANTITY, "action": TEXT, "reason": TEXT, "error": or_null(TEXT)})
        ),
    }
)

_PROGRESS: Final = record(
    {
        "contract": ADDRESS,
        "stage": TEXT,
        "percent": QUANTITY,
        "slots": QUANTITY,
        "text": TEXT,
        "reason": or_null(TEXT),
        "waitsFor": or_null(TEXT),
    }
)

_BACKUP: Final = record(
    {
        "timeline": or_null(QUANTITY),
        "block": or_null(QUANTITY),
        "lagSeconds": QUANTITY,
        "fullBlock": or_null(QUANTITY),
        "gapEnd": or_null(QUANTITY),
        "trouble": or_null(TEXT),
    }
)

_CLUSTER: Final = record(
    {
        "chainId": QUANTITY,
        "shardCount": QUANTITY,
        "epoch": QUANTITY,
        "supply": QUANTITY,
        "feesPending": QUANTITY,
        "sweptPercent": QUANTITY,
        "trouble": or_null(TEXT),
        "lastBackup": or_null(QUANTITY),
        "backup": or_null(_BACKUP),
        "clockWarning": or_null(TEXT),
        "master": TEXT,
        "replicaCount": QUANTITY,
        "hostCount": QUANTITY,
        "hosts": list_of(record({"slaves": list_of(TEXT), "zone": or_null(TEXT)})),
        "survives": or_null(
            record({"hosts": QUANTITY, "zones": or_null(QUANTITY), "limit": TEXT})
        ),
        "autopilot": or_null(_AUTOPILOT),
        "spreading": record(
            {
                "current": or_null(_PROGRESS),
                "candidates": list_of(ADDRESS),
                "exempt": list_of(ADDRESS),
            }
        ),
        "shards": list_of(_SHARD),
        "slaves": list_of(record({"name": TEXT, "connected": BOOLEAN})),
        "processes": list_of(_PROCESS),
        "rules": RULES,
        "network": _NETWORK,
    }
)

OBJECTS: Final[Mapping[str, Schema]] = MappingProxyType(
    {
        "Cluster": _CLUSTER,
        "Fingerprint": record({"epoch": QUANTITY, "lane": QUANTITY, "n": QUANTITY}),
    }
)
"""The objects by their names in the document."""

SHARD_BLOCK: Final = record(
    {
        **HEADER,
        "shardId": QUANTITY,
        "transactions": list_of(record({"hash": HASH, "toShardKey": QUANTITY})),
    }
)

SHARD_KEY: Final = record({"shardKey": QUANTITY, "shardId": QUANTITY})

PLACE: Final = record({"address": ADDRESS, "shardKey": QUANTITY, "shardId": QUANTITY})

ACKNOWLEDGEMENT: Final = record(
    {
        "transactionHash": HASH,
        "stage": _STAGE,
        "shardId": QUANTITY,
        "epoch": QUANTITY,
        "epochStart": QUANTITY,
    }
)

STATUS: Final = record(
    {
        "stage": _STAGE,
        "shardId": QUANTITY,
        "epoch": QUANTITY,
        "pool": or_null(word("pending", "queued")),
        "reason": or_null(TEXT),
        "fingerprint": or_null(FINGERPRINT),
        "blockHash": or_null(HASH),
        "transactionIndex": or_null(QUANTITY),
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
