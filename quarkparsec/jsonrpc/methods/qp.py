"""qp_*: the parts of a sharded chain that Ethereum doesn't have: shards, shard keys and 24-byte addresses.

An *address* here is recipient ‖ shard key. If the recipient's entry has that key, the address has the account's
balance. Otherwise it has none (state/visibility.py).
"""

from typing import Any, Final

from quarkparsec.chain.creation import KeyChoice, network_key, random_key
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.answers.qp import AddressPlace, IndexStatus, KeyPlace
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BLOCK,
    BlockReference,
    Height,
    Tag,
    find_block,
    parse_height,
    resolve_state,
)
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_address,
    parse_count,
    parse_hash,
    parse_key_choice,
    parse_recipient,
)
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.jsonrpc.views.cluster import cluster_state, shard_block_view
from quarkparsec.jsonrpc.views.load import load_view
from quarkparsec.jsonrpc.views.rules import rules_view
from quarkparsec.jsonrpc.views.status import pending_view, ticket_view
from quarkparsec.root.load.advice import unknown
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.shard.queries.blocks import MinedTransaction, ReadBlock, ReadIndexProgress
from quarkparsec.state.account import Spread
from quarkparsec.types import Address, Hash32, Recipient, ShardId, home_key, shard_of
from quarkparsec.wire.load import Limit, LoadReport


async def get_cluster(node: Node) -> dict[str, Any]:
    """The shards and slaves, and the progress of each shard."""
    return cluster_state(
        node.cluster_id, node.last_seen_head(), node.cluster_view(), node.first_rules
    ).view()


async def get_index_status(node: Node) -> dict[str, Any]:
    """How far the index of logs and accounts is in the slowest shard, and how many old blocks it has yet to trace."""
    shards = map(ShardId, range(node.head().shard_count))
    found = await node.request_all([ReadIndexProgress(shard_id) for shard_id in shards])
    percent, untraced = (
        min(progress.percent for progress in found),
        sum(progress.untraced for progress in found),
    )
    is_enabled = not node.limits.is_index_disabled
    return IndexStatus(
        enabled=is_enabled,
        complete=is_enabled and percent == 100 and not untraced,
        percent=percent if is_enabled else 0,
        untraced_blocks=untraced,
    ).view()


async def get_load(node: Node) -> dict[str, Any]:
    """The busiest contracts of the last minute, what limits the chain, and whether more slaves would help."""
    if node.is_development:
        reason = "a development chain is one process, and doesn't measure its calls"
    elif node.network.status.follows:
        reason = "it follows another cluster, so ask the producer, which measures the calls"
    else:
        return load_view(await node.load_report()).view()
    return load_view(LoadReport(Limit.UNKNOWN, unknown(reason))).view()


async def get_shard_block(node: Node, shard_id: int, height: Height) -> dict[str, Any] | None:
    """The block that a shard made in an epoch; null if it made none."""
    block = await find_block(node, height)
    if block is None:
        return None
    if shard_id >= block.shard_count:
        raise invalid_params(f"no such shard: there are {block.shard_count}")
    if shard_id not in block.participants:
        return None
    shard_block = await node.request(ReadBlock(ShardId(shard_id), block.number))
    return shard_block_view(ShardId(shard_id), shard_block)


async def get_rules(node: Node, which: BlockReference) -> dict[str, Any] | None:
    """The fork, gas limits and coinbase of a block, and their upcoming changes; null if there is no such block."""
    block = await find_block(node, which)
    return None if block is None else rules_view(block, node.first_rules)


async def get_balance(node: Node, address: Address, block: BlockReference) -> str:
    """The balance at an address in wei."""
    epoch = await resolve_state(node, block)
    account = await node.request(ReadAccount(address.recipient, epoch, key=address.shard_key))
    return quantity(account.balance if account else 0)


async def get_transaction_count(node: Node, address: Address, block: BlockReference) -> str:
    """The nonce at an address; with "pending", the nonce after its transactions in the pool."""
    if block is Tag.PENDING:
        return quantity(await node.pending_nonce(address.recipient, address.shard_key))
    epoch = await resolve_state(node, block)
    account = await node.request(ReadAccount(address.recipient, epoch, key=address.shard_key))
    return quantity(account.nonce if account else 0)


async def get_address(node: Node, recipient: Recipient) -> dict[str, str]:
    """The address where a recipient lives: a contract under its own key, a user at home."""
    address = await node.address(recipient)
    shard_id = shard_of(address.shard_key, node.head().shard_count)
    return AddressPlace(address.shard_key, shard_id, data(address.encode())).view()


async def get_spreading(node: Node, recipient: Recipient) -> str:
    """What an account spreads over the shards: "storage" for a contract, "creations" for a user, or "nothing"."""
    account = await node.request(ReadAccount(recipient, node.head().number))
    return (account.spread if account else Spread.NOTHING).name.lower()


async def choose_key(
    node: Node, client: Client, choice: KeyChoice, recipient: Recipient | None
) -> dict[str, str]:
    """A shard key for a contract that depends on no other: random, from a recipient, or from the caller's network."""
    if recipient is not None and choice != "recipient":
        raise invalid_params(f'invalid argument 1: "{choice}" takes no recipient')
    if choice == "random":
        key = random_key(node.entropy())
    elif choice == "network":
        key = network_key(client.ip_address or client.network_address)
    elif recipient is None:
        raise invalid_params(
            'missing value for required argument 1: "recipient" needs a recipient'
        )
    else:
        key = home_key(recipient)
    return KeyPlace(key, shard_of(key, node.head().shard_count)).view()


async def get_ticket(node: Node, transaction_hash: Hash32) -> dict[str, Any] | None:
    """A transaction's position in the serial order, its ticket and its legs; null if it is unknown."""
    found = await node.find_transaction(transaction_hash)
    if not isinstance(found, MinedTransaction):
        return None if found is None else pending_view()
    (root_block,) = await node.root_blocks([found.block.epoch])
    shard_ids = root_block.participants
    blocks = dict(
        zip(
            shard_ids,
            await node.request_all(
                [ReadBlock(shard_id, found.block.epoch) for shard_id in shard_ids]
            ),
            strict=True,
        )
    )
    position = blocks[found.block.shard_id].serial_order.position(found.transaction_index)
    return ticket_view(found, position, blocks)


_ADDRESS: Final = Argument("24-byte address", parse_address)

METHODS: Final = (
    Method("qp_getCluster", get_cluster, (), Cost.MEMORY),
    Method("qp_getIndexStatus", get_index_status, (), Cost.SEARCH),
    Method("qp_getLoad", get_load, (), Cost.LOOKUP),
    Method(
        "qp_getShardBlock",
        get_shard_block,
        (Argument("shard id", parse_count), Argument("epoch", parse_height, Tag.LATEST)),
        Cost.BLOCK,
    ),
    Method("qp_getRules", get_rules, (BLOCK,), Cost.LOOKUP),
    Method("qp_getBalance", get_balance, (_ADDRESS, BLOCK), Cost.LOOKUP),
    Method("qp_getTransactionCount", get_transaction_count, (_ADDRESS, BLOCK), Cost.LOOKUP),
    Method("qp_getAddress", get_address, (Argument("recipient", parse_recipient),), Cost.LOOKUP),
    Method(
        "qp_getSpreading", get_spreading, (Argument("recipient", parse_recipient),), Cost.LOOKUP
    ),
    Method("qp_getTicket", get_ticket, (Argument("transaction hash", parse_hash),), Cost.BLOCK),
    Method(
        "qp_chooseKey",
        choose_key,
        (Argument("choice", parse_key_choice), Argument("recipient", parse_recipient, None)),
        Cost.MEMORY,
        sees_client=True,
    ),
)
