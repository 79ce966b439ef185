"""A transaction's progress: its stage, its place in the serial order, and what it did in which shard.

`types.Stage` explains the stages, and `chain/serial_order.py` the serial order.
"""

from collections.abc import Mapping
from typing import Any, Literal

from quarkparsec.chain.block import RootBlock, ShardBlock
from quarkparsec.chain.legs import ExecutionLeg, Legs, TicketLeg
from quarkparsec.chain.serial_order import SerialPosition
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.answers.qp import SerialPlace, TransactionProgress
from quarkparsec.jsonrpc.node import Acknowledged, TransactionStatus
from quarkparsec.jsonrpc.views.receipt import mined_receipt_view
from quarkparsec.maintenance.migration.blocks import old_leg_views
from quarkparsec.shard.queries.blocks import MinedTransaction
from quarkparsec.shard.queries.receipt_json import BlockMark
from quarkparsec.types import Fingerprint, ShardId, Stage


def acknowledgement_view(acknowledged: Acknowledged) -> dict[str, str]:
    """Render an acknowledgement. It promises this epoch or a later one, unless a crash loses the transaction."""
    return {
        "transactionHash": data(acknowledged.transaction_hash),
        "stage": _stage(acknowledged.stage),
        "shardId": quantity(acknowledged.shard_id),
        "epoch": quantity(acknowledged.epoch),
        "epochStart": quantity(acknowledged.epoch_start),
    }


def status_view(
    status: TransactionStatus, block: BlockMark | None, index: int | None
) -> TransactionProgress:
    """Describe `status`. Once the transaction is committed, `block` and `index` are its position in the cluster's
    block.
    """
    fingerprint = status.fingerprint
    return TransactionProgress(
        stage=_stage(status.stage),
        shard_id=status.shard_id,
        epoch=status.epoch,
        pool=_pool(status),
        reason=status.reason or None,
        fingerprint=None if fingerprint is None else SerialPlace(*fingerprint),
        block_hash=None if block is None else block.hash,
        transaction_index=index,
    )


def _stage(stage: Stage) -> str:
    """Return `stage` as a lower-case word."""
    return stage.name.lower()


def _pool(status: TransactionStatus) -> Literal["pending", "queued"] | None:
    """Return the part of the txpool that holds the transaction, or None if it has left the txpool."""
    if status.stage is not Stage.ADMITTED:
        return None
    return "queued" if status.is_queued else "pending"


def fingerprint_view(fingerprint: Fingerprint) -> dict[str, str]:
    """Render `fingerprint`. arguments/block.py reads the same format."""
    return SerialPlace(*fingerprint).view()


def execution_view(
    mined: MinedTransaction, fingerprint: Fingerprint, block: RootBlock
) -> dict[str, Any]:
    """Render Anoma's ExecutionSummary of `mined`: the content of the receipt, and its logs."""
    receipt = mined_receipt_view(mined, block)
    shown = ("gasUsed", "effectiveGasPrice", "contractAddress")
    return {
        "transactionHash": receipt["transactionHash"],
        "shardId": quantity(mined.block.shard_id),
        "fingerprint": fingerprint_view(fingerprint),
        "summary": {"success": mined.receipt.status == 1}
        | {name: receipt[name] for name in shown},
        "logs": receipt["logs"],
    }


def ticket_view(
    mined: MinedTransaction, position: SerialPosition, blocks: Mapping[ShardId, ShardBlock]
) -> dict[str, Any]:
    """Render a committed transaction, its ticket and its legs. `blocks` are the blocks of its epoch, by shard."""
    call = position.call
    return {
        "status": "committed",
        "fingerprint": fingerprint_view(position.fingerprint),
        "shardId": quantity(mined.block.shard_id),
        "ticket": None if call is None else quantity(call.ticket),
        "legs": [] if call is None else _legs_of(call.ticket, blocks),
    }


def pending_view() -> dict[str, Any]:
    """Render qp_getTicket's answer for a transaction in a txpool. It has no ticket, because tickets only exist within
    an epoch.
    """
    return {
        "status": "pending",
        "fingerprint": None,
        "shardId": None,
        "ticket": None,
        "legs": [],
    }


def _legs_of(ticket: int, blocks: Mapping[ShardId, ShardBlock]) -> list[dict[str, Any]]:
    return [
        {"shardId": quantity(shard_id)} | view
        for shard_id in sorted(blocks)
        for view in _legs_in(blocks[shard_id].legs, ticket)
    ]


def _legs_in(legs: Legs, ticket: int) -> list[dict[str, Any]]:
    if legs.original:
        return old_leg_views(legs.original, ticket)
    return [_leg(leg) for leg in legs.tickets if leg.ticket == ticket]


def _leg(leg: TicketLeg) -> dict[str, Any]:
    """Render an execution `leg` with the accounts that it borrowed, or a write set with the accounts that it
    changed.
    """
    if isinstance(leg, ExecutionLeg):
        return {"kind": "call", "borrowed": [data(copy.recipient) for copy in leg.borrowed]}
    return {"kind": "writeSet", "changed": [data(copy.recipient) for copy in leg.returned]}
