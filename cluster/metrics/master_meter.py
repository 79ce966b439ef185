"""What a master counts, over all terms in which its process leads.

It times the epochs by looking at the root machine's state after each step. The phases are the three lanes, `seal`
(the shards build and store their blocks), `commit` (the root block is stored) and `apply` (the shards make their
blocks visible). A lane that an epoch skips has no time, and neither has any phase of an aborted attempt.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from cluster.metrics.catalogue import Metric
from cluster.metrics.measuring import Durations, measure_disk, measure_process
from quarkparsec.root.states import AwaitingLane, AwaitingSeals, State, WritingRootBlock
from quarkparsec.types import Lane
from quarkparsec.wire.health import Measurement

_LANES: Final[dict[int, str]] = {
    lane: lane.name.lower() for lane in (Lane.IN_SHARD, Lane.TICKETS, Lane.TRANSFERS)
}
_SEAL, _COMMIT, _APPLY = "seal", "commit", "apply"


class _Span(NamedTuple):
    """A phase of one attempt."""

    phase: str
    attempt: object
    """Differs between two attempts that are in the same phase."""


class MasterMeter:
    """The counts of one master's process."""

    def __init__(self, folder: Path) -> None:
        self.disconnects: Final = Counter[str]()
        """Lost connections, by slave."""
        self._folder: Final = folder
        self._epochs: Final = Durations()
        self._phases: Final = {
            phase: Durations() for phase in (*_LANES.values(), _SEAL, _COMMIT, _APPLY)
        }
        self._aborted = 0
        self._since_s = 0.0
        self.begin_term()

    def begin_term(self) -> None:
        """Discard the timings of the epoch that was in progress when this master last led."""
        self._span: _Span | None = None
        self._spent_s: dict[str, float] = {}
        self._committed_s: float | None = None
        """When the last epoch was committed, until all shards have applied it."""

    def follow(self, now_s: float, state: State, is_applied: Callable[[], bool]) -> None:
        """Update the timings after a step of the root machine to `state`. `is_applied` tells whether all connected
        shards have applied the last block."""
        span = _span_of(state)
        if span != self._span:
            if self._span is not None:
                self._end(now_s, self._span, state)
            self._span, self._since_s = span, now_s
        if self._committed_s is not None and is_applied():
            self._phases[_APPLY].add(now_s - self._committed_s)
            self._committed_s = None

    def measure(self) -> Iterator[Measurement]:
        """Yield this master's metrics, whether it leads or not."""
        name = self._folder.name
        yield from measure_process(name)
        yield from measure_disk(self._folder)
        yield self._epochs.measure(Metric.EPOCH_SECONDS, name)
        yield Metric.EPOCHS_ABORTED_TOTAL.at(self._aborted, name)
        for phase, durations in self._phases.items():
            yield durations.measure(Metric.EPOCH_PHASE_SECONDS, name, phase)
        for slave, count in self.disconnects.items():
            yield Metric.SLAVE_DISCONNECTS_TOTAL.at(count, name, slave)

    def _end(self, now_s: float, ended: _Span, state: State) -> None:
        """Record the time of the phase `ended`, and count its attempt as committed or aborted if that is over."""
        self._spent_s[ended.phase] = now_s - self._since_s
        if ended.phase == _COMMIT:
            self._epochs.add(sum(self._spent_s.values()))
            for phase, spent_s in self._spent_s.items():
                self._phases[phase].add(spent_s)
            self._spent_s, self._committed_s = {}, now_s
        elif not _is_same_attempt(ended, state):
            self._aborted += 1
            self._spent_s = {}


def _span_of(state: State) -> _Span | None:
    match state:
        case AwaitingLane():
            return _Span(_LANES[state.lane], state.plan.round)
        case AwaitingSeals():
            return _Span(_SEAL, state.plan.round)
        case WritingRootBlock():
            return _Span(_COMMIT, state.token)
    return None


def _is_same_attempt(ended: _Span, state: State) -> bool:
    """Return whether `state` belongs to the same attempt as `ended`. One step can abort an attempt and start the
    next."""
    if isinstance(state, WritingRootBlock):
        return bool(state.block.participants)  # an epoch without any begins here
    return isinstance(state, AwaitingLane | AwaitingSeals) and state.plan.round == ended.attempt
