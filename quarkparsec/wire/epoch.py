"""The messages of the epoch protocol, between the master and the shards.

    shard                                   master
      │ <──────────── Invite ───────────────── │   "I don't know you (any more): join"
      │ ───────────── Join ──────────────────> │   "this is what my disk has"
      │ <──────────── Welcome ──────────────── │   "this is what the root chain has of you"
      │ ───────────── Committed ─────────────> │   "I have applied the head: include me"
      │ ───────────── HasWork ───────────────> │
      │                                        │   ── an epoch ──
      │ <──────────── Open ─────────────────── │
      │ ───────────── LaneEnded ─────────────> │   barrier
      │ <──────────── OpenLane ─────────────── │   lane 2, if a shard needs it; then lane 3
      │ ───────────── Enlist ────────────────> │   "I have asked these shards, which don't take part yet"
      │ ───────────── LaneEnded ─────────────> │   barrier
      │ <──────────── Seal ─────────────────── │
      │ ───────────── Sealed ────────────────> │   barrier; the block is durable in the shard
      │                                        │   the root block becomes durable: the commit point
      │ <──────────── Commit ───────────────── │   to every shard that isn't dormant
      │ ───────────── Committed ─────────────> │

A shard that is first needed in lane 2 or 3 gets an `Open` for that lane. A *dormant* shard, which has neither work
nor a block, gets no `Commit`. Its slave gets one `HeadAdvanced` for all such shards.

A follower's `Open` brings the producer's block, and the shard runs all its lanes at once. If it brings only the
shard's own legs, the shard first answers with their `Excerpts`. It runs the block when `OpenLane` brings the others'.
A follower that is catching up saves that barrier, because its shards exchange the excerpts of the next block while
they execute this one: `Preview`, `ExcerptsMade`, `ExcerptsRelayed`. If any of those is lost, the barrier takes place,
or the repeated `Open` brings everything.

`Abort` can end a round until its root block is being written. Messages may be lost, repeated, delayed and reordered.
The master repeats messages without an answer, and the shard repeats Join and HasWork. A shard that is still working
on a repeated message answers `Working`, so that a slow shard isn't taken for a dead one. If a shard has stopped, its
slave answers `Down` to every message.

Three ordered numbers show whether a message is current or outdated:

- A *term* counts the master's starts. It is durable before the first message that has it.
- A *round* is one attempt at an epoch: (epoch, term, attempt). A later round replaces an earlier one.
- A shard's *join attempt* is named by (incarnation, number). The incarnation is greater after each
  start of the shard, and durable before the first Join. A Welcome answers exactly one join attempt. So a delayed
  Welcome can't make a shard drop a block that has been committed since.
"""

from enum import IntEnum
from typing import Annotated

from msgspec import Meta, Struct

from quarkparsec.types import Demand, Epoch, Recipient, ShardId
from quarkparsec.wire.amounts import AmountField, to_amount
from quarkparsec.wire.development import AccountChange
from quarkparsec.wire.load import Census, LegPlan, StorageTally, Tally

HashField = Annotated[bytes, Meta(min_length=32, max_length=32)]
CountField = Annotated[int, Meta(ge=0)]


class Round(Struct, frozen=True, order=True, array_like=True):
    """One attempt at an epoch. Later ones are greater."""

    epoch: Epoch
    term: CountField
    attempt: CountField


class JoinAttempt(Struct, frozen=True, order=True, array_like=True):
    """One attempt of a shard to join. Later ones are greater."""

    incarnation: CountField
    number: CountField


class Work(IntEnum):
    """What waits in a shard. The most urgent kind is the greatest."""

    NONE = 0
    PATIENT = 1
    """Transactions with a fee cap below the next base fee."""
    STUCK = 2
    """Transactions that need an absent shard, or garbage of a split. They are worth a block now and then."""
    HEAVY = 3
    """Heavy transactions, which wait for an epoch that takes them."""
    READY = 4


# --- from a shard


class Sealed(Struct, frozen=True, tag=True):
    """The shard's block of this round is durable; `summary` is an encoded ShardSummary."""

    shard_id: ShardId
    round: Round
    summary: bytes
    list_parts: bytes = b""
    """The shard's parts of the roots of the transactions and receipts (chain/commitments.py)."""


class Join(Struct, frozen=True, tag=True, rename={"join_attempt": "visit"}):
    """The content of the shard's disk: its last committed block, and a sealed block that may be committed, too."""

    shard_id: ShardId
    join_attempt: JoinAttempt
    genesis_hash: HashField
    head: Epoch
    block_hash: HashField
    sealed: Sealed | None

    hashes_since: Epoch | None = None
    """The first root block whose hash it lacks, if the last 256 aren't enough."""


class HasWork(Struct, frozen=True, tag=True):
    """The shard has work for an epoch."""

    shard_id: ShardId
    term: CountField
    work: Work


class Excerpts(Struct, frozen=True, array_like=True):
    """What a follower's other shards must see of one shard's legs, encoded (shard/checks/excerpts.py)."""

    by_shard: dict[ShardId, bytes]
    executed: list[tuple[int, bytes]]
    """By ticket, for the shards that have a leg with that ticket."""
    written: list[tuple[int, bytes]]
    """By ticket, for the shard that has executed it."""


class LaneEnded(Struct, frozen=True, tag=True):
    """The shard has finished its part of `lane`. `wants`: later lanes (2, 3) that it needs."""

    shard_id: ShardId
    round: Round
    lane: CountField
    tips: AmountField
    """The tips of this epoch so far."""
    wants: tuple[CountField, ...]
    reaches: tuple[ShardId, ...]
    """The shards that this shard may send money to."""
    demand: Demand = Demand.MET
    """Whether transactions have to wait because of the time limits."""

    outline: bytes = b""
    """The order metadata of the shard's part of the block so far (chain/block_order.py)."""

    coinbase_shard: ShardId | None = None
    """From the coinbase's home, from data format 6 on: where the coinbase lives, if it is a contract in another
    shard."""

    fault: str = ""
    """Why the given block is invalid."""

    credited: AmountField = to_amount(0)
    """What the given block credits the coinbase."""

    heavy_ms: CountField = 0
    """The time that it has spent on heavy transactions in this epoch so far."""

    wants_turn: bool = False
    """Whether a transaction of its pool waits for a *turn*: a lock escalation to all shards
    (shard/lanes/tickets/escalation.py)."""

    has_run_turn: bool = False
    """Whether it has locked all shards for a turn in this epoch."""

    turn_gas: CountField = 0
    """The highest gas limit of the transactions that wait for a turn."""

    tallies: tuple[Tally, ...] = ()
    """The calls that it has executed in this epoch, if no later lane can add any."""

    census: Census | None = None
    """The count of the pending calls, after lane 1 of an epoch that allows sums."""

    storage: StorageTally | None = None
    """With the tallies, if the rules let a contract spread."""

    excerpts: Excerpts | None = None
    """If the given block came without the other shards' legs."""

    unpaid_ms: CountField = 0
    """What the transactions of its pool have cost without paying in this epoch so far (shard/txpool/debts.py)."""

    debtor_count: CountField = 0
    """How many calls of its pool's debtors were executed."""

    walked: tuple[Recipient, ...] = ()
    """With the tallies: the plain contracts that its calls have walked (state/walks.py)."""


class Enlist(Struct, frozen=True, tag=True):
    """The shard has sent messages of `lane` to `shards`, and doesn't know them to take part in the round."""

    shard_id: ShardId
    round: Round
    lane: CountField
    shards: tuple[ShardId, ...]


class Committed(Struct, frozen=True, tag=True):
    """The shard has applied all root blocks up to `epoch`. `work`: what waits now."""

    shard_id: ShardId
    term: CountField
    epoch: Epoch
    work: Work


class Working(Struct, frozen=True, tag=True):
    """The shard is still working on a message that the master has repeated. Gas limits its work, not the time."""

    shard_id: ShardId
    term: CountField


class Down(Struct, frozen=True, tag=True, rename={"reason": "words"}):
    """The shard has stopped; `reason` says why. Its slave continues without it. The shard joins again when it can."""

    shard_id: ShardId
    reason: str


# --- from the master


class Invite(Struct, frozen=True, tag=True):
    """Ask a shard to join. `after`: its last join attempt that the master knows. A shard with a later join attempt
    ignores this."""

    shard_id: ShardId
    term: CountField
    after: JoinAttempt


class Welcome(Struct, frozen=True, tag=True, rename={"join_attempt": "visit"}):
    """The state of the root chain, after the master has decided about the shard's sealed block, if it has one."""

    shard_id: ShardId
    join_attempt: JoinAttempt
    term: CountField
    epoch: Epoch
    """The head of the root chain."""
    root_hashes: tuple[HashField, ...]
    """The hashes of the last root blocks in ascending order, up to the head: 256 for BLOCKHASH, and those that
    the Join has asked for."""
    block_hash: HashField
    """The hash of the shard's last committed block."""
    block_number: Epoch
    base_fee: AmountField
    """The base fee of the next epoch."""
    shard_count: CountField
    """The number of shards from the next epoch on: twice the shard's own number if it has been split since."""

    rules: bytes = b""
    """The rules of the next epoch, encoded; b"" before data format 6."""


class Tickets(Struct, frozen=True, array_like=True):
    """`count` ticket numbers: first, first + step, …"""

    first: CountField
    step: CountField
    count: CountField


class GivenBlock(Struct, frozen=True, array_like=True):
    """The producer's block of a shard, which a follower is to execute. All fields are in RLP."""

    header: bytes
    entries: bytes
    fees: bytes
    legs: dict[ShardId, bytes]
    """The legs of all participants. Once all processes know excerpts, large blocks have only the shard's own."""
    excerpts: dict[ShardId, list[bytes]] | None = None
    """What concerns the shard in the others' legs, by source, if the master has that before the epoch."""


class Open(Struct, frozen=True, tag=True):
    """Take part in an epoch: run its first lane here."""

    shard_id: ShardId
    round: Round
    parent_hash: HashField
    """The hash of the last root block."""
    timestamp: CountField
    """Seconds since 1970."""
    base_fee: AmountField
    seed: HashField
    shard_count: CountField
    present: tuple[ShardId, ...]
    """The shards that can take part. Transactions that need another one wait."""
    tickets: Tickets
    """The tickets for the shard's broker in this round."""
    takes_heavy: bool = True
    """Whether heavy transactions are executed in this epoch."""
    changes: tuple[AccountChange, ...] | None = None
    """Only release 0.2 sends any, on a development chain. The field keeps the places of the next ones."""

    rules: bytes = b""
    """The rules of the block, encoded; b"" before data format 6."""

    given: GivenBlock | None = None

    has_turn: bool = False
    """Whether the epoch's turn is for the transactions of this shard's pool."""

    turn_gas: CountField = 0
    """The gas that the block keeps free for the epoch's turn, whichever shard has that."""

    commit: Commit | None = None
    """What a shard that was dormant has to apply first."""

    late: OpenLane | None = None
    """The lane in which the shard begins, if lane 1 is over. Then it only serves other shards, not its pool."""

    summed_calls_min: CountField = 0
    """From so many calls on, lane 2 runs them by sums. 0 if the rules don't allow that."""

    spreading: bytes = b""
    """The encoded step in spreading an existing contract, if that concerns this shard."""

    previewed: Round | None = None
    """In place of `given`: the round whose `Preview` had the block. A shard that lacks it waits for the repetition of
    this message, which has the block."""

    was_relayed: bool = False
    """With `previewed`: whether the shard needs that round's `ExcerptsRelayed`, too."""

    takes_debtors: bool = True
    """Whether the epoch takes the calls of senders and contracts that have cost unpaid time."""


class OpenLane(Struct, frozen=True, tag=True):
    """All participants have finished the last lane: run lane 2 or 3."""

    shard_id: ShardId
    round: Round
    lane: CountField
    participants: tuple[ShardId, ...] | None = None
    """The shards that need no `Enlist`. None stands for all."""
    legs: LegPlan | None = None
    """Only if this lane 2 begins with sums."""
    excerpts: dict[ShardId, list[bytes]] = {}
    """In a follower, what concerns this shard in the others' legs, by source."""


class Preview(Struct, frozen=True, tag=True):
    """To a follower's shard, during a round: its block of the next epoch. This isn't repeated."""

    shard_id: ShardId
    round: Round
    given: GivenBlock
    participants: tuple[ShardId, ...] = ()
    """The shards of the next epoch, if this one is to answer with `ExcerptsMade`."""
    shard_count: CountField = 0


class ExcerptsMade(Struct, frozen=True, tag=True):
    """From a follower's shard: the excerpts of the block in this round's `Preview`."""

    shard_id: ShardId
    round: Round
    excerpts: Excerpts


class ExcerptsRelayed(Struct, frozen=True, tag=True):
    """To a follower's shard: the `excerpts` that belong to the block in this round's `Preview`."""

    shard_id: ShardId
    round: Round
    excerpts: dict[ShardId, list[bytes]]


class Seal(Struct, frozen=True, tag=True):
    """All lanes have ended: credit `fees` to the coinbase, compute the roots, and make the block durable."""

    shard_id: ShardId
    round: Round
    fees: AmountField
    outlines: dict[ShardId, bytes] = {}
    """The order metadata of all participants with transactions, if this shard is one of them."""


class Commit(Struct, frozen=True, tag=True, omit_defaults=True):
    """Root block `epoch` is durable: make this shard's block visible if it has one, and drop other sealed blocks."""

    shard_id: ShardId
    term: CountField
    epoch: Epoch
    root_hash: HashField
    block_hash: HashField
    """The hash of the shard's last committed block, including this epoch."""
    base_fee: AmountField
    """The base fee of the next epoch."""
    shard_count: CountField
    """The number of shards from the next epoch on: twice the shard's own number if this block splits it."""

    rules: bytes = b""
    """The rules of the next epoch, encoded; b"" before data format 6."""

    first_kept: CountField = 0
    """Earlier blocks may be pruned. 0 says nothing."""

    skipped: tuple[HashField, ...] = ()
    """The hashes of the root blocks just before this one that had no Commit of their own: the shard was dormant, or
    a follower has committed them together with this one."""

    finalized: CountField | None = None
    """On a chain with members, the last block whose certificate is durable. Its state must stay readable."""


class HeadAdvanced(Struct, frozen=True, tag=True):
    """To a slave: a root block is durable, and dormant shards get no Commit for it."""

    commit: Commit
    """The Commit of shard 0. That of another shard differs only in its id and its last block."""
    participants: tuple[ShardId, ...]


class Abort(Struct, frozen=True, tag=True):
    """This round will never be committed: drop it."""

    shard_id: ShardId
    round: Round


FromShard = (
    Join | HasWork | LaneEnded | Enlist | Sealed | Committed | Working | Down | ExcerptsMade
)
FromMaster = Invite | Welcome | Open | OpenLane | Seal | Commit | Abort | Preview | ExcerptsRelayed
