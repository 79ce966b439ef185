"""The states of the root machine, the events that it handles, and its effects.

    Starting ──> Between ──> AwaitingLane ──> AwaitingSeals ──> WritingRootBlock ──┐
                    ^ ^           │                 │                              │
                    │ └── abort ──┴─────────────────┘                              │
                    └───────────────────── commit ─────────────────────────────────┘

- *Starting*: the new term isn't durable yet, so the master sends nothing.
- *Between*: no epoch is open. Shards join, catch up and report work; the next epoch opens when it is due.
  A follower's is due when it has the producer's next block (`importing.importer`).
- *AwaitingLane*: the participants run a lane: lane 1, then 2 and 3 if they are needed.
- *AwaitingSeals*: the participants make their blocks durable.
- *WritingRootBlock*: all headers have arrived, and the root block is being written. It may be durable already, so
  the epoch can't be aborted any more.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any, NamedTuple, TypeGuard, get_args

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.commitments import ListRoots, list_roots
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.primitives import effects as effect
from quarkparsec.primitives.effects import Persisted, Tick
from quarkparsec.root.blocks import block_load, build_root_block, coinbase_home
from quarkparsec.root.epoch_plan import EpochPlan, paid_shard
from quarkparsec.root.importing.relay import relay
from quarkparsec.root.members.attester import MaySign
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.topology import Topology
from quarkparsec.types import Demand, Hash32, Lane, ShardId, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.epoch import Committed, Down, HasWork, Join, LaneEnded, Sealed, Working
from quarkparsec.wire.load import LegPlan
from quarkparsec.wire.root_queries import Hurry

# --- states


class Starting(NamedTuple):
    """The new term is being written, with the write `token`."""

    token: int


class Between(NamedTuple):
    """No epoch is open."""


class AwaitingLane(NamedTuple):
    """The participants of `plan` are running `lane`."""

    plan: EpochPlan
    lane: int
    ended: dict[ShardId, LaneEnded]
    """The reports so far. Invariant: ended.keys() <= plan.participants."""
    late: frozenset[ShardId] = frozenset()
    """The participants that have been enlisted for this lane, and begin with it."""
    legs: Mapping[ShardId, LegPlan] = {}
    """For each shard, the plan of the calls that it executes by sums (speculatively) at the start of lane 2."""
    excerpts: Mapping[ShardId, dict[ShardId, list[bytes]]] = {}
    """In a follower: the excerpts of the other shards' legs that each shard gets for this lane, by receiver and
    source."""

    def followed_by(self, lane: int, missing: Collection[ShardId]) -> AwaitingLane:
        """Return the state in which `lane` runs next. Its participants also include the `missing` shards, and for
        lane 2, the shards that are chosen to execute calls by sums."""
        legs = self.plan.legs(self.ended.values(), missing) if lane == Lane.TICKETS else {}
        excerpts = relay(self.ended.values())
        return AwaitingLane(self.plan, lane, {}, legs=legs, excerpts=excerpts).enlist(
            self.plan.outsiders([*missing, *legs])
        )

    def legs_for(self, shard_id: ShardId) -> LegPlan | None:
        """Return the plan for the calls by sums that is sent to `shard_id`, or None if the lane has no such calls. A
        shard that was added after the planning gets only the common fields, and no calls to execute."""
        other = next(iter(self.legs.values()), None)
        return self.legs.get(
            shard_id, other and LegPlan(other.legs, other.owners, other.ticket_share)
        )

    def enlist(self, shards: Collection[ShardId]) -> AwaitingLane:
        """Return this state with `shards` added as participants that begin with the current lane."""
        return self._replace(plan=self.plan.enlist(shards), late=self.late.union(shards))


class AwaitingSeals(NamedTuple):
    """All lanes have ended, and the participants are making their blocks durable."""

    plan: EpochPlan
    tips: dict[ShardId, Wei]
    """The tips of each participant's lanes."""
    demands: dict[ShardId, Demand]
    """Whether each participant had time for all its transactions."""
    fees: dict[ShardId, Wei]
    """The fees that the coinbase's shard has to credit; empty if that shard takes no part."""
    summaries: dict[ShardId, ShardSummary]
    """The summaries of the blocks sealed so far. Invariant: summaries.keys() <= plan.participants."""

    outlines: dict[ShardId, bytes]
    """The order metadata of the participants that have transactions in a block in execution order."""

    list_parts: dict[ShardId, bytes]
    """Each participant's share of the roots of transactions and receipts, sent with its summary."""

    @property
    def credited(self) -> Wei:
        """What the coinbase gets in this epoch."""
        return Wei(sum(self.fees.values()))

    def block(
        self,
        head: RootBlock,
        roots: ListRoots,
        upcoming: tuple[RuleChange, ...],
        *,
        splits: bool,
    ) -> RootBlock:
        """Build the root block after `head` from the collected summaries. All participants must have sealed."""
        return build_root_block(
            head,
            self.plan,
            self.summaries,
            self.credited,
            demand=max(self.demands.values(), default=Demand.MET),
            load=block_load(head, self.plan, self.summaries, self.demands),
            splits=splits,
            roots=roots,
            upcoming=upcoming,
        )

    def roots(self) -> ListRoots:
        """Combine the participants' parts into the roots of the block's transactions and receipts. All participants
        must have sealed. Raises InvalidInput."""
        count = sum(
            summary.transaction_count for summary in self.summaries.values() if summary.outline
        )
        return list_roots(count, self.list_parts.values())


class WritingRootBlock(NamedTuple):
    """The root block is being written, with the write `token`. The epoch can't be aborted any more."""

    block: RootBlock
    token: int
    skipped: tuple[Hash32, ...] = ()
    """The empty blocks before it that a follower writes in the same write batch."""


InRound = AwaitingLane | AwaitingSeals
State = Starting | Between | AwaitingLane | AwaitingSeals | WritingRootBlock


Transition = Callable[[Any, Any, Any], State]
"""(the machine, its state, an event) → the next state."""


def always(transition: Transition) -> dict[type, Transition]:
    """Return the table that applies `transition` in every state."""
    return {Starting: transition, **once_started(transition)}


def once_started(transition: Transition) -> dict[type, Transition]:
    """Return the table that applies `transition` in every state but Starting."""
    return dict.fromkeys((Between, *get_args(InRound), WritingRootBlock), transition)


def awaiting_seals(head: RootBlock, now: AwaitingLane) -> AwaitingSeals:
    """Return the state that follows once all participants have ended the last lane. It assigns the epoch's tips, and
    the fees pending in `head`, to the coinbase's shard, if that takes part."""
    tips = {shard_id: from_amount(ended.tips) for shard_id, ended in now.ended.items()}
    paid = paid_shard(coinbase_home(head), now.ended)
    total = Wei(head.fees_pending + sum(tips.values()))
    demands = {shard_id: Demand(ended.demand) for shard_id, ended in now.ended.items()}
    fees = {} if paid is None else {paid: total}
    outlines = {report.shard_id: report.outline for report in now.ended.values() if report.outline}
    return AwaitingSeals(now.plan, tips, demands, fees, {}, outlines, {})


def latecomers(
    now: AwaitingLane, following: int | None, missing: tuple[ShardId, ...], ready: set[ShardId]
) -> tuple[ShardId, ...]:
    """Return the shards to add to the current lane, before the lane `following` opens.

    These are the `missing` shards (needed by later lanes) that are also `ready` (have transactions), since they make
    a block anyway. Lane 2 is long, so before it, all `ready` shards are added, but only once. If no lane follows, or
    the rules don't let shards begin in a later lane, all `missing` shards are added.
    """
    if following is None or not now.plan.enlists_late:
        return missing
    takes_all = following == Lane.TICKETS and not now.late
    return now.plan.outsiders(ready if takes_all else ready.intersection(missing))


def takes_part(now: State, shard_id: ShardId) -> TypeGuard[InRound]:
    """Return whether an attempt at an epoch is under way that includes the shard."""
    return isinstance(now, InRound) and shard_id in now.plan.participants


def without_participant(now: AwaitingLane, shard_id: ShardId) -> AwaitingLane:
    """Return the state `now` without the participant `shard_id`."""
    others = tuple([other for other in now.plan.participants if other != shard_id])
    ended = {other: report for other, report in now.ended.items() if other != shard_id}
    return AwaitingLane(
        now.plan._replace(participants=others), now.lane, ended, excerpts=now.excerpts
    )


def is_undecided(now: State, sealed: Sealed) -> bool:
    """Return whether the fate of the shard block `sealed` is still open: its round is running, or the root block of
    its epoch is being written."""
    if isinstance(now, WritingRootBlock):
        return sealed.round.epoch == now.block.number
    return isinstance(now, InRound) and sealed.round == now.plan.round


# --- events, besides the shards' messages


class LinkUp(NamedTuple):
    """The shard can be reached (again)."""

    shard_id: ShardId


class LinkDown(NamedTuple):
    """The connection to the shard broke, so it won't answer."""

    shard_id: ShardId


class ClockRead(NamedTuple):
    """A reading of the wall clock. Only block timestamps depend on it, because the clock can be set forward or
    back."""

    ahead_ms: int
    """The wall clock's offset: milliseconds since 1970, minus the state machine's `now_ms`."""
    asleep_ms: int = 0
    """For how long the host has been suspended. `now_ms` doesn't advance during that time."""
    inherited: int | None = None
    """The offset of the previous leading master's time: that time, minus `now_ms` and `asleep_ms`."""


class DiskSpaceRead(NamedTuple):
    """Whether the master's disk has free space for more than the necessary writes."""

    has_room: bool


class AllUpgraded(NamedTuple):
    """Every process of the cluster knows the latest rules, and no older one is let in any more."""


Event = (
    Join
    | HasWork
    | LaneEnded
    | wire.Enlist
    | wire.ExcerptsMade
    | Hurry
    | Sealed
    | Committed
    | Working
    | LinkUp
    | LinkDown
    | Down
    | ClockRead
    | DiskSpaceRead
    | AllUpgraded
    | Persisted
    | Tick
)

# --- effects, besides messages and writes


class EpochCommitted(NamedTuple):
    """An epoch is committed."""

    block: RootBlock


class Excluded(NamedTuple):
    """A shard is left out until it joins again."""

    shard_id: ShardId
    reason: str


class Joined(NamedTuple):
    """A shard takes part (again)."""

    shard_id: ShardId


class Held(NamedTuple):
    """The shard takes part in no epoch until it is released or has moved. `block_hash` is that of its last block."""

    shard_id: ShardId
    block_hash: Hash32


class Rearranged(NamedTuple):
    """A new topology is durable."""

    topology: Topology


class Refuted(NamedTuple):
    """A follower has found the block after its head invalid."""

    blocks: tuple[SignedBlock, ...]
    """The invalid block, and those after it up to the next signature."""
    reason: str
    is_provable: bool
    """Whether the signature covers the invalid data. If not, a source may have altered the block, and not the
    producer."""


Announcement = (
    EpochCommitted
    | Excluded
    | Joined
    | Held
    | Rearranged
    | Refuted
    | MaySign
    | Equivocated
    | wire.HeadAdvanced
)
Effect = effect.Send[wire.FromMaster] | effect.Persist | effect.WakeAt | Announcement
