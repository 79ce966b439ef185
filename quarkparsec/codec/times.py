"""Times in UTC as RFC 3339 writes them, in whole seconds: 2027-01-31T12:00:00Z."""

import re
from bisect import bisect_right
from calendar import timegm
from typing import Final

from quarkparsec.errors import InvalidInput

TIME_MAX_S: Final = 253_402_300_799
"""The last second whose year has four digits."""

_TIME: Final = re.compile(r"([1-9]\d{3})-(0[1-9]|1[0-2])-(\d\d)T(\d\d):(\d\d):(\d\d)Z", re.ASCII)


def time_text(time_s: int) -> str:
    """Format `time_s`, in seconds since 1970, as RFC 3339. Raises InvalidInput if it is out of range."""
    if not 0 <= time_s <= TIME_MAX_S:
        raise InvalidInput("a time must be in the years 1970 to 9999")
    month = bisect_right(range(12 * 10_000), time_s, lo=12 * 1970, key=_start_of_month) - 1
    day, second = divmod(time_s - _start_of_month(month), 86_400)
    clock = f"{second // 3_600:02}:{second // 60 % 60:02}:{second % 60:02}"
    return f"{month // 12}-{month % 12 + 1:02}-{day + 1:02}T{clock}Z"


def parse_time(text: str) -> int:
    """Read what `time_text` wrote. Raises InvalidInput."""
    parts = _TIME.fullmatch(text)
    if parts is None or time_text(time_s := timegm(tuple(map(int, parts.groups())))) != text:
        raise InvalidInput("expected a time such as 2027-01-31T12:00:00Z")
    return time_s


def _start_of_month(month: int) -> int:
    """Return the first second of `month`, which counts from January of the year 0, in seconds since 1970."""
    return timegm((month // 12, month % 12 + 1, 1, 0, 0, 0))
