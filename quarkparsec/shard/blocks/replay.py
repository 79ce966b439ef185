"""Replay: execute a block again from its body. The same lanes on the same state must give the same header.

This restores a sealed block after a crash, and lets anyone check a shard. The work of other shards is in the block's
legs. If anything differs (a root, a bloom filter, one unit of gas), the disk is wrong or the node isn't
deterministic.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final, NamedTuple

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.legs import ExecutionLeg, Intervention, TicketLeg
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import (
    ExecutionFault,
    InvalidBlock,
    InvalidInput,
    QuarkparsecError,
    Rejected,
)
from quarkparsec.runners.batch import BATCH_MIN, Batches
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done, Failed, Outcome
from quarkparsec.runners.transfer import debit
from quarkparsec.runners.trial import Trial
from quarkparsec.runners.validity import check
from quarkparsec.shard.blocks.building import BuiltBlock, build_block
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.legs import (
    apply_write_set,
    can_share_leg,
    end_leg,
    include_in_leg,
    intervene,
    run_in_leg,
    sweep,
)
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Lane, ShardKey
from quarkparsec.wire.borrowing import EntryCopy

_NOT_BORROWED: Final = "it needs something of another shard that it hasn't borrowed"

Watch = Callable[[WorkingState, TicketLeg | None], None]
"""A callback that gets the state before the first leg of lane 2 (with None), and after each leg. It must not change
anything."""

Recovered = Mapping[bytes, Transaction]
"""Transactions whose senders have been recovered from their signatures, by their bytes."""


class BodyTransaction(NamedTuple):
    """A transaction of a block."""

    transaction: Transaction
    frame_key: ShardKey
    trial: Trial


class Due(NamedTuple):
    """The transaction that a replay is about to run, and its lane."""

    signed: BodyTransaction
    lane: Lane
    borrowed: tuple[EntryCopy, ...] = ()
    """The copies that its execution leg has borrowed from other shards, if it is the leg's first transaction. The
    journal keeps them for the later ones."""


def replay(
    state: ShardState, block: ShardBlock, opening: Opening, watch: Watch | None = None
) -> BuiltBlock:
    """Re-execute `block` on top of `state`, and return it with its receipts and the writes of its state.

    Raises InvalidBlock unless the result is the same block, and ExecutionFault if an internal error leaves that open.
    """
    state.begin_block(checks_places=opening.context.checks_places)
    draft = BlockDraft(opening.context.working_state(state, state.place), opening.context)
    draft.begin_spreading(opening.spreading, state)
    try:
        with own_faults(block.header.number):
            sweep(draft, state)
            for _ in run_lanes(draft, block, watch, in_batches=True):
                pass
            draft.credits = {taken.source: taken.credits for taken in block.legs.credits}
            built = build_block(state, draft, block.fees, opening)
    except Rejected as error:
        raise InvalidBlock(f"replay of block {block.header.number} fails: {error}") from error
    if built.block != block:
        raise InvalidBlock(f"replay of block {block.header.number} gives another block")
    return built


@contextmanager
def own_faults(number: int) -> Iterator[None]:
    """Turn unexpected errors in the execution of block `number` into ExecutionFault: they don't prove the block
    invalid.

    KeysNeeded becomes InvalidBlock, because the block has used an account that it didn't borrow. The node's other
    named errors, and OSError, pass unchanged.
    """
    try:
        yield
    except KeysNeeded as error:
        raise InvalidBlock("it changes an account that lives in another shard") from error
    except Exception as error:
        is_named = isinstance(error, QuarkparsecError | OSError)
        if is_named and not isinstance(error, ExecutionFault):
            raise
        cause = str(error) if is_named else f"{type(error).__name__}: {error}".rstrip(": ")
        raise ExecutionFault(
            f"this node has failed to execute block {number}, which may well be valid ({cause})"
        ) from error


def run_lanes(
    draft: BlockDraft,
    block: ShardBlock,
    watch: Watch | None = None,
    *,
    recovered: Recovered | None = None,
    in_batches: bool = False,
) -> Iterator[Due]:
    """Re-execute lanes 1 to 3 of `block` into `draft`, yielding each transaction just before it runs.

    `in_batches`: ordinary transactions of lane 1 may run in batches, and so before they are yielded
    (`runners.batch`). With `recovered`, which may be empty, all senders are checked against the signatures. Raises
    Rejected and InvalidBlock if the block isn't valid.
    """
    entries = iter([_decode(entry, draft.context.chain_id, recovered) for entry in block.entries])
    in_shard = [_next(entries) for _ in range(block.in_shard_count)]
    yield from _run_lane_1(draft, in_shard, in_batches=in_batches)
    yield from _run_tickets(draft, block, entries, watch or _watch_nothing)
    for signed in entries:
        yield Due(signed, Lane.TRANSFERS)
        _run_transfer(draft, signed)


def _run_lane_1(
    draft: BlockDraft, in_shard: list[BodyTransaction], *, in_batches: bool
) -> Iterator[Due]:
    """Re-execute lane 1's transactions `in_shard`, yielding each before it is included in `draft`.

    With `in_batches`, at least BATCH_MIN ordinary transactions in a row take the fast path of `runners.batch`.
    """
    batches, position, singles_until = Batches(draft.state, draft.context), 0, 0
    in_batches &= batches.are_possible
    while position < len(in_shard):
        yield Due(in_shard[position], Lane.IN_SHARD)
        end = position
        if in_batches and singles_until <= position <= len(in_shard) - BATCH_MIN:
            batches.begin(draft.gas_left)
            while end < len(in_shard) and _add_to_batch(batches, in_shard[end]):
                end += 1
            singles_until = end + 1 if end - position < BATCH_MIN else 0
        executed = batches.run() if end - position >= BATCH_MIN else []
        for index, (done, _) in enumerate(executed, position):
            if index > position:
                yield Due(in_shard[index], Lane.IN_SHARD)
            draft.include(in_shard[index].transaction, in_shard[index].frame_key, done)
        if not executed:
            _run_in_shard(draft, in_shard[position])
        position += len(executed) or 1


def _add_to_batch(batches: Batches, signed: BodyTransaction) -> bool:
    transaction, frame_key, trial = signed
    return not trial.abandoned_gas and batches.add(transaction, frame_key, is_call=None)


def _run_in_shard(draft: BlockDraft, signed: BodyTransaction) -> None:
    transaction, frame_key, trial = signed
    outcome = execute(draft.state, transaction, frame_key, draft.context, draft.gas_left, trial)
    draft.include(transaction, frame_key, _require_done(outcome))


def _run_tickets(
    draft: BlockDraft, block: ShardBlock, entries: Iterator[BodyTransaction], watch: Watch
) -> Iterator[Due]:
    """Re-execute lane 2 of `block`: run its execution legs and apply its write sets in order, calling `watch` before
    the first and after each.
    """
    watch(draft.state, None)
    for leg in block.legs.tickets:
        if isinstance(leg, ExecutionLeg):
            yield from _run_leg(draft, leg, entries)
        elif isinstance(leg, Intervention):
            intervene(draft, leg)
        else:
            apply_write_set(draft, leg)
        watch(draft.state, leg)


def _run_leg(
    draft: BlockDraft, leg: ExecutionLeg, entries: Iterator[BodyTransaction]
) -> Iterator[Due]:
    """Re-execute the next `leg.size` transactions of `entries` on the copies that `leg` has borrowed, yielding each
    before it runs. Raises InvalidBlock if they may not share a leg.
    """
    for index in range(leg.size):
        signed, borrowed = _next(entries), () if index else leg.borrowed
        transaction, frame_key, trial = signed
        if leg.size > 1 and not can_share_leg(draft, transaction):
            raise InvalidBlock(f"transaction 0x{transaction.hash.hex()} needs a leg of its own")
        if index and draft.journal.has_created_or_deleted:
            raise InvalidBlock(
                f"leg {leg.ticket} continues after an account was created or deleted"
            )
        yield Due(signed, Lane.TICKETS, borrowed)
        outcome = run_in_leg(draft, borrowed, transaction, frame_key, trial)
        include_in_leg(draft, transaction, _require_done(outcome))
    end_leg(draft, leg)


def _watch_nothing(_: WorkingState, __: TicketLeg | None) -> None:
    """Do nothing: the default `Watch`."""


def _run_transfer(draft: BlockDraft, signed: BodyTransaction) -> None:
    """Re-execute a transfer of lane 3: validate it and debit its sender. The recipient is credited in lane 4."""
    journal, (transaction, frame_key, _) = draft.journal, signed
    journal.begin_transaction(frame_key, transaction.named)
    terms = check(draft.state, transaction, draft.context, draft.gas_left)
    draft.include(transaction, frame_key, debit(journal, transaction, terms))
    draft.transfer_count += 1


def _next(entries: Iterator[BodyTransaction]) -> BodyTransaction:
    signed = next(entries, None)
    if signed is None:
        raise InvalidBlock("a block has fewer transactions than its legs refer to")
    return signed


def _require_done(outcome: Outcome) -> Done:
    """Return `outcome` if the transaction was executed. Otherwise raise InvalidBlock."""
    if not isinstance(outcome, Done):
        reason = outcome.reason if isinstance(outcome, Failed) else _NOT_BORROWED
        raise InvalidBlock(f"a block contains an invalid transaction: {reason}")
    return outcome


def _decode(entry: BodyEntry, chain_id: int, recovered: Recovered | None) -> BodyTransaction:
    """Decode the transaction of `entry`. Unless `recovered` is None, verify its sender against its signature. Raises
    InvalidBlock.
    """
    try:
        if recovered is None:
            transaction = decode_transaction(entry.raw, entry.sender, cluster=chain_id)
        else:
            transaction = recovered.get(entry.raw) or decode_transaction(
                entry.raw, cluster=chain_id
            )
    except (InvalidInput, Rejected) as error:
        raise InvalidBlock(f"a block contains a malformed transaction: {error}") from error
    if transaction.sender != entry.sender:
        raise InvalidBlock(f"transaction 0x{transaction.hash.hex()} was signed by another sender")
    return BodyTransaction(transaction, entry.frame_key, Trial(entry.abandoned_gas))
