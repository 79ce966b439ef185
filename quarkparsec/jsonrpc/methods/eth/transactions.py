"""eth_*: send a transaction, and look up transactions and their receipts."""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BlockReference,
    check_kept,
    find_block,
    is_committed,
    parse_height,
)
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bytes,
    parse_count,
    parse_hash,
    parse_uint64,
)
from quarkparsec.jsonrpc.limits import (
    PACE_WAIT_MS_MAX,
    RECEIPT_WAIT_MS,
    SYNC_WAIT_MS,
    SYNC_WAIT_MS_MAX,
)
from quarkparsec.jsonrpc.long_blocks import is_long_receipt, stream_receipt
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.revert_reasons import revert_reasons
from quarkparsec.jsonrpc.node import Node, TransactionStatus
from quarkparsec.jsonrpc.rpc_error import NOT_READY, TIMED_OUT, RpcError
from quarkparsec.jsonrpc.streams import Stream
from quarkparsec.jsonrpc.views.marks import mark, mark_in
from quarkparsec.jsonrpc.views.receipt import start_of, with_reason
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view, transaction_view
from quarkparsec.shard.blocks.inclusion import Inclusion
from quarkparsec.shard.queries.blocks import MinedTransaction, ReadEntries
from quarkparsec.shard.queries.receipt_json import receipt_view
from quarkparsec.types import Hash32, Stage

_SHORT_RECEIPT_GAS: Final = 100_000
"""A receipt with up to this gas has at most a few hundred logs, which are rendered at once."""

_HASH: Final = Argument("transaction hash", parse_hash)
_INDEX: Final = Argument("index", parse_uint64)


async def send_raw_transaction(node: Node, raw: bytes) -> str:
    """Send a signed transaction to the pool. Returns its hash, which isn't a promise yet."""
    (outcome,) = await node.submit([raw])
    if isinstance(outcome, QuarkparsecError):
        raise outcome
    return data(outcome.transaction_hash)


async def send_raw_transactions(
    node: Node, arguments: Sequence[Sequence[bytes]]
) -> Sequence[str | QuarkparsecError]:
    """Send consecutive transactions of a batch."""
    outcomes = await node.submit([raw for (raw,) in arguments])
    return [
        outcome if isinstance(outcome, QuarkparsecError) else data(outcome.transaction_hash)
        for outcome in outcomes
    ]


async def get_transaction_by_hash(node: Node, wanted: Hash32) -> dict[str, Any] | None:
    """A transaction, committed or still in the pool."""
    found = await node.find_transaction(wanted)
    if isinstance(found, BodyEntry):
        return pending_transaction_view(decode_transaction(found.raw, found.sender))
    inclusion = await _inclusion_of(node, found)
    if found is None or inclusion is None:
        return None
    index = found.transaction_index + inclusion.shift.transactions
    transaction = decode_transaction(found.entry.raw, found.entry.sender)
    return transaction_view(transaction, mark_in(inclusion, found.block.epoch), index)


async def get_transaction_receipt(
    node: Node, client: Client, wanted: Hash32
) -> dict[str, Any] | Stream | None:
    """The receipt of a transaction; null until it is committed. If that will happen soon, the answer waits for it."""
    if not node.is_on_its_way(wanted):
        found = await node.find_transaction(wanted)
        if not isinstance(found, BodyEntry):
            return await _receipt(node, client, found)
    if not client.may_wait:
        return None
    limit_ms = _plus_block_interval(node, RECEIPT_WAIT_MS)
    return await _receipt(
        node, client, await node.committed(wanted, client.network_address, limit_ms)
    )


async def send_raw_transaction_sync(
    node: Node, client: Client, raw: bytes, limit_ms: int
) -> dict[str, Any] | Stream | None:
    """Send a signed transaction, and return its receipt once it is committed (EIP-7966)."""
    (outcome,) = await node.submit([raw])
    if isinstance(outcome, QuarkparsecError):
        raise outcome
    wanted = outcome.transaction_hash
    limit_ms = min(limit_ms or _plus_block_interval(node, SYNC_WAIT_MS), SYNC_WAIT_MS_MAX)
    found = await node.committed(wanted, client.network_address, limit_ms)
    if found is None:
        raise _not_committed(wanted, await node.transaction_status(wanted), limit_ms)
    return await _receipt(node, client, found)


def _plus_block_interval(node: Node, wait_ms: int) -> int:
    """Return `wait_ms` plus the chain's minimum block interval, unless that is very long."""
    return wait_ms + (node.min_epoch_ms if node.min_epoch_ms <= PACE_WAIT_MS_MAX else 0)


async def get_transaction_by_index(
    node: Node, which: BlockReference, index: int
) -> dict[str, Any] | None:
    """A transaction by its index in a block."""
    block = await find_block(node, which)
    entry = await _entry_at(node, block, index)
    if block is None or entry is None:
        return None
    return transaction_view(decode_transaction(entry.raw, entry.sender), mark(block), index)


async def get_raw_transaction_by_hash(node: Node, wanted: Hash32) -> str | None:
    """A signed transaction as it was sent, committed or still in the pool; null if it is unknown."""
    found = await node.find_transaction(wanted)
    if found is None:
        return None
    return data(found.raw if isinstance(found, BodyEntry) else found.entry.raw)


async def get_raw_transaction_by_index(
    node: Node, which: BlockReference, index: int
) -> str | None:
    """A signed transaction as it was sent, by its index in a block; null if there is none."""
    entry = await _entry_at(node, await find_block(node, which), index)
    return None if entry is None else data(entry.raw)


async def _entry_at(node: Node, block: RootBlock | None, index: int) -> BodyEntry | None:
    place = None if block is None else block.order.place(index)
    if block is None or place is None:
        return None
    shard_id, position = place
    return (await node.request(ReadEntries(shard_id, block.number)))[position]


async def _receipt(
    node: Node, client: Client, found: MinedTransaction | None
) -> dict[str, Any] | Stream | None:
    inclusion = await _inclusion_of(node, found)
    if found is None or inclusion is None:
        return None
    receipt, start = found.receipt, start_of(found, inclusion)
    block_mark = mark_in(inclusion, found.block.epoch)
    if receipt.gas_used > _SHORT_RECEIPT_GAS and is_long_receipt(receipt):
        return stream_receipt(found.entry, receipt, block_mark, start)
    render = partial(receipt_view, found.entry, receipt, block_mark, start)
    is_short = receipt.gas_used <= _SHORT_RECEIPT_GAS
    view = render() if is_short else await node.render_view(len(receipt.logs), render)
    if found.receipt.status:
        return view
    mined = [(found.block.shard_id, found.entry, found.receipt)]
    (block,) = await node.root_blocks([found.block.epoch])
    reasons = await revert_reasons(node, client, block, mined)
    return with_reason(view, next(iter(reasons.values()), b""))


def _not_committed(
    wanted: Hash32, status: TransactionStatus | None, limit_ms: int
) -> QuarkparsecError:
    """Return the error that says why the transaction `wanted` has no receipt yet, with the codes of EIP-7966."""
    if status is not None and status.stage is Stage.REFUSED:
        return Rejected(status.reason)
    if status is not None and status.is_queued:
        reason = "The transaction is in the pool, but waits for an earlier nonce or for money"
        return RpcError(NOT_READY, reason, data(wanted))
    reason = f"The transaction was added to the pool, but wasn't processed in {limit_ms} ms"
    return RpcError(TIMED_OUT, reason, data(wanted))


async def _inclusion_of(node: Node, found: MinedTransaction | None) -> Inclusion | None:
    """Return the place of `found` in its root block; None if that is later than the head, and so not visible yet."""
    if found is None or not is_committed(node, epoch := found.block.epoch):
        return None
    check_kept(node, epoch)
    if found.inclusion is not None:
        return found.inclusion
    (block,) = await node.root_blocks([epoch])
    return Inclusion.of(block, found.block.shard_id, found.transaction_index)


METHODS: Final = (
    Method(
        "eth_sendRawTransaction",
        send_raw_transaction,
        (Argument("signed transaction", parse_bytes),),
        Cost.SUBMIT,
        run_many=send_raw_transactions,
    ),
    Method("eth_getTransactionByHash", get_transaction_by_hash, (_HASH,), Cost.LOOKUP),
    Method(
        "eth_getTransactionReceipt",
        get_transaction_receipt,
        (_HASH,),
        Cost.LOOKUP,
        sees_client=True,
    ),
    Method(
        "eth_sendRawTransactionSync",
        send_raw_transaction_sync,
        (Argument("signed transaction", parse_bytes), Argument("milliseconds", parse_count, 0)),
        Cost.SUBMIT,
        sees_client=True,
    ),
    Method(
        "eth_getTransactionByBlockHashAndIndex",
        get_transaction_by_index,
        (Argument("block hash", parse_hash), _INDEX),
        Cost.BLOCK,
    ),
    Method(
        "eth_getTransactionByBlockNumberAndIndex",
        get_transaction_by_index,
        (Argument("block", parse_height), _INDEX),
        Cost.BLOCK,
    ),
    Method("eth_getRawTransactionByHash", get_raw_transaction_by_hash, (_HASH,), Cost.LOOKUP),
    Method(
        "eth_getRawTransactionByBlockHashAndIndex",
        get_raw_transaction_by_index,
        (Argument("block hash", parse_hash), _INDEX),
        Cost.BLOCK,
    ),
    Method(
        "eth_getRawTransactionByBlockNumberAndIndex",
        get_raw_transaction_by_index,
        (Argument("block", parse_height), _INDEX),
        Cost.BLOCK,
    ),
)
