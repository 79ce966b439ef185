"""The status of a transaction in one shard, derived from the state of the shard's machine.

    refusals  REFUSED, if neither the pool nor a block has it
    pool      ADMITTED
    round     Executing: lane 1's candidates are ORDERED, with the numbers that the worker gives them
              AtBarrier, Crossing, Building, Storing: transactions with a receipt are EXECUTED;
              in lane 3, planned transfers are ORDERED until all destinations have accepted them
              InDoubt, Committing: the block is SEALED
    blocks    COMMITTED

Two shards may know a transaction: its sender's and the one that executes it. The later stage counts.

Only COMMITTED is final. A transaction that a block leaves out is ADMITTED again, and so are all transactions of an
aborted round. For the same reason, the number of an ORDERED transaction may still change.

The status depends only on the machine between two steps. To follow a transaction, ask after each step (the driver's
`stepped`) and compare. A running job may be writing to the draft, so only the part that was complete before the job
began is read.
"""

from collections.abc import Iterable
from typing import NamedTuple

from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.rows import StoredTransaction, TransactionPlace
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.lanes.draft import BlockDraft, Extent
from quarkparsec.shard.lanes.open_round import OpenRound
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import (
    AtBarrier,
    Building,
    Committing,
    Crossing,
    Executing,
    InDoubt,
    State,
    Storing,
)
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.types import Fingerprint, Hash32, Lane, ShardId, Stage
from quarkparsec.wire.queries import FoundStatus, FoundTransaction, TransactionAck


def acknowledge(
    machine: ShardMachine, hashes: tuple[Hash32, ...], clock_ahead_ms: int
) -> TransactionAck:
    """Acknowledge transactions that the machine has just admitted.

    `clock_ahead_ms`: the Unix time in milliseconds, minus the machine's own time.
    """
    head = machine.coming_head
    start_ms = 0 if head.since_ms is None else head.since_ms + clock_ahead_ms
    return TransactionAck(
        hashes, head.next_epoch, start_ms // 1000, machine.shard_id, Stage.ADMITTED
    )


def status_of(
    machine: ShardMachine, blocks: BlockStore, transaction_hash: Hash32
) -> FoundStatus | None:
    """Return the status of a transaction in the shard of `machine`, including its open round; None if it is unknown.

    Call this only after the shard has been welcomed and has finished any replay. Before that, the shard can't know
    whether its last block was committed.
    """
    seen = _in_round(machine.state, transaction_hash)
    if seen is None or blocks.place(transaction_hash) is not None:
        return settled_status(machine.shard_id, machine.pool, blocks, transaction_hash)
    stage, fingerprint, position = seen
    return FoundStatus(machine.shard_id, stage, fingerprint.epoch, fingerprint, position)


def settled_status(
    shard_id: ShardId, pool: Pool, blocks: BlockStore, transaction_hash: Hash32
) -> FoundStatus | None:
    """Return the status of a transaction from the committed `blocks`, the `pool` or its recent refusals, ignoring any
    open round; None if it is unknown.
    """
    if (place := blocks.place(transaction_hash)) is not None:
        return FoundStatus(
            shard_id, Stage.COMMITTED, place.epoch, blocks.fingerprint(place), place.position
        )
    if (item := pool.find(transaction_hash)) is not None:
        return FoundStatus(shard_id, Stage.ADMITTED, item.epoch, is_queued=pool.is_queued(item))
    refusal = pool.refusals.find(transaction_hash)
    if refusal is None:
        return None
    return FoundStatus(shard_id, Stage.REFUSED, refusal.epoch, reason=refusal.reason)


def furthest(statuses: Iterable[FoundStatus | None]) -> FoundStatus | None:
    """Return the status with the latest stage, from the answers of several shards."""
    known = [status for status in statuses if status is not None]
    return max(known, key=lambda status: status.stage, default=None)


class _Seen(NamedTuple):
    stage: Stage
    fingerprint: Fingerprint
    position: int = 0
    """The position in the block, once executed."""


def _in_round(state: State, transaction_hash: Hash32) -> _Seen | None:
    """Return the transaction's stage and place in the uncommitted block of `state`; None if it isn't part of that."""
    match state:
        case Executing():
            return _in_first_lane(state.open_round, transaction_hash)
        case Crossing():
            draft, extent = state.open_round.draft, state.run.extent
            return _in_draft(draft, extent, transaction_hash) or _in_plan(state, transaction_hash)
        case AtBarrier() | Building():
            draft = state.open_round.draft
            return _in_draft(draft, draft.extent, transaction_hash)
        case Storing():
            return _in_block(state.built, Stage.EXECUTED, transaction_hash)
        case InDoubt() | Committing() if state.built is not None:
            return _in_block(state.built, Stage.SEALED, transaction_hash)
    return None


def _in_first_lane(open_round: OpenRound, transaction_hash: Hash32) -> _Seen | None:
    number = open_round.order.number(transaction_hash)
    if number is None:
        return None
    return _Seen(Stage.ORDERED, Fingerprint(open_round.round.epoch, Lane.IN_SHARD, number))


def _in_plan(crossing: Crossing, transaction_hash: Hash32) -> _Seen | None:
    """Look for a transfer in lane 3's plan that isn't in the draft yet."""
    epoch = crossing.open_round.round.epoch
    for number, (candidate, _) in enumerate(crossing.run.ordered):
        if candidate.transaction.hash == transaction_hash:
            return _Seen(Stage.ORDERED, Fingerprint(epoch, Lane.TRANSFERS, number))
    return None


def _in_draft(draft: BlockDraft, extent: Extent, transaction_hash: Hash32) -> _Seen | None:
    position = draft.positions.find(transaction_hash, extent.entries)
    if position is None:
        return None
    return _Seen(
        Stage.EXECUTED, draft.serial_order(extent).position(position).fingerprint, position
    )


def _in_block(built: BuiltBlock, stage: Stage, transaction_hash: Hash32) -> _Seen | None:
    block = built.block
    position = built.positions.find(transaction_hash, len(block.entries))
    if position is None:
        return None
    return _Seen(stage, block.serial_order.position(position).fingerprint, position)


def find_transaction(
    shard_id: ShardId, pool: Pool, blocks: BlockStore, transaction_hash: Hash32
) -> FoundTransaction | None:
    """Look for a transaction in the shard's blocks, then in its pool."""
    place = blocks.place(transaction_hash)
    if place is not None and (found := blocks.transaction(place)) is not None:
        return to_found(shard_id, place, found, blocks.inclusion(place))
    pooled = pool.find(transaction_hash)
    if pooled is None:
        return None
    return FoundTransaction(shard_id, 0, 0, 0, pooled.entry.encode(), b"")


def to_found(
    shard_id: ShardId, place: TransactionPlace, found: StoredTransaction, inclusion: bytes = b""
) -> FoundTransaction:
    """Convert the committed transaction `found`, which is at `place`, into its wire form."""
    return FoundTransaction(
        shard_id,
        place.epoch,
        place.position,
        found.logs_before,
        found.entry.encode(),
        found.encoded_receipt,
        inclusion=inclusion,
    )
