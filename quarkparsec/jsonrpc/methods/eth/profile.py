"""eth_config and eth_capabilities: which rules the chain follows, and which blocks and states the node has.

All rules apply from the first block on, so there is no next fork, and the fork id is that of the genesis block
(EIP-2124, EIP-7910).
"""

from __future__ import annotations

import zlib
from collections.abc import Mapping
from typing import Any, Final

from quarkparsec.chain.fork import PRECOMPILES, Fork
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.queries.blocks import ReadOldestState
from quarkparsec.types import Epoch, ShardId

_PRECOMPILE_NAMES: Final = (
    "ECREC",
    "SHA256",
    "RIPEMD160",
    "ID",
    "MODEXP",
    "BN254_ADD",
    "BN254_MUL",
    "BN254_PAIRING",
    "BLAKE2F",
    "KZG_POINT_EVALUATION",
    "BLS12_G1ADD",
    "BLS12_G1MSM",
    "BLS12_G2ADD",
    "BLS12_G2MSM",
    "BLS12_PAIRING_CHECK",
    "BLS12_MAP_FP_TO_G1",
    "BLS12_MAP_FP2_TO_G2",
    "P256VERIFY",
)
"""Those of EIP-7910, in the order of their addresses."""

_BLOB_FEE_FRACTIONS: Final[Mapping[Fork, int]] = {
    "cancun": 3_338_477,
    "prague": 5_007_716,
    "osaka": 5_007_716,
}
"""How slowly the blob base fee would follow the demand, if there were blobs (EIP-4844, EIP-7691)."""


async def config(node: Node) -> dict[str, Any]:
    """The rules of the chain: its fork, and the precompiled contracts (EIP-7910)."""
    (genesis,) = await node.root_blocks([Epoch(0)])
    fork = (node.head().rules or node.first_rules).fork
    precompiles = map(data, sorted(PRECOMPILES[fork]))
    current = {
        "activationTime": 0,
        "blobSchedule": {
            "baseFeeUpdateFraction": _BLOB_FEE_FRACTIONS[fork],
            "max": 0,
            "target": 0,
        },
        "chainId": quantity(node.chain_id),
        "forkId": data(zlib.crc32(genesis.hash).to_bytes(4, "big")),
        "precompiles": dict(zip(_PRECOMPILE_NAMES, precompiles, strict=False)),
        "systemContracts": {},
    }
    return {"current": current, "next": None, "last": None}


async def capabilities(node: Node) -> dict[str, Any]:
    """The latest block, and the oldest ones whose transactions, logs and states the node still has."""
    head = node.head()
    queries = [ReadOldestState(ShardId(shard_id)) for shard_id in range(head.shard_count)]
    oldest = min(max(await node.request_all(queries)), head.number)
    every_block = _kept_since(0, head.number)
    return {
        "head": {"number": quantity(head.number), "hash": data(head.hash)},
        "state": _kept_since(oldest, head.number),
        "tx": every_block,
        "logs": every_block,
        "receipts": every_block,
        "blocks": every_block,
        "stateproofs": _kept_since(head.number, head.number),
    }


def _kept_since(oldest: int, head: int) -> dict[str, Any]:
    view: dict[str, Any] = {"disabled": False, "oldestBlock": quantity(oldest)}
    if oldest:
        view["deleteStrategy"] = {"type": "window", "retentionBlocks": quantity(head - oldest + 1)}
    return view


METHODS: Final = (
    Method("eth_config", config, (), Cost.LOOKUP),
    Method("eth_capabilities", capabilities, (), Cost.BLOCK),
)
