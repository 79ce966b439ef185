"""What operators are told when a master's clock and the chain's time disagree."""

from __future__ import annotations

from typing import Final

_CONFIRM: Final = "`quarkparsec confirm-clock`"
_ADVICE: Final = f"set the clock, or run {_CONFIRM} if it is right"

FOLLOWER_WAITS: Final = (
    "the next block is from the future of this follower's clock, so it waits; correct the clock "
    f"here or on the producer, or run {_CONFIRM} to accept the chain's time"
)

_UNITS_S: Final = ((86_400, "days"), (3_600, "hours"), (60, "minutes"))


def jumped(by_ms: int) -> str:
    """The wall clock differs from the time that the master has kept, or has taken over."""
    way = "ahead of" if by_ms > 0 else "behind"
    return (
        f"the master's clock is {duration(by_ms)} {way} the time that the cluster has kept, "
        f"and the chain doesn't follow it; {_ADVICE}"
    )


def long_pause(pause_ms: int) -> str:
    """The wall clock was too far after the head when the master began."""
    return (
        f"the master's clock is {duration(pause_ms)} after the last block, which is too long for a "
        f"usual pause, so the chain's time goes on from that block; {_ADVICE}"
    )


def ahead(lead_ms: int) -> str:
    """The head is later than the wall clock."""
    return (
        f"the chain's time is {duration(lead_ms)} ahead of the master's clock, and can't go back; "
        f"{_ADVICE}"
    )


def other_time(by_ms: int) -> str:
    """Why a confirmation is refused."""
    way = "later" if by_ms > 0 else "earlier"
    return f"the master's clock is {duration(by_ms)} {way} than the time that was to be confirmed"


def duration(span_ms: int) -> str:
    """The length of a span, rounded to the largest unit of which it has two."""
    seconds = round(abs(span_ms) / 1_000)
    size, unit = next((each for each in _UNITS_S if seconds >= 2 * each[0]), (1, "seconds"))
    return f"{round(seconds / size):,} {unit}"
