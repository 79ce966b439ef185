"""The text of a small genesis file, to change and break."""

import json
from typing import Any

USER = "0x" + "11" * 20
CONTRACT = "0x" + "22" * 20
PLACED = "0x" + "33" * 20
WELL_KNOWN = "0x" + "44" * 20
STATELESS = "0x" + "66" * 20


def fields(**changes: Any) -> dict[str, Any]:
    """The fields of a genesis file, with `changes`."""
    whole: dict[str, Any] = {
        "chain_id": 20803,
        "fork": "prague",
        "shard_count": 4,
        "timestamp": "0x6955b900",
        "gas_limit": "0x1c9c380",
        "transaction_gas_limit": "0x1000000",
        "base_fee": "0x3b9aca00",
        "coinbase": "0x" + "c0" * 20,
        "min_epoch_ms": 50,
        "heartbeat_ms": 0,
        "history_ms": 6_400,
        "archive": False,
        "contract_calls": "any_key",
        "contract_key": "home",
        "shuffle": "none",
        "extra_data": "0x",
        "alloc": {
            USER: {"balance": "0x64"},
            CONTRACT: {"nonce": "0x1", "code": "0x00", "storage": {"0x1": "0x2"}},
            PLACED: {"balance": "0x1", "shard_key": "0x6"},
        },
        "well_known": {
            WELL_KNOWN: {"name": "keeps state", "code": "0x5b"},
            STATELESS: {"name": "runs everywhere", "code": "0x5c", "has_storage": False},
        },
    }
    return whole | changes


def text(**changes: Any) -> bytes:
    """A genesis file, with `changes`."""
    return json.dumps(fields(**changes)).encode()


OPERATOR = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266"
"""The first account of the test mnemonic."""
ANSWERS = "0x" + "c0de1".zfill(40)
"""A contract that returns its slot 0."""

BESU = {
    "config": {
        "chainId": 3_151_908,
        "londonBlock": 0,
        "zeroBaseFee": True,
        "contractSizeLimit": 98_304,
        "qbft": {"blockperiodseconds": 2},
    },
    "gasLimit": "0x1fffffffffffff",
    "difficulty": "0x1",
    "extraData": "0x" + "f8" * 100,
    "alloc": {
        OPERATOR[2:]: {
            "comment": "ours",
            "privateKey": "ac09",
            "balance": "1000000000000000000000",
        },
        USER[2:]: {"balance": "0xDE0B6B3A7640000", "nonce": 2},
        ANSWERS[2:]: {
            "balance": "0x0",
            "code": "0x5f545f5260205ff3",
            "storage": {"00" * 32: "2a".zfill(64)},
        },
    },
}
"""The genesis file of a Besu network with free gas."""
