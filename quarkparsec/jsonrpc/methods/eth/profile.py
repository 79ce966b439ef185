"""eth_config and eth_capabilities: which rules the chain follows, and which blocks and states the node has.

Forks begin at blocks, not at times. So the fork id sums up the genesis block and the numbers of these blocks, as for
Ethereum's early forks (EIP-2124), and a scheduled fork has no real time yet (EIP-7910). Other
changes of rules aren't forks.
"""

import zlib
from collections.abc import Sequence
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fork import FEATURES, PRECOMPILES
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.shard.queries.blocks import ReadOldestState
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Epoch, Hash32, ShardId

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
"""The names that EIP-7910 gives the precompiled contracts, in the order of their addresses."""

TIME_UNKNOWN: Final = 2**53 - 1
"""The `activationTime` of a scheduled fork. Clients need a number, and must not take the fork for active. This is the
greatest one that JavaScript reads exactly."""


async def config(node: Node) -> dict[str, Any]:
    """The present fork and the scheduled ones, with their precompiled and system contracts (EIP-7910)."""
    head = node.head()
    (genesis,) = await node.root_blocks([Epoch(0)])
    rules, starts = rules_in_force(head.rules, node.first_rules), await _fork_blocks(node, head)
    numbers = [block.number for block in starts]
    time = starts[-1].header.timestamp if starts else 0
    current = _fork_view(node, rules, genesis.hash, numbers, time)
    scheduled = []
    for change in head.upcoming:
        before, rules = rules.fork, rules.changed(change)
        if rules.fork != before:
            numbers.append(change.block)
            scheduled.append(_fork_view(node, rules, genesis.hash, numbers, TIME_UNKNOWN))
    if not scheduled:
        return {"current": current, "next": None, "last": None}
    return {"current": current, "next": scheduled[0], "last": scheduled[-1]}


async def _fork_blocks(node: Node, block: RootBlock) -> list[RootBlock]:
    """Return the first block of each fork after the genesis file's, up to `block`, in ascending order."""
    found: list[RootBlock] = []
    while block.rules is not None and block.rules.fork != node.first_rules.fork:
        since, fork = block.rules.since, block.rules.fork
        # No block announces a revision or an appointment, so pruning doesn't keep the one before.
        block, (first,) = (
            await node.last_kept_block(Epoch(since - 1)),
            await node.root_blocks([since]),
        )
        if rules_in_force(block.rules, node.first_rules).fork != fork:
            found.insert(0, first)
    return found


def _fork_view(
    node: Node, rules: ChainRules, genesis_hash: Hash32, numbers: Sequence[int], time: int
) -> dict[str, Any]:
    """Describe the fork of `rules` as in EIP-7910. `numbers` are the first blocks of all forks up to it."""
    history = genesis_hash + b"".join(number.to_bytes(8, "big") for number in numbers)
    precompiles = map(data, sorted(PRECOMPILES[rules.fork]))
    contracts = {"HISTORY_STORAGE_ADDRESS": data(HISTORY_ADDRESS)} if rules.history_since else {}
    return {
        "activationTime": time,
        "blobSchedule": {
            "baseFeeUpdateFraction": FEATURES[rules.fork].blobs.fee_update_fraction,
            "max": 0,
            "target": 0,
        },
        "chainId": quantity(node.chain_id),
        "forkId": data(zlib.crc32(history).to_bytes(4, "big")),
        "precompiles": dict(zip(_PRECOMPILE_NAMES, precompiles, strict=False)),
        "systemContracts": contracts,
    }


async def capabilities(node: Node) -> dict[str, Any]:
    """The latest block, and the oldest ones whose transactions, logs and states the node still has."""
    head = node.head()
    queries = [ReadOldestState(ShardId(shard_id)) for shard_id in range(head.shard_count)]
    oldest = min(max(await node.request_all(queries)), head.number)
    every_block = _kept_since(node.first_kept, head.number)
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
