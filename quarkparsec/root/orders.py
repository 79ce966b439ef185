"""The master's messages in an epoch, built from the root chain's head and the epoch's plan.

A shard gets the Commit of a root block only if it was in a round of that epoch, has work, or hasn't caught up.
Otherwise it becomes dormant (`shard_tracker`), and its slave keeps the news for it (`shard.head_log`). These are told
anyway:

- all shards, if the block splits them, changes the rules, or has rules that older processes can follow;
- a shard with other replicas, because those answer reads when its slave fails;
- each dormant shard in turn, so that none falls far behind.
"""

from collections import deque
from collections.abc import Iterable
from itertools import islice
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.live_spreading import step_for
from quarkparsec.chain.rules import RUNS_ANYWHERE, encode_rules
from quarkparsec.limits import BLOCK_HASH_WINDOW, DORMANT_BLOCKS_MAX, HISTORY_WINDOW
from quarkparsec.primitives.effects import Effects
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.root.shard_tracker import Hold, ShardTracker, TrackedShard
from quarkparsec.root.states import AwaitingLane, AwaitingSeals, InRound, State
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import Epoch, Hash32, Lane, ShardId, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import to_amount


def open_order(head: RootBlock, plan: EpochPlan, shard_id: ShardId) -> wire.Open:
    """Return the message that starts the epoch after `head` in a shard."""
    step = step_for(plan.spreading, shard_id, head.shard_count)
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
        summed_calls_min=plan.summed_calls_min,
        spreading=step.encode() if step else b"",
        takes_debtors=plan.takes_debtors,
    )


def seal_order(awaiting: AwaitingSeals, shard_id: ShardId) -> wire.Seal:
    """Return the message that lets a shard seal its block, after every lane has ended."""
    fees = awaiting.fees.get(shard_id, Wei(0))
    outlines = awaiting.outlines if shard_id in awaiting.outlines else {}
    return wire.Seal(shard_id, awaiting.plan.round, to_amount(fees), outlines)


def commit_order(
    head: RootBlock,
    term: int,
    shard_id: ShardId,
    first_kept: int = 0,
    skipped: tuple[Hash32, ...] = (),
    finalized: int | None = None,
) -> wire.Commit:
    """Return the Commit that tells `shard_id` that root block `head` is durable. `skipped` are the hashes of the
    blocks just before `head` that get no Commit of their own."""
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
        finalized,
    )


def welcome_order(
    head: RootBlock, hashes: Iterable[Hash32], term: int, shard: TrackedShard
) -> wire.Welcome:
    """Return the Welcome that answers the Join of `shard`: the root chain's `head`, and the shard's last committed
    block. `hashes` are those of the most recent root blocks, in ascending order."""
    summary = head.summaries[shard.shard_id]
    return wire.Welcome(
        shard.shard_id,
        shard.join_attempt,
        term,
        head.number,
        tuple(hashes),
        summary.block_hash,
        summary.shard_header().number,
        to_amount(base_fee_after(head)),
        head.shard_count,
        encode_rules(head.next_rules),
    )


class Orders:
    """Sends the master's messages to the shards during one term, and resends those that aren't answered."""

    def __init__(
        self, chain: RootStore, term: int, shards: ShardTracker, effects: Effects[Any]
    ) -> None:
        self._chain: Final = chain
        self._finalized: int | None = None
        self._head = chain.head()
        self._hashes: Final = RecentHashes(chain)
        self._term: Final = term
        self._shards: Final = shards
        self._effects: Final = effects
        self._previews: Final[dict[ShardId, wire.Preview]] = {}
        self._opened: Final[set[ShardId]] = set()
        """The shards that took part in any attempt at the next epoch. All get its Commit, which ends their round even
        if an Abort was lost."""

    def welcome(self, now_ms: int, shard: TrackedShard, join: wire.Join) -> None:
        """Send `shard` the Welcome that answers its `join`, with the block hashes that it lacks."""
        hashes = self._hashes.since(join.hashes_since)
        self._shards.request(now_ms, welcome_order(self._head, hashes, self._term, shard))

    def open(self, now_ms: int, now: AwaitingLane, shards: Iterable[ShardId]) -> None:
        """Send `shards` the message that starts the current lane."""
        for shard_id in shards:
            self._shards.wake(shard_id)
            self._opened.add(shard_id)
            order = self._lane_order(now, self._shards[shard_id])
            if (sent := self._previews.pop(shard_id, None)) and isinstance(order, wire.Open):
                order = _without_previewed(order, sent)
            self._shards.request(now_ms, order)
        # Previews of the next block are sent while the shards execute this one, so they delay nothing.
        if now.lane != Lane.IN_SHARD or not now.plan.needs_excerpts:
            for preview in now.plan.previews:
                self._previews[preview.shard_id] = preview
                self._effects.send(preview)

    def abort(self, now_ms: int, now: InRound) -> None:
        """Abort the round `now`, and send the head's Commit to the participants that haven't applied it."""
        for shard_id in now.plan.participants:
            self._effects.send(wire.Abort(shard_id, now.plan.round))
            self.catch_up(now_ms, self._shards[shard_id])

    def wake(self, now_ms: int, shard_id: ShardId) -> None:
        """Wake the shard `shard_id` if it is dormant, and send it the Commit of the head."""
        if self._shards.is_dormant(shard_id):
            self.catch_up(now_ms, self._shards[shard_id])

    def catch_up(self, now_ms: int, shard: TrackedShard) -> None:
        """Send a joined shard the Commit of the head, unless it has applied that."""
        self._shards.wake(shard.shard_id)
        if shard.joined and shard.applied != self._head.number:
            self._shards.request(now_ms, self._commit_order(shard))

    def commit(
        self,
        now_ms: int,
        head: RootBlock,
        skipped: tuple[Hash32, ...],
        topology: Topology,
        finalized: int | None,
    ) -> None:
        """Send the Commit of the durable root block `head` to the shards that need it, and make the idle ones
        dormant. Dormant shards are covered by one `HeadAdvanced` announcement.

        `skipped` are the hashes of the empty blocks that were written together with `head`.
        """
        parent, self._head, shards = self._head, head, self._shards
        self._finalized = finalized
        self._hashes.follow(head, skipped)
        told, first_kept = (self._opened.union(_due(parent, head)), self._chain.first_kept())
        self._opened.clear()
        for shard in [awake for awake in shards.awake if awake.joined]:
            is_idle = shard.work == wire.Work.NONE and shard.applied == parent.number
            is_alone = len(topology.groups[shard.shard_id].replicas) == 1
            if is_idle and is_alone and shard.hold is Hold.NONE:
                shards.make_dormant(shard)
            else:
                told.add(shard.shard_id)
        for shard_id in sorted(told):
            if shards[shard_id].joined:
                shards.wake(shard_id)
                shards.request(now_ms, self._commit_order(shards[shard_id], first_kept))
        if len(shards.awake) < len(shards):
            commit = commit_order(head, self._term, ShardId(0), first_kept, skipped, finalized)
            self._effects.announce(wire.HeadAdvanced(commit, head.participants))

    def repeat(self, now_ms: int, now: State, shard: TrackedShard) -> bool:
        """Resend the message that `shard` hasn't answered, at most every RESEND_MS. Return False if the shard has
        timed out."""
        starting = now.late.difference(now.ended) if isinstance(now, AwaitingLane) else ()
        if starting and shard.shard_id not in starting:
            shard.working_ms = (
                now_ms  # no timeout: it may be waiting for a newly added shard that has failed
            )
        owed = self._owed(now, shard)
        return owed is None or self._shards.ask_again(now_ms, owed)

    def _owed(self, now: State, shard: TrackedShard) -> wire.FromMaster | None:
        """Return the message to resend to `shard` in the state `now`, or None if it owes no answer. The order for
        lane 2 or 3 is resent even after the answer, because the shard may still be working for others."""
        shard_id = shard.shard_id
        if shard.is_held:
            return None
        if not shard.joined:
            return wire.Invite(shard_id, self._term, shard.join_attempt)
        is_behind = shard.applied != self._head.number
        can_open = shard.was_dormant or not is_behind
        if isinstance(now, AwaitingLane) and shard_id in now.plan.participants and can_open:
            is_over = now.lane == Lane.IN_SHARD and shard_id in now.ended
            return None if is_over else self._lane_order(now, shard)
        if isinstance(now, AwaitingSeals) and shard_id in now.plan.participants and not is_behind:
            return None if shard_id in now.summaries else seal_order(now, shard_id)
        return self._commit_order(shard) if is_behind else None

    def _lane_order(self, now: AwaitingLane, shard: TrackedShard) -> wire.Open | wire.OpenLane:
        """Return the message that starts the current lane in `shard`. A shard that is new to the round gets an Open,
        which also carries the head's Commit if the shard has missed that while it was dormant."""
        plan, shard_id, lane = now.plan, shard.shard_id, None
        if now.lane != Lane.IN_SHARD:
            known = plan.participants if plan.enlists_late else None
            legs, excerpts = now.legs_for(shard_id), now.excerpts.get(shard_id, {})
            lane = wire.OpenLane(shard_id, plan.round, now.lane, known, legs, excerpts)
            if shard_id not in now.late:
                return lane
        is_behind = shard.was_dormant and shard.applied != self._head.number
        commit = self._commit_order(shard) if is_behind else None
        return replace(open_order(self._head, plan, shard_id), commit=commit, late=lane)

    def _commit_order(self, shard: TrackedShard, first_kept: int = 0) -> wire.Commit:
        skipped = self._hashes.skipped
        if shard.was_dormant and shard.applied is not None:
            skipped = self._hashes.between(shard.applied)
        return commit_order(
            self._head, self._term, shard.shard_id, first_kept, skipped, self._finalized
        )


def _without_previewed(order: wire.Open, sent: wire.Preview) -> wire.Open:
    """Return `order` without its shard block if the preview `sent` has already delivered that block."""
    if order.given is None or replace(order.given, excerpts=None) != sent.given:
        return order
    was_relayed = order.given.excerpts is not None
    return replace(order, given=None, previewed=sent.round, was_relayed=was_relayed)


def _due(parent: RootBlock, head: RootBlock) -> Iterable[ShardId]:
    """Return the shards that get the Commit of `head` even if they are dormant: all after a split or a rule change,
    or under an old revision; otherwise a rotating few, so that each gets one every DORMANT_BLOCKS_MAX blocks."""
    count = parent.shard_count
    is_same = head.shard_count == count and head.next_rules == parent.next_rules
    if not is_same or head.revision < RUNS_ANYWHERE:
        return map(ShardId, range(count))
    firsts = [-number % DORMANT_BLOCKS_MAX for number in range(parent.number + 1, head.number + 1)]
    return [
        ShardId(shard) for first in firsts for shard in range(first, count, DORMANT_BLOCKS_MAX)
    ]


class RecentHashes:
    """A cache of the last root blocks' hashes, for shards that join or were dormant. Older hashes are read once a
    shard lacks them, and kept for the other shards."""

    def __init__(self, chain: RootStore) -> None:
        """Read the last hashes from the root chain. Raises Corrupt."""
        self._chain: Final = chain
        self._head = chain.head().number
        self._hashes: Final = deque(chain.last_hashes(BLOCK_HASH_WINDOW), HISTORY_WINDOW + 1)
        self.skipped: tuple[Hash32, ...] = ()
        """The hashes of the blocks that were committed together with the head."""

    def follow(self, head: RootBlock, skipped: tuple[Hash32, ...] = ()) -> None:
        """Add the next root block, and those that were committed together with it."""
        self._head, self.skipped = head.number, skipped
        self._hashes.extend((*skipped, head.hash))

    def between(self, applied: Epoch) -> tuple[Hash32, ...]:
        """Return the hashes of the blocks after block `applied` and before the head, in ascending order. Those blocks
        must have been committed in this term, so that they are cached."""
        return tuple(islice(reversed(self._hashes), 1, self._head - applied))[::-1]

    def since(self, wanted: Epoch | None) -> list[Hash32]:
        """Return the hashes up to the head, in ascending order: those that BLOCKHASH can read, and older ones back to
        block `wanted`, within HISTORY_WINDOW. Raises Corrupt."""
        usual = self._head + 1 - BLOCK_HASH_WINDOW
        first = max(
            0, self._head - HISTORY_WINDOW, usual if wanted is None else min(usual, wanted)
        )
        known = self._head + 1 - len(self._hashes)
        self._hashes.extendleft(reversed(self._chain.hashes(first, known - 1)))
        return list(islice(self._hashes, max(0, first - known), None))
