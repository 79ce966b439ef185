"""Finds by bisection the transaction that makes a shard's rounds fail, and keeps it out of the block.

An error in sealing names no transaction. So all that a failed round has tried become *suspects*, each with a weight:

    a new suspect     2 / the number of transactions that the round has tried
    an old one        twice its last weight

A block takes suspects up to a total weight of 1, and always the first one. That is half as many after each failure,
and in the end only one. Other transactions aren't held up. A committed block clears those that it has tried.

A suspect that has failed three rounds by itself is refused. That takes effect only if the block without it is
committed, so a shard that can't make any block drops nothing.

The transaction may also be another shard's, which has sent a credit, a write set or a request. So a shard whose round
has failed *accuses* all shards that have sent it work, and they suspect what they have tried in that round. Then
several shards bisect at once, and none must be blamed for the suspects of another. So they take their suspects one
shard after the other, by the number of the round. And they refuse one only in a block in which their accusers take
part.
"""

from collections import deque
from collections.abc import Mapping, Set
from enum import Enum, auto
from typing import Final

from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.epoch import Round

WEIGHT_MAX: Final = 8.0
"""The weight at which a suspect is refused. A transaction that was alone in a failed round starts with 2."""

EMPTY_FAILURES_MAX: Final = 3
"""After this many failed rounds in a row without any transaction, the fault is the shard's own, and it stops."""

SHARED_FAILURES_MAX: Final = 32
"""The most failed rounds in a row for which a shard accuses others, before it stops. Bisection takes half as many at
most. Each costs all shards a round, and new transactions may keep arriving for a shard that can't make any block."""

RECENT_ROUNDS: Final = 4
"""The rounds whose transactions a shard remembers. An accusation may arrive after the master has opened the next."""

SUSPICION_BLOCKS_MAX: Final = 1_000
"""After this many blocks without a failure, all suspects are forgotten. Some of them are never tried again."""

ALWAYS_FAILS: Final = "dropped unpaid: this node fails whenever it makes a block with it"


class Ruling(Enum):
    """What a block does with a transaction."""

    TRY = auto()
    WAIT = auto()
    REFUSE = auto()


class Probation:
    """Decides which suspects one round may try, and records all transactions that it has tried.

    The round's jobs use this object, while the `Quarantine` stays with the shard's machine.
    """

    def __init__(
        self,
        weights: Mapping[Hash32, float] | None = None,
        accusers: Set[ShardId] = frozenset(),
        *,
        takes_suspects: bool = True,
        may_refuse: bool = True,
    ) -> None:
        self.tried: Final[set[Hash32]] = set()
        self.weights: Final = weights or {}
        self.witnesses: Set[ShardId] = frozenset()
        """The accusers that must take part in the epoch, because this block refuses a transaction that they have
        failed on."""
        self._accusers: Final = accusers
        self._takes_suspects: Final = takes_suspects
        self._may_refuse: Final = may_refuse
        self._load = 0.0
        """The total weight of the suspects tried. Invariant: ≤ 1, unless there is only one."""

    def rule(self, transaction_hash: Hash32) -> Ruling:
        """Decide whether this round tries a transaction, postpones it or refuses it, by its weight as a suspect.

        Call this before any work on the transaction: TRY records it as tried.
        """
        if self.weights and transaction_hash not in self.tried:
            weight = self.weights.get(transaction_hash, 0.0)
            if weight >= WEIGHT_MAX:
                if not self._may_refuse:
                    return Ruling.WAIT
                self.witnesses = self._accusers
                return Ruling.REFUSE
            is_full = self._load and self._load + weight > 1
            if weight and (is_full or not self._takes_suspects):
                return Ruling.WAIT
            self._load += weight
        self.tried.add(transaction_hash)
        return Ruling.TRY


class Quarantine:
    """The transactions that one shard suspects of making rounds fail, with their weights."""

    def __init__(self) -> None:
        self._weights: Mapping[Hash32, float] = {}
        """The weight of each suspect. Replaced and never changed in place, because the job of an aborted round may
        still read it."""
        self._accusers = frozenset[ShardId]()
        """The shards, this one included, whose rounds have failed after they had received work from others."""
        self._recent: Final = deque[tuple[Round, Probation]](maxlen=RECENT_ROUNDS)
        self._empty_failures = 0
        self._shared_failures = 0
        self._good_blocks = 0

    @property
    def is_hopeless(self) -> bool:
        """Whether so many rounds in a row have failed that leaving transactions out won't help, and the shard should
        stop.
        """
        return (
            self._empty_failures >= EMPTY_FAILURES_MAX
            or self._shared_failures >= SHARED_FAILURES_MAX
        )

    def probation(self, epoch_round: Round, router: LaneRouter) -> Probation:
        """Create and remember the `Probation` of the new round `epoch_round`.

        While there are accusers, the shards try their suspects in different rounds, and refuse a suspect only if all
        accusers are present.
        """
        accusers, number = self._accusers, epoch_round.epoch + epoch_round.attempt
        probation = Probation(
            self._weights,
            accusers,
            takes_suspects=not accusers or number % router.shard_count == router.shard_id,
            may_refuse=accusers <= router.present,
        )
        self._recent.append((epoch_round, probation))
        return probation

    def suspect(self, probation: Probation, accuser: ShardId | None = None) -> None:
        """Record a failed round of this shard, and raise the weights of the transactions that its `probation` has
        tried.

        `accuser` is this shard's id if it also accuses other shards, and otherwise None.
        """
        self._raise_weights(probation, accuser)
        is_empty = accuser is None and not probation.tried
        self._empty_failures = self._empty_failures + 1 if is_empty else 0
        self._shared_failures += accuser is not None

    def receive(self, accuser: ShardId, epoch_round: Round) -> None:
        """Handle the accusation that `epoch_round` failed in the shard `accuser` after this shard had sent it work.

        The transactions that this shard tried in that round become more suspect: their weights rise.
        """
        for recent_round, probation in self._recent:
            if recent_round == epoch_round:
                self._raise_weights(probation, accuser)

    def clear(self, tried: Set[Hash32]) -> None:
        """Reset the failure counts after a commit, and stop suspecting the transactions that the block has
        `tried`.
        """
        self._empty_failures = self._shared_failures = 0
        self._good_blocks += 1
        self._recent.clear()
        kept = self._weights if self._good_blocks < SUSPICION_BLOCKS_MAX else {}
        self._weights = {
            suspect: weight for suspect, weight in kept.items() if suspect not in tried
        }
        if not self._weights:
            self._accusers = frozenset()

    def _raise_weights(self, probation: Probation, accuser: ShardId | None) -> None:
        """Give each transaction that `probation` has tried twice the weight that it had when that round began.

        So a round counts only once, however many shards have failed in it. A new suspect gets 2 / the number tried.
        """
        tried, had, now = frozenset(probation.tried), probation.weights, self._weights
        doubled = {suspect: 2 * had.get(suspect, 1 / len(tried)) for suspect in tried}
        self._weights = {
            **now,
            **{suspect: max(doubled[suspect], now.get(suspect, 0)) for suspect in tried},
        }
        self._good_blocks = 0
        if accuser is not None and tried:
            self._accusers |= {accuser}
