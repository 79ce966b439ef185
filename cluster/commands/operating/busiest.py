"""Draws the answer of `qp_getLoad` for a terminal of 80 columns."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Any, Final

from rich.console import RenderableType
from rich.padding import Padding
from rich.text import Text

from quarkparsec.wire.load import Limit

ROWS_MAX: Final = 3
"""The rows that fit beside the rest of the status. `--json` has all."""

_SHARDS_WIDTH: Final = 18


def busiest(load: Mapping[str, Any] | None) -> list[RenderableType]:
    """The busiest contracts and the advice. Without calls, only advice on a limit that payments have reached."""
    if not load or not (load["contracts"] or load["limit"] not in (Limit.NOTHING, Limit.UNKNOWN)):
        return []
    # A command gets a line of its own, so that it can be copied.
    advice = Padding(Text(load["advice"].replace(" `quarkparsec ", "\n`quarkparsec ")), (1, 0))
    if not load["contracts"]:
        return [advice]
    # Not a table, because a slot's name needs the whole width.
    heading = _line("busiest contracts of the last minute", "time", "calls", "ran in shards")
    lines: list[RenderableType] = [Text(heading, "dim")]
    rows = sorted(load["contracts"], key=lambda each: -int(each["microseconds"], 16))
    for row in rows[:ROWS_MAX]:
        name, calls = row["address"] or "other contracts", f"{int(row['calls'], 16):,}"
        shards = _ranges([int(each, 16) for each in row["shards"]])
        lines.append(Text(_line(name, _percent(row), calls, shards)))
        if slot := row["slot"]:
            words = f"{_percent(slot)} in calls that wait for {slot['name']}"
            lines.append(Padding(Text(words), (0, 0, 0, 2)))
    return [*lines, advice]


def _line(name: str, time: str, calls: str, shards: str) -> str:
    return f"{name:<42}  {time:>5}  {calls:>9}  {shards}"


def _percent(one: Mapping[str, Any]) -> str:
    return f"{int(one['percent'], 16) or '<1'} %"


def _ranges(numbers: Sequence[int]) -> str:
    """Ascending shards, such as "0-3, 7", or their number if that is too long for the column."""
    runs = [[it for _, it in run] for _, run in groupby(enumerate(numbers), lambda p: p[1] - p[0])]
    text = ", ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else f"{run[0]}" for run in runs)
    return text if len(text) <= _SHARDS_WIDTH else f"{len(numbers)} shards"
