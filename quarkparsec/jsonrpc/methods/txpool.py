"""txpool_*: the transactions that wait in the pools of all shards."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from functools import wraps
from typing import Any, Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient
from quarkparsec.jsonrpc.limits import TXPOOL_BYTES_MAX
from quarkparsec.jsonrpc.method import Cost, Method, Run
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.shard.queries.pool import PooledTransaction, ReadPoolSize, ReadWaiting
from quarkparsec.types import Recipient, ShardId


async def get_status(node: Node) -> dict[str, str]:
    """The number of executable transactions, and of those that wait for an earlier nonce or for money."""
    sizes = await _of_all_shards(node, lambda ids: node.request_all(list(map(ReadPoolSize, ids))))
    return {
        "pending": quantity(sum(size.pending for size in sizes)),
        "queued": quantity(sum(size.queued for size in sizes)),
    }


async def get_content(node: Node) -> dict[str, Any]:
    """All waiting transactions, by sender and nonce."""
    return await _by_sender(node, pending_transaction_view)


async def get_content_from(node: Node, sender: Recipient) -> dict[str, Any]:
    """The waiting transactions of one sender, by nonce."""
    waiting = await read_waiting(node, sender)
    return {
        part: {
            str(pooled.transaction.nonce): pending_transaction_view(pooled.transaction)
            for pooled in waiting
            if pooled.is_queued == is_queued
        }
        for part, is_queued in _PARTS
    }


async def inspect(node: Node) -> dict[str, Any]:
    """A line about each waiting transaction, by sender and nonce."""
    return await _by_sender(node, _summary)


async def _by_sender(node: Node, view: Callable[[Transaction], Any]) -> dict[str, Any]:
    waiting = await read_waiting(node, None)

    def views() -> dict[str, Any]:
        parts: dict[str, Any] = {part: defaultdict(dict) for part, _ in _PARTS}
        for transaction, is_queued in waiting:
            senders = parts["queued" if is_queued else "pending"]
            senders[data(transaction.sender)][str(transaction.nonce)] = view(transaction)
        return parts

    return await node.render_view(len(waiting), views)


async def read_waiting(node: Node, sender: Recipient | None) -> Sequence[PooledTransaction]:
    """Read the txpools of all shards, or only the transactions of `sender`. Shards are asked in turn, because the
    size limit is for all together.
    """

    async def read(shards: Sequence[ShardId]) -> list[PooledTransaction]:
        waiting: list[PooledTransaction] = []
        left_bytes = TXPOOL_BYTES_MAX
        for shard in shards:
            pooled_here = await node.request(ReadWaiting(shard, sender, left_bytes))
            left_bytes -= sum(len(pooled.transaction.raw) for pooled in pooled_here)
            waiting += pooled_here
        return waiting

    return await _of_all_shards(node, read)


async def _of_all_shards[Result](
    node: Node, read: Callable[[Sequence[ShardId]], Awaitable[Result]]
) -> Result:
    """Read all pools. If the shards are split meanwhile, start over: the new halves have taken transactions along."""
    while True:
        count = node.head().shard_count
        result = await read(list(map(ShardId, range(count))))
        if node.head().shard_count == count:
            return result


def _summary(transaction: Transaction) -> str:
    to = "contract creation" if transaction.to is None else data(transaction.to)
    price = transaction.max_fee_per_gas
    return f"{to}: {transaction.value} wei + {transaction.gas_limit} gas × {price} wei"


_PARTS: Final = (("pending", False), ("queued", True))


def _method(name: str, run: Run, arguments: tuple[Argument, ...], cost: Cost) -> Method:
    """Create a txpool method, which a follower relays to its source."""

    @wraps(run)
    async def here_or_upstream(node: Node, *senders: Recipient) -> Any:
        if node.upstream is None:
            return await run(node, *senders)
        return await node.upstream.relay(name, *map(data, senders))

    return Method(name, here_or_upstream, arguments, cost)


METHODS: Final = (
    _method("txpool_status", get_status, (), Cost.BLOCK),
    _method("txpool_content", get_content, (), Cost.SEARCH),
    _method(
        "txpool_contentFrom", get_content_from, (Argument("sender", parse_recipient),), Cost.BLOCK
    ),
    _method("txpool_inspect", inspect, (), Cost.SEARCH),
)
