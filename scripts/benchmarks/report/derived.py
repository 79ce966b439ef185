"""Derives the summary, the README's figures and the break-even cores from the measured parts of the page.

Everything is read from the page, so it can't disagree with the page.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import takewhile
from statistics import median
from typing import Final

from benchmarks.report.manual import markdown, parts_of, rows_of, tables_of
from benchmarks.report.stamp import machine_of, with_machine_note
from benchmarks.results import Figures
from cluster.local.sizing.choice import cores_for

SUMMARY_PART, CORES_PART = "summary", "cores"
MAIN_PART: Final = "sustained"
"""The part whose machine is the page's main machine."""
GAIN_MIN: Final = 1.2
"""A smaller multiple of one shard is within what repeats of the model differ by."""

_COLUMNS: Final = {"committed/s": "4 shards", "one shard/s": "1 shard", "anvil/s": "anvil"}
"""The headings of the sustained rates in the summary and in the README."""


def derived_parts(page: str) -> dict[str, str]:
    """Return all parts of `page` as they follow from its measurements, with notes on other machines."""
    parts = parts_of(page)
    main_machine = machine_of(parts[MAIN_PART])
    noted = {name: with_machine_note(part, main_machine) for name, part in parts.items()}
    return noted | {SUMMARY_PART: summary_part(page), CORES_PART: cores_part(page)}


def headlines(page: str) -> str:
    """Return the README's figures."""
    machine = re.sub(r"(?<= cores).*", "", machine_of(parts_of(page)[MAIN_PART]) or "")
    return (
        f"**Measured** on real processes ({machine}), "
        f"where on an idle devnet a receipt takes {_idle_latency_ms(page)} ms.\n\n{_measured_table(page)}\n"
        "**A model, not a measurement,** with a core for each process and a shard for each slave. "
        f"{_model_check(page)}\n\n{_model_table(page)}"
    )


def summary_part(page: str) -> str:
    """Return the first screen of the page: how fast the node is, and on which machine."""
    parts = parts_of(page)
    machine = machine_of(parts[MAIN_PART])

    def elsewhere(name: str) -> str:
        return "" if machine_of(parts[name]) == machine else " (on another machine)"

    small, *_, large = rows_of(page, "large-state")
    failovers_ms = [
        _number(row["p50, ms"]) for row in rows_of(page, "replication") if "lost" in row
    ]
    return (
        f"**The machine:** {machine}. A table from another machine says so.\n\n{_measured_table(page)}\n"
        f"{_model_table(page)}\n"
        f"- **The second table is [a model](#what-more-slaves-gain)**{elsewhere('scale')}, "
        f"with a core for each process. {_model_check(page)}\n"
        f"- **[Latency](#latency):** on an idle devnet, a receipt takes {_idle_latency_ms(page)} ms"
        f"{elsewhere('latency')}.\n"
        f"- **[A large state](#a-large-state) is slower:** one shard with more gas commits {small['committed/s']} "
        f"transfers a second among {small['holders']} holders, and {large['committed/s']} among {large['holders']}"
        f"{elsewhere('large-state')}.\n"
        f"- **[Failover](#replicas-and-failover):** with three replicas, receipts resume "
        f"{min(failovers_ms) / 1_000:.1f} to {max(failovers_ms) / 1_000:.1f} s after a process or a host is lost"
        f"{elsewhere('replication')}.\n\n"
    )


def _measured_table(page: str) -> str:
    measured = rows_of(page, MAIN_PART)
    columns = [column for column in _COLUMNS if column in measured[0]]
    rows = [(row["load"], *(row[column] for column in columns)) for row in measured]
    headings = "measured: transactions committed per second", *map(_COLUMNS.__getitem__, columns)
    return markdown(Figures("", headings, rows))


def _model_table(page: str) -> str:
    multiples = _multiples(page)
    sizes = sorted({slaves for by_slaves in multiples.values() for slaves in by_slaves})
    rows = [
        (load, *(f"{by_slaves[slaves]:.1f} ×" for slaves in sizes))
        for load, by_slaves in multiples.items()
    ]
    headings = "modelled: multiples of one shard's rate", *(f"{slaves} slaves" for slaves in sizes)
    return markdown(Figures("", headings, rows))


def _model_check(page: str) -> str:
    """Return a sentence that compares the model's multiples with those of real processes."""
    checks = [row for row in rows_of(page, "scale") if row.get("multiple of") == "the rate"]
    if not checks:
        return "The model is unconfirmed."
    real, model = (" and ".join(f"{row[side]} ×" for row in checks) for side in ("real", "model"))
    slaves, loads = (
        " and ".join(dict.fromkeys(row[name] for row in checks)) for name in ("slaves", "load")
    )
    return (
        f"The model is unconfirmed: {slaves} real slaves, which share their cores with the other processes, "
        f"reach {real} where it predicts {model}, for {loads}."
    )


def _idle_latency_ms(page: str) -> str:
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    return idle["receipt after p50 / p99, ms"].partition(" /")[0]


def _number(cell: str) -> int:
    return int(cell.replace(",", ""))


def _multiples(page: str) -> dict[str, dict[int, float]]:
    """Return the multiples of one shard in the model's first table, by load and by number of slaves above one."""
    rows, *_ = tables_of(parts_of(page)["scale"]).values()
    rates = {(row["load"], int(row["slaves"])): _number(row["committed/s"]) for row in rows}
    multiples = defaultdict[str, dict[int, float]](dict)
    for (load, slaves), rate in rates.items():
        if slaves > 1:
            multiples[load][slaves] = rate / rates[load, 1]
    return multiples


def median_multiples(page: str) -> dict[int, float]:
    """Return the median load's multiple of one shard, for each number of slaves above one."""
    loads = _multiples(page).values()
    sizes = sorted({slaves for by_slaves in loads for slaves in by_slaves})
    return {slaves: median(by_slaves[slaves] for by_slaves in loads) for slaves in sizes}


def break_even_slaves(page: str) -> int | None:
    """Return the fewest slaves with which the median load gains, as it does with all more. None if there are none."""
    multiples = median_multiples(page)
    gaining = takewhile(lambda slaves: multiples[slaves] >= GAIN_MIN, reversed(multiples))
    return min(gaining, default=None)


def cores_part(page: str) -> str:
    """Return the part of the page that says from how many cores shards pay."""
    rows = [
        (str(slaves), str(cores_for(slaves)), f"{multiple:.2f}")
        for slaves, multiple in median_multiples(page).items()
    ]
    table = Figures("", ("slaves", "cores", "median × one shard"), rows)
    return f"**{_verdict(break_even_slaves(page))}**\n\n{markdown(table)}\n"


def break_even_module(page: str) -> str:
    """Return the text of BREAK_EVEN."""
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
