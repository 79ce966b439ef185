"""The master's messages in an epoch, built from the root chain's head and the epoch's plan."""

from __future__ import annotations

from collections.abc import Iterable

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.rules import encode_rules
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.membership import Member
from quarkparsec.root.states import AwaitingLane, AwaitingSeals, State
from quarkparsec.types import Hash32, Lane, ShardId, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import to_amount


def lane_order(
    head: RootBlock, plan: EpochPlan, lane: int, shard_id: ShardId
) -> wire.Open | wire.OpenLane:
    """Run a lane. Lane 1 also begins the epoch."""
    if lane != Lane.IN_SHARD:
        return wire.OpenLane(shard_id, plan.round, lane)
    return open_order(head, plan, shard_id)


def open_order(head: RootBlock, plan: EpochPlan, shard_id: ShardId) -> wire.Open:
    """Begin the epoch after `head`, as planned."""
    return wire.Open(
        shard_id,
        plan.round,
        head.hash,
        plan.timestamp,
        to_amount(plan.base_fee),
        plan.seed,
        head.shard_count,
        plan.present,
        plan.tickets[shard_id],
        shard_id in plan.takes_heavy,
        None,
        encode_rules(plan.rules),
        plan.blocks.get(shard_id),
        shard_id == plan.turn,
        plan.turn_gas,
    )


def seal_order(awaiting: AwaitingSeals, shard_id: ShardId) -> wire.Seal:
    """Every lane has ended: seal the block."""
    fees = awaiting.fees.get(shard_id, Wei(0))
    outlines = awaiting.outlines if shard_id in awaiting.outlines else {}
    return wire.Seal(shard_id, awaiting.plan.round, to_amount(fees), outlines)


def commit_order(
    head: RootBlock,
    term: int,
    shard_id: ShardId,
    first_kept: int = 0,
    skipped: tuple[Hash32, ...] = (),
) -> wire.Commit:
    """The message that lets a shard commit. `head` is durable, and so are the `skipped` blocks before it."""
    return wire.Commit(
        shard_id,
        term,
        head.number,
        head.hash,
        head.summaries[shard_id].block_hash,
        to_amount(base_fee_after(head)),
        head.shard_count,
        encode_rules(head.next_rules),
        first_kept,
        skipped,
    )


def welcome_order(
    head: RootBlock, hashes: Iterable[Hash32], term: int, member: Member
) -> wire.Welcome:
    """What the shard needs to know of the root chain. `hashes` are the last blocks', in ascending order."""
    summary = head.summaries[member.shard_id]
    return wire.Welcome(
        member.shard_id,
        member.join_attempt,
        term,
        head.number,
        tuple(hashes),
        summary.block_hash,
        summary.shard_header().number,
        to_amount(base_fee_after(head)),
        head.shard_count,
        encode_rules(head.next_rules),
    )


def owed_message(
    now: State, head: RootBlock, term: int, member: Member, skipped: tuple[Hash32, ...] = ()
) -> wire.FromMaster | None:
    """The message to repeat: a shard hasn't answered it, or may still be working on it for other shards."""
    shard_id = member.shard_id
    if member.is_held:
        return None
    if not member.joined:
        return wire.Invite(shard_id, term, member.join_attempt)
    if not member.is_caught_up(head.number):
        return commit_order(head, term, shard_id, skipped=skipped)
    if isinstance(now, AwaitingLane) and shard_id in now.plan.participants:
        is_over = now.lane == Lane.IN_SHARD and shard_id in now.ended
        return None if is_over else lane_order(head, now.plan, now.lane, shard_id)
    if isinstance(now, AwaitingSeals) and shard_id in now.plan.participants:
        return None if shard_id in now.summaries else seal_order(now, shard_id)
    return None
