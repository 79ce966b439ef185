"""The search for a transaction. It may be in a block, in a pool, on its way from one to the other, or unknown.

    Begin ──> likely slaves, one by one ──> all slaves ──> those that lag behind ──> Found | Nowhere | SearchFailed
                                              ^  └──────────────┴── leaders change ─────> Pause ──┐
                                              └──────────────────────── Begin ────────────────────┘

A transaction waits in its sender's shard, and ends in a block of that shard or of the one that executed it. The
gateway that admitted it knows both, and another one reads them from a pointer (pointers.py). It asks those first:
by multi-gets for the transaction, and here for its stage. Then it asks all slaves, by these rules:

1. Shards don't commit an epoch at the same instant. So a transaction may have left one shard's pool before the other
   shard shows its block. That block is no later than the last one that the first shard has applied. So if no slave
   has the transaction, those with a shard that lags behind are asked again, up to that block.
2. Shards move. A shard that leaves its old slave before that one is asked, and reaches its new slave after that one
   was asked, is never searched. So all answers must be based on the same topology; otherwise the search starts over.
3. If a slave can't be reached, a result from another one is still valid. If no slave has found anything, the missing
   one may have the transaction. So the search waits until others lead its shards. It fails if there are no others.
"""

from collections.abc import Callable, Iterable, Sequence
from enum import Enum, auto
from typing import Final, NamedTuple, Protocol

from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS, REARRANGED_POLL_MS, SUCCESSOR_POLL_MS
from quarkparsec.root.topology import Topology
from quarkparsec.shard.transaction_status import furthest
from quarkparsec.types import Hash32, ShardKey, Stage, shard_of
from quarkparsec.wire.queries import (
    FindStatus,
    FindTransaction,
    FoundStatus,
    FoundTransaction,
    StatusResponse,
    TransactionResponse,
)


class SlaveResponse[Seen](Protocol):
    """The answer of a slave."""

    @property
    def found(self) -> Seen | None:
        """What the slave knows about the transaction."""

    @property
    def lowest(self) -> int:
        """The last root block that all its shards had applied."""

    @property
    def highest(self) -> int:
        """The last root block that any of its shards had applied."""

    @property
    def topology(self) -> int:
        """The version of the topology that the slave knew."""


class SearchKind[Sought: (FoundTransaction, FoundStatus)](NamedTuple):
    """What a search asks the slaves, and how it compares their answers."""

    request: Callable[[Hash32, int], FindTransaction | FindStatus]
    response: type[SlaveResponse[Sought]]
    best: Callable[[Iterable[Sought | None]], Sought | None]
    """Selects the best of several answers."""
    is_final: Callable[[Sought], bool]
    """Whether no other answer can be better."""


def _first(found: Iterable[FoundTransaction | None]) -> FoundTransaction | None:
    return next((candidate for candidate in found if candidate is not None), None)


def _is_committed(status: FoundStatus) -> bool:
    return status.stage is Stage.COMMITTED


WHERE: Final = SearchKind(FindTransaction, TransactionResponse, _first, lambda _: True)
HOW_FAR: Final = SearchKind(FindStatus, StatusResponse, furthest, _is_committed)


_MOVING: Final = "shards are being moved, try again in a moment"

# --- events


class Begin(NamedTuple):
    """Start or restart the search with this topology, the latest that the gateway knows."""

    topology: Topology


class Answered[Sought: (FoundTransaction, FoundStatus)](NamedTuple):
    """The answers or errors of the slaves, in the order of `AskSlaves`."""

    outcomes: Sequence[SlaveResponse[Sought] | QuarkparsecError]


# --- effects


class AskSlaves(NamedTuple):
    """Ask these slaves in parallel, then step with `Answered`."""

    slaves: tuple[str, ...]
    epoch: int
    """The slaves answer once their shards have applied this root block."""


class Pause(NamedTuple):
    """Shards are moving, or get new leaders: wait this long, then step with `Begin`."""

    duration_ms: int


class Found[Sought: (FoundTransaction, FoundStatus)](NamedTuple):
    """The search is over."""

    found: Sought


class Nowhere(NamedTuple):
    """The search is over: no slave knows the transaction."""


class SearchFailed(NamedTuple):
    """The search is over without a result."""

    error: QuarkparsecError


type Effect[Sought: (FoundTransaction, FoundStatus)] = (
    AskSlaves | Pause | Found[Sought] | Nowhere | SearchFailed
)


class _Round(Enum):
    """The slaves that are being asked."""

    LIKELY = auto()
    ALL = auto()
    BEHIND = auto()


class Search[Sought: (FoundTransaction, FoundStatus)]:
    """One search: step(event) → effect."""

    def __init__(self, query: SearchKind[Sought], epoch: int, keys: Sequence[ShardKey]) -> None:
        """`epoch`: slaves must have applied this root block. `keys`: those of the sender and of the frames, if the
        gateway knows them."""
        self._query: Final[SearchKind[Sought]] = query
        self._epoch: Final = epoch
        self._keys = keys
        self._likely: list[str] = []
        """Slaves to ask next, one at a time."""
        self._best: Sought | None = None
        """The best answer of the likely slaves so far."""
        self._round = _Round.LIKELY
        self._asked: tuple[str, ...] = ()
        """The slaves of the last `AskSlaves`, in the order in which their outcomes arrive."""
        self._pause_budget_ms = CATCH_UP_TIMEOUT_MS
        """The time that is left for pauses before the search fails."""

    def step(self, event: Begin | Answered[Sought]) -> Effect[Sought]:
        """Handle `event`, and return the next effect."""
        if isinstance(event, Begin):
            self._topology = event.topology
            self._likely = likely_slaves(self._keys, event.topology)
            self._keys = ()  # likely slaves are asked only once
            return self._ask_next()
        if self._round is _Round.LIKELY:
            return self._on_likely_outcome(event.outcomes[0])
        return self._on_outcomes(event.outcomes)

    def _ask_next(self) -> Effect[Sought]:
        """Ask the next likely slave. When none is left, return their best answer, or else ask all leading slaves."""
        if self._likely:
            return self._ask(_Round.LIKELY, (self._likely.pop(0),), self._epoch)
        if self._best is not None:
            return Found(self._best)
        leading = tuple(sorted(set(self._topology.holders)))
        return self._ask(_Round.ALL, leading, self._epoch)

    def _ask(self, round_: _Round, slaves: tuple[str, ...], epoch: int) -> AskSlaves:
        self._round, self._asked = round_, slaves
        return AskSlaves(slaves, epoch)

    def _on_likely_outcome(
        self, outcome: SlaveResponse[Sought] | QuarkparsecError
    ) -> Effect[Sought]:
        """Handle the `outcome` of a likely slave. If it is unreachable, the next one may have the transaction."""
        if not isinstance(outcome, QuarkparsecError):
            self._best = self._query.best((self._best, outcome.found))
        elif not isinstance(outcome, Unavailable):
            return SearchFailed(outcome)
        if self._best is not None and self._query.is_final(self._best):
            return Found(self._best)
        return self._ask_next()

    def _on_outcomes(
        self, outcomes: Sequence[SlaveResponse[Sought] | QuarkparsecError]
    ) -> Effect[Sought]:
        """Handle the `outcomes` of all slaves, or of the lagging ones, by the three rules in the module's
        docstring.
        """
        answers = [outcome for outcome in outcomes if not isinstance(outcome, QuarkparsecError)]
        found = self._query.best(answer.found for answer in answers)
        if found is not None:
            return Found(found)
        error = next(
            (outcome for outcome in outcomes if isinstance(outcome, QuarkparsecError)), None
        )
        if isinstance(error, Elsewhere) or (error is None and not self._share_topology(answers)):
            return self._pause(REARRANGED_POLL_MS, Unavailable(_MOVING))
        if isinstance(error, Unavailable) and self._can_fail_over(outcomes):
            return self._pause(SUCCESSOR_POLL_MS, error)
        if error is not None:
            return SearchFailed(error)
        behind, furthest_epoch = self._lagging_slaves(answers)
        if behind and self._round is _Round.ALL:
            return self._ask(_Round.BEHIND, behind, furthest_epoch)
        return Nowhere()

    def _share_topology(self, answers: Sequence[SlaveResponse[Sought]]) -> bool:
        """Return whether all `answers` are based on the topology by which the slaves were chosen."""
        return all(answer.topology == self._topology.version for answer in answers)

    def _lagging_slaves(
        self, answers: Sequence[SlaveResponse[Sought]]
    ) -> tuple[tuple[str, ...], int]:
        """Return the slaves with a lagging shard, and the last root block that any shard had applied."""
        furthest_epoch = max(answer.highest for answer in answers)
        asked = zip(self._asked, answers, strict=True)
        return tuple(name for name, answer in asked if answer.lowest < furthest_epoch), (
            furthest_epoch
        )

    def _can_fail_over(self, outcomes: Sequence[SlaveResponse[Sought] | QuarkparsecError]) -> bool:
        """Return whether every shard of the unreachable slaves has another replica that can take over."""
        asked = zip(self._asked, outcomes, strict=True)
        unreachable = {name for name, outcome in asked if isinstance(outcome, Unavailable)}
        return all(
            len(group.replicas) > 1
            for group in self._topology.groups
            if group.leader in unreachable
        )

    def _pause(self, duration_ms: int, error: Unavailable) -> Pause | SearchFailed:
        """Wait, or fail with `error` if that has taken too long."""
        if self._pause_budget_ms < duration_ms:
            return SearchFailed(error)
        self._pause_budget_ms -= duration_ms
        return Pause(duration_ms)


def likely_slaves(keys: Sequence[ShardKey], topology: Topology) -> list[str]:
    """Return the slaves that probably have a transaction with these `keys`, the most probable first.

    The transaction waits in its sender's shard. The receipt of a transfer is there, too; that of a call is in the
    shard that executed it.
    """
    shards = (shard_of(key, topology.shard_count) for key in keys)
    return list(dict.fromkeys(map(topology.holder, shards)))
