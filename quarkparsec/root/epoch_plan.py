"""What the master decides when it opens an epoch, before any shard has answered.

*Timestamp.* The chain's time (clock.py) in whole seconds, but never less than the parent's. Ethereum requires
strictly rising timestamps. Epochs here take milliseconds, so with that rule a busy chain would run ahead of the clock
without bound. Sub-second chains with Ethereum's block format (Arbitrum) do the same; contracts and clients cope.

*Base fee.* There is one for the whole cluster; chain/fees.py derives it from the parent.

*Seed.* A hash of the parent's hash: fixed before anyone could influence it, and the same for every attempt at the
epoch.

*Rules.* The parent says what they are (chain/rules.py).

*Participants.* The joined shards that have work, and with them the coinbase's home, which receives the epoch's tips
or says which shard does. Other shards are *enlisted* when money, tips or tickets first reach them.

*Tickets.* The broker of each joined shard gets numbers for one attempt at the epoch.

*Lanes.* Once every participant has ended a lane, the next one is:

    lane 1 ──> 2, if a transaction needs tickets ──> 3 ──> seal
       ├─────> 3, if money leaves a shard ────────────────^
       └──────────────────────────────────────────────────^

A shard that is enlisted in lane 2 or 3 begins there. Nothing has touched it before, so its lanes until then are
empty. Lane 3 always follows lane 2: only when no ticket is alive does every shard know what it executed, and what its
tips are.

Processes from before revision 2 of the rules can't begin late. In such an epoch, shards are only enlisted in lane 1,
and lane 2 needs all of them.
"""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.live_spreading import Spreading
from quarkparsec.chain.rules import RUNS_ANYWHERE, ChainRules, revision_of
from quarkparsec.crypto.keccak import keccak
from quarkparsec.root.load.leg_plan import plan_legs
from quarkparsec.types import Hash32, Lane, ShardId, Wei
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.epoch import LaneEnded
from quarkparsec.wire.load import LegPlan

_SEED_DOMAIN: Final = b"quarkparsec epoch seed"


class EpochPlan(NamedTuple):
    """One attempt at an epoch."""

    round: wire.Round
    timestamp: int
    """Seconds since 1970."""
    base_fee: Wei
    seed: Hash32
    participants: tuple[ShardId, ...]
    """The shards that take part, in ascending order."""
    tickets: Mapping[ShardId, wire.Tickets]
    """The tickets of each joined shard, whether it takes part or not."""
    takes_heavy: frozenset[ShardId]
    """The shards that execute heavy transactions (root/schedule.py)."""

    rules: ChainRules | None = None
    """The rules of the block; None before data format 6."""

    given: RootBlock | None = None
    """In a follower: the producer's block, which this epoch must reproduce."""

    blocks: Mapping[ShardId, wire.GivenBlock] = {}
    """In a follower: the shard block that each participant has to execute."""

    previews: tuple[wire.Preview, ...] = ()
    """In a follower: shard blocks of the following epoch, which are sent ahead while this one executes."""

    turn: ShardId | None = None
    """The shard whose transactions get the epoch's lock escalation."""

    turn_gas: int = 0
    """The gas that every shard keeps free for the escalated ticket."""

    summed_calls_min: int = 0
    """The fewest calls for which lane 2 uses speculative execution ("sums") instead of tickets; 0 for never."""

    spreading: Spreading | None = None
    """This epoch's step of the migration that spreads an existing contract's storage over all shards."""

    takes_debtors: bool = True
    """Whether the shards take the calls of senders and contracts that have cost unpaid time."""

    @property
    def is_true(self) -> bool:
        """Whether the epoch makes a block in execution order (data format 6 and later)."""
        return self.rules is not None

    @property
    def enlists_late(self) -> bool:
        """Whether the rules let a shard be added to the epoch as late as lane 2 or 3."""
        return revision_of(self.rules) >= RUNS_ANYWHERE

    @property
    def present(self) -> tuple[ShardId, ...]:
        """The shards that can be reached in this epoch, in ascending order."""
        return tuple(sorted(self.tickets))

    @property
    def lacks_participants(self) -> bool:
        """Whether a follower has lost a shard that the producer's block needs. The block can't be committed then, but
        the other shards may still find it invalid."""
        return self.given is not None and not {*self.given.participants} <= {*self.participants}

    @property
    def needs_excerpts(self) -> bool:
        """Whether a follower's shards must first exchange excerpts, the parts of each other's legs that concern them,
        before they can execute the producer's block."""
        return lack_excerpts(self.blocks)

    def under(self, rules: ChainRules | None, parent: RootBlock) -> EpochPlan:
        """Return this plan with its final `rules`. The first block in execution order may get another base fee
        from them."""
        base_fee = self.base_fee if parent.is_true else base_fee_after(parent, rules)
        return self._replace(rules=rules, base_fee=base_fee)

    def legs(
        self, ended: Iterable[LaneEnded], missing: Iterable[ShardId]
    ) -> dict[ShardId, LegPlan]:
        """Plan which shards execute which calls by sums (speculatively) in lane 2, from the counts of pending calls
        in the reports `ended`. `missing`: the shards that will be added to the epoch in any case."""
        census = dict(
            sorted([(report.shard_id, report.census) for report in ended if report.census])
        )
        taking_part, rotation = {*self.participants, *missing}, int.from_bytes(self.seed)
        return plan_legs(census, taking_part, self.present, rotation, self.summed_calls_min)

    def splits(self, parent: RootBlock) -> bool:
        """Return whether the producer's block, which a follower is importing after `parent`, splits the shards."""
        return self.given is not None and self.given.shard_count != parent.shard_count

    def outsiders(self, shards: Iterable[ShardId]) -> tuple[ShardId, ...]:
        """Return those of `shards` that have joined but don't take part yet, in ascending order."""
        return tuple(sorted(self.tickets.keys() & {*shards}.difference(self.participants)))

    def enlist(self, shards: Iterable[ShardId]) -> EpochPlan:
        """Return a copy of this plan with more participants."""
        return self._replace(participants=tuple(sorted({*self.participants, *shards})))


def plan_epoch(
    parent: RootBlock,
    epoch_round: wire.Round,
    participants: tuple[ShardId, ...],
    tickets: Mapping[ShardId, wire.Tickets],
    clock_ms: int,
    takes_heavy: frozenset[ShardId] = frozenset(),
) -> EpochPlan:
    """Return the plan for `epoch_round`, an attempt at the epoch after `parent`. The base fee, seed and rules follow
    from `parent`, and the timestamp from `clock_ms`, in milliseconds since 1970."""
    return EpochPlan(
        epoch_round,
        max(clock_ms // 1_000, parent.header.timestamp),
        base_fee_after(parent),
        seed_after(parent.hash),
        participants,
        tickets,
        takes_heavy,
        rules=parent.next_rules,
    )


def seed_after(parent_hash: Hash32) -> Hash32:
    """Return the seed of the epoch after a root block."""
    return keccak(_SEED_DOMAIN + parent_hash)


def next_lane(lane: int, ended: Iterable[LaneEnded]) -> int | None:
    """Return the lane that follows `lane`, given the lanes that the shards request in their reports `ended`, or None
    if the blocks are to be sealed."""
    wanted = {number for report in ended for number in report.wants}
    if lane == Lane.IN_SHARD and Lane.TICKETS in wanted:
        return Lane.TICKETS
    if lane == Lane.TICKETS or (lane == Lane.IN_SHARD and Lane.TRANSFERS in wanted):
        return Lane.TRANSFERS
    return None


def paid_shard(home: ShardId, ended: Mapping[ShardId, LaneEnded]) -> ShardId | None:
    """Return the shard that credits the epoch's tips to the coinbase: its `home`, or the shard that `home` reports
    the account to live in. Return None if either takes no part; the tips then stay pending."""
    if home not in ended:
        return None
    elsewhere = ended[home].coinbase_shard
    if elsewhere is None:
        return home
    return elsewhere if elsewhere in ended else None


def missing_participants(plan: EpochPlan, ended: Iterable[LaneEnded]) -> tuple[ShardId, ...]:
    """Return the joined shards that must be added to `plan`, in ascending order, because the reports `ended` from
    lane 1 show that later lanes need them."""
    answers = tuple(ended)
    reached = {shard_id for report in answers for shard_id in report.reaches}
    reached |= {report.coinbase_shard for report in answers if report.coinbase_shard is not None}
    if next_lane(Lane.IN_SHARD, answers) == Lane.TICKETS and not plan.enlists_late:
        reached |= set(plan.present)
    return plan.outsiders(reached)


def lack_excerpts(blocks: Mapping[ShardId, wire.GivenBlock]) -> bool:
    """Return whether any shard's entry in `blocks` has neither all other shards' legs nor excerpts of them, so that
    the shards must exchange excerpts first."""
    return any(
        len(block.legs) < len(blocks) and block.excerpts is None for block in blocks.values()
    )
