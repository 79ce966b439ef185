"""What follows from the measured parts of the page: the README's figures, and the cores from which shards pay.

All of it is read from the page, so it can't differ from it.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import takewhile
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.report.manual import markdown, parts_of, rows_of, tables_of
from benchmarks.results import Figures
from cluster.local.sizing.choice import cores_for

BREAK_EVEN: Final = Path("cluster/local/sizing/break_even.py")
"""For `new-genesis`, because an installed node has no manual."""
CORES_PART: Final = "cores"
GAIN_MIN: Final = 1.2
"""A smaller multiple of one shard is within what repeats of the model differ by."""

_COLUMNS: Final = {"committed/s": "4 shards", "one shard/s": "1 shard", "anvil/s": "anvil"}
"""The README's names for the sustained rates."""


def headlines(page: str) -> str:
    """The README's figures."""
    measured = rows_of(page, "sustained")
    columns = [column for column in _COLUMNS if column in measured[0]]
    rows = [(row["load"], *(row[column] for column in columns)) for row in measured]
    processor, cores = re.findall(r": (.+), (\d+ cores)", parts_of(page)["sustained"])[-1]
    headings = (
        f"on {cores} ({processor}), committed per second",
        *(_COLUMNS[column] for column in columns),
    )
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    median_ms = idle["receipt after p50 / p99, ms"].partition(" /")[0]
    return (
        f"{markdown(Figures('', headings, rows))}\n"
        f"{_verdict(break_even_slaves(page))} On an idle devnet, a receipt takes {median_ms} ms.\n"
    )


def median_multiples(page: str) -> dict[int, float]:
    """For each number of slaves above one, the median multiple of one shard in the model's first table."""
    rows, *_ = tables_of(parts_of(page)["scale"]).values()
    rates = {
        (row["load"], int(row["slaves"])): int(row["committed/s"].replace(",", "")) for row in rows
    }
    multiples = defaultdict[int, list[float]](list)
    for (load, slaves), rate in rates.items():
        if slaves > 1:
            multiples[slaves].append(rate / rates[load, 1])
    return {slaves: median(multiples[slaves]) for slaves in sorted(multiples)}


def break_even_slaves(page: str) -> int | None:
    """The fewest slaves from which on the median load gains. None if it doesn't with the most."""
    multiples = median_multiples(page)
    gaining = takewhile(lambda slaves: multiples[slaves] >= GAIN_MIN, reversed(multiples))
    return min(gaining, default=None)


def cores_part(page: str) -> str:
    """The part of the page that says from how many cores shards pay."""
    rows = [
        (str(slaves), str(cores_for(slaves)), f"{multiple:.2f}")
        for slaves, multiple in median_multiples(page).items()
    ]
    table = Figures("", ("slaves", "cores", "median × one shard"), rows)
    return f"**{_verdict(break_even_slaves(page))}**\n\n{markdown(table)}\n"


def break_even_module(page: str) -> str:
    """The text of BREAK_EVEN."""
    slaves = break_even_slaves(page)
    return f'''"""From how many cores shards pay. `scripts/bench report` writes this file from the model's figures."""

from __future__ import annotations

from typing import Final

BREAK_EVEN_CORES: Final[int | None] = {slaves and cores_for(slaves)}
"""With fewer cores, most loads gain little or nothing over one shard. None if they gain at no modelled size."""
'''


def _verdict(slaves: int | None) -> str:
    if slaves is None:
        return "In the model, shards don't pay for most loads, even with the most cores."
    return f"In the model, shards pay from {cores_for(slaves)} cores on."
