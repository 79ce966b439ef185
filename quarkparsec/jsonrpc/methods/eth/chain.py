"""eth_*: the chain as a whole. The node has no accounts."""

from typing import Final

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node


async def chain_id(node: Node) -> str:
    """The chain id to sign transactions for."""
    return quantity(node.chain_id)


async def block_number(node: Node) -> str:
    """The number of the latest block."""
    return quantity(node.head().header.number)


async def syncing(node: Node) -> bool | dict[str, str]:
    """How far a follower is that is behind, or can't get new blocks; otherwise false."""
    status, head = node.network.status, node.last_seen_head().number
    is_stuck = status.follows and (status.trouble or node.cluster_view().trouble)
    if not status.is_syncing and not is_stuck:
        return False
    return {
        "startingBlock": quantity(status.starting),
        "currentBlock": quantity(head),
        "highestBlock": quantity(max(head, status.highest)),
    }


async def accounts(_node: Node) -> list[str]:
    """Always empty, because the node has no keys."""
    return []


async def coinbase(node: Node) -> str:
    """The account that receives the priority fees of the next block."""
    return data(((await node.next_plan()).rules or node.head().header).coinbase)


METHODS: Final = (
    Method("eth_chainId", chain_id, (), Cost.MEMORY),
    Method("eth_blockNumber", block_number, (), Cost.MEMORY),
    Method("eth_syncing", syncing, (), Cost.MEMORY),
    Method("eth_accounts", accounts, (), Cost.MEMORY),
    Method("eth_coinbase", coinbase, (), Cost.MEMORY),
)
