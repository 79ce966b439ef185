"""What failed transactions have reverted with, for the `revertReason` of their receipts."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.fees import floor_gas
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.jsonrpc.method import Client, Cost
from quarkparsec.jsonrpc.node import Node
from quarkparsec.types import Hash32, ShardId


async def revert_reasons(
    node: Node,
    client: Client,
    block: RootBlock,
    mined: Iterable[tuple[ShardId, BodyEntry, Receipt]],
) -> Mapping[Hash32, bytes]:
    """Find the revert data of the reverted transactions among `mined`, by hash. Successful ones cost `client`
    nothing.
    """
    fork, wanted = rules_in_force(block.rules, node.first_rules).fork, {}
    for shard_id, entry, receipt in mined:
        if not receipt.status:
            transaction = decode_transaction(entry.raw, entry.sender)
            # Any other failure takes all gas. A revert leaves some, unless EIP-7623 charges that.
            limit = transaction.gas_limit
            if receipt.gas_used != limit or limit <= floor_gas(transaction, fork):
                wanted[transaction.hash] = shard_id
    if not wanted:
        return {}
    pay = partial(client.spend, Cost.TRACE)
    return await node.revert_data(block, wanted, client.network_address, pay)


async def block_revert_reasons(
    node: Node,
    client: Client,
    block: RootBlock,
    entries: Sequence[BodyEntry],
    receipts: Sequence[Receipt],
) -> Mapping[Hash32, bytes]:
    """Find the revert data of all reverted transactions of `block`, by hash."""
    shards = (run.shard_id for run in block.order.runs for _ in run.positions)
    return await revert_reasons(node, client, block, zip(shards, entries, receipts, strict=True))
