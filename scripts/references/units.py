"""Sizes, times and powers as the manual spells them. None is rounded, so a text changes whenever its number does."""

import re

from quarkparsec.codec.durations import duration_text
from quarkparsec.operator_limits import SIZE


def size(size_bytes: int) -> str:
    """Format a size in the largest unit that divides it, such as "60 MB" or "5 MiB"."""
    number, unit = _split(str(SIZE.write(size_bytes)))
    return f"{number:,} {unit or 'bytes'}"


def time(time_ms: int) -> str:
    """Format a time in the largest unit that divides it, such as "120 ms" or "2 min"."""
    number, unit = _split(duration_text(time_ms))
    return f"{number:,} {'min' if unit == 'm' else unit}"


def seconds(time_s: int) -> str:
    """Format a time that is given in seconds, as `time` does."""
    return time(time_s * 1000)


def power(number: int) -> str:
    """Format `number` as a power of two, such as "2^40", or with all its digits if it is none."""
    return f"2^{number.bit_length() - 1}" if number.bit_count() == 1 else f"{number:,}"


def _split(text: str) -> tuple[int, str]:
    unit = re.sub(r"^\d+", "", text)
    return int(text.removesuffix(unit)), unit
