"""The states of a shard in the epoch protocol, and the data of each.

    Absent ──> Joining ──Welcome──┬─────────────────> Committing ──┬─────────────────────────> Idle
                                  └──> Replaying ─────────^        └──> Splitting ──> Settling ──^

    Idle ──Open──> Executing ──> AtBarrier ──┬────────────────────────┬──Seal──> Building ──> Storing ──> InDoubt
                                             └──OpenLane──> Crossing ─┘

From `Idle` and every state of the second line, `Commit` leads to Committing, `Invite` to Joining, and `Abort` to
Idle. An `Open` leads a shard that was dormant through Committing first, and one that is enlisted late to Crossing.

- *Absent*: the shard has just started. It sends nothing until its incarnation is durable.
- *Joining*: it asks to join until the master welcomes it. It may have a sealed block and not know whether that was
  committed.
- *Replaying*: that block was committed, but a crash lost its state. A job executes the block again.
- *Idle*: the shard is between epochs or left out of this one. It has applied the head, unless it is dormant.
- *Executing*: a job runs lane 1. *AtBarrier*: the lane has ended here. Once it has ended in all shards, the master
  says what comes next. In a follower, that job runs all lanes of the producer's block. For a large block it only
  makes excerpts of the legs, and `OpenLane` leads back to Executing with those of the other shards.
- *Crossing*: lane 2 or 3 runs, in jobs that process the messages of other shards. The shard keeps answering them
  after its own part has ended, until the next lane opens or the block is sealed.
- *Building*: a job builds the block. *Storing*: the block is being made durable. *InDoubt*: the block is durable, and
  only the master knows whether it is committed.
- *Committing*: the root block is durable, and the shard writes its part of it.
- *Splitting*: that root block has split the shard, and the database of its other half is being made. *Settling*: that
  database exists, and the shard records durably that it is only one half now.

From Executing to InDoubt, the shard is *in a round*. An `Abort`, a later `Open`, a `Commit` without its block, or a
job that fails drops everything that it did in the round.
"""

from typing import NamedTuple

from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.shard.checks.importing import Divided
from quarkparsec.shard.lanes.open_round import OpenRound
from quarkparsec.shard.lanes.run import LaneRun
from quarkparsec.shard.shard_chain import RootHead
from quarkparsec.types import Epoch, Hash32, Lane, ShardId
from quarkparsec.wire import epoch as wire


class Absent(NamedTuple):
    """The shard has started, and waits for the write of its incarnation."""

    token: int


class Joining(NamedTuple):
    join_attempt: wire.JoinAttempt
    record: SealedRecord | None
    """The sealed block that may have been committed."""
    built: BuiltBlock | None
    """The sealed block together with its state, unless a crash has lost that."""
    hashes_since: Epoch | None = None
    """The first root block whose hash the shard has asked for, because a Welcome had too few."""


class Replaying(NamedTuple):
    head: RootHead
    root_hashes: tuple[Hash32, ...]
    """The hashes of the last root blocks, up to the head."""
    job_id: int


class Idle(NamedTuple):
    """The shard has joined, and is in no round."""


class Executing(NamedTuple):
    open_round: OpenRound
    job_id: int
    lane: int = Lane.IN_SHARD
    """The lane that the master has opened."""


class AtBarrier(NamedTuple):
    open_round: OpenRound
    ended: wire.LaneEnded
    imported: BuiltBlock | Divided | None = None
    """In a follower, the producer's block: executed and valid, or still waiting for the other shards' excerpts."""


class Crossing(NamedTuple):
    open_round: OpenRound
    run: LaneRun
    ended: wire.LaneEnded | None
    """The report to the master, once this shard's part has ended."""

    @property
    def job_id(self) -> int | None:
        """The job that is running."""
        return self.run.job_id


class Building(NamedTuple):
    open_round: OpenRound
    job_id: int


class Storing(NamedTuple):
    open_round: OpenRound
    record: SealedRecord
    built: BuiltBlock
    token: int


class InDoubt(NamedTuple):
    open_round: OpenRound
    record: SealedRecord
    built: BuiltBlock


class Committing(NamedTuple):
    head: RootHead
    built: BuiltBlock | None
    """This shard's block of the epoch, if it has one."""
    token: int


class Splitting(NamedTuple):
    child: ShardId


class Settling(NamedTuple):
    child: ShardId
    token: int


Waiting = Idle | AtBarrier | InDoubt
"""The states in which a shard has nothing to do until the master's next order."""

InRound = Executing | AtBarrier | Crossing | Building | Storing | InDoubt
State = Absent | Joining | Replaying | Idle | InRound | Committing | Splitting | Settling
