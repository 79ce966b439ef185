"""Durations as Go writes them, and so as geth's options and tracers take them: 300ms, 5s, 1h30m."""

import re
from typing import Final

from quarkparsec.errors import InvalidInput

_UNITS_MS: Final = {
    "ns": 1e-6,
    "us": 1e-3,
    "µs": 1e-3,
    "ms": 1,
    "s": 1_000,
    "m": 60_000,
    "h": 3_600_000,
}
_DURATION: Final = re.compile(r"0|(?:\d+(?:\.\d+)?(?:ns|us|µs|ms|s|m|h))+", re.ASCII)
_PART: Final = re.compile(r"([\d.]+)(\D+)", re.ASCII)
_SIZE_MAX: Final = 32


def parse_duration_ms(duration: object) -> float:
    """Parse a duration such as "1h30m" into milliseconds. Raises InvalidInput."""
    if type(duration) is not str or len(duration) > _SIZE_MAX or not _DURATION.fullmatch(duration):
        raise InvalidInput(f"time: invalid duration {str(duration)[:_SIZE_MAX]!r}")
    parts = _PART.findall(duration) if duration != "0" else []
    return sum(float(count) * _UNITS_MS[unit] for count, unit in parts)


def duration_text(time_ms: float) -> str:
    """Format whole milliseconds as a duration, in the largest unit that needs no fraction."""
    unit = next((unit for unit in "hms" if time_ms and not time_ms % _UNITS_MS[unit]), "ms")
    return f"{int(time_ms // _UNITS_MS[unit])}{unit}"
