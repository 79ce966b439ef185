"""Progress reporting for long work, without I/O: the work passes its loops through a function of its caller."""

from collections.abc import Collection, Iterable
from typing import Final, Protocol

MANY_STEPS: Final = 2_000
"""The fewest accounts that are worth a progress bar. They take some 50 ms in each stage."""


class Track(Protocol):
    """A function that wraps the steps of a stage in an iterable, and reports progress as they are consumed."""

    def __call__[Step](self, stage: str, steps: Collection[Step], /) -> Iterable[Step]: ...


def untracked[Step](_stage: str, steps: Collection[Step], /) -> Iterable[Step]:
    """Return `steps` unchanged: the `Track` that reports nothing."""
    return steps


def track_if_many[Step](track: Track, stage: str, steps: Collection[Step]) -> Iterable[Step]:
    """Wrap `steps` with `track` if there are at least MANY_STEPS, or else return them unchanged."""
    return track(stage, steps) if len(steps) >= MANY_STEPS else steps
