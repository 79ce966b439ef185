"""A request for any method of a table, made from the names of its arguments."""

from collections.abc import Mapping
from typing import Any

from quarkparsec.jsonrpc.arguments.argument import REQUIRED
from quarkparsec.jsonrpc.method import Method

NOBODY = "0x" + "99" * 20


def values_about(number: int, block_hash: str, account: str = NOBODY) -> dict[str, Any]:
    """A value for each name of an argument. All that name a block name this one."""
    block, call = hex(number), {"from": account, "to": NOBODY}
    return {
        **dict.fromkeys(("block", "newest block", "epoch", "block number"), block),
        **dict.fromkeys(("address", "recipient", "sender"), account),
        **dict.fromkeys(
            ("index", "transaction index", "slot", "shard id", "page", "nonce", "pivot"), "0x0"
        ),
        **dict.fromkeys(("count", "first block"), "0x1"),
        **dict.fromkeys(
            ("filter id", "subscription id", "first key", "data", "signed transaction"), "0x00"
        ),
        "block hash": block_hash,
        "transaction hash": "0x" + "11" * 32,
        "24-byte address": account + "00000000",
        "filter": {"fromBlock": block, "toBlock": block},
        "fingerprint": {"epoch": block, "lane": "0x1", "n": "0x0"},
        "full transactions": True,
        "slots": ["0x0"],
        "slots by address": {account: ["0x" + "00" * 32]},
        "transaction": call,
        "payload": {"blockStateCalls": [{"calls": [call]}]},
        "block count": "0x400",
        "reward percentiles": [50],
        "page size": "0x40",
        "trace types": ["trace", "stateDiff"],
        "choice": "recipient",
        "place": {},
        "subject": "newHeads",
    }


def arguments_of(method: Method, values: Mapping[str, Any]) -> list[Any]:
    """A method's arguments. An optional one without a value is null."""
    return [
        values[each.name] if each.default is REQUIRED else values.get(each.name)
        for each in method.arguments
    ]
