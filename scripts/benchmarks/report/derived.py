"""Derives the summary, the README's figures and the break-even cores from the measured parts of the page.

Everything is read from the page, so it can't disagree with the page.
"""

import re
from collections import defaultdict
from itertools import takewhile
from statistics import median
from typing import Final

from benchmarks.aging.stretches import AT_A_MILLION
from benchmarks.ordinary.loads import LOADS
from benchmarks.report.manual import markdown, parts_of, rows_of
from benchmarks.report.stamp import code_of, machine_of, with_machine_note
from benchmarks.results import Figures

SUMMARY_PART, BREAK_EVEN_PART = "summary", "break-even"
MAIN_PART: Final = "growth"
"""The part whose machine is the page's main machine."""
GROWTH_PARTS: Final = (MAIN_PART, "dapps")
"""The parts whose rows the summary, the README and the chart show."""
GAIN_MIN: Final = 1.2
"""A smaller multiple of one shard isn't worth the further processes, and is hard to tell from chance."""

_Row = dict[str, str]


def derived_parts(page: str) -> dict[str, str]:
    """Return all parts of `page` as they follow from its measurements, with notes on other machines."""
    parts = parts_of(page)
    main_machine = machine_of(parts[MAIN_PART])
    noted = {name: with_machine_note(part, main_machine) for name, part in parts.items()}
    return noted | {SUMMARY_PART: summary_part(page), BREAK_EVEN_PART: break_even_part(page)}


def headlines(page: str) -> str:
    """Return the README's figures."""
    part = parts_of(page)[MAIN_PART]
    machine = re.sub(r"(?<= cores).*", "", machine_of(part) or "")
    return (
        f"{code_of(part)}, on {machine}. On an idle devnet, a receipt takes {_idle_latency_ms(page)} ms.\n\n"
        f"{_anvil_table(page)}\n{_growth_table(page)}"
    )


def disk_sentence(page: str) -> str:
    """Return how much disk a million transactions take, for the page on hardware."""
    aged = _stretches(page)[-1]
    return (
        f"A million transfers of a token take {aged['disk, MB per million']} MB, on average over "
        f"[{_end_of(aged)} of them](../performance.md#age-and-a-large-state), of which a quarter pay new holders.\n"
    )


def summary_part(page: str) -> str:
    """Return the first screen of the page: how fast the node is, and on which machine."""
    parts = parts_of(page)
    machine = machine_of(parts[MAIN_PART])

    def elsewhere(name: str) -> str:
        return "" if machine_of(parts[name]) == machine else " (on another machine)"

    (error,) = (row["error"] for row in rows_of(page, "check") if row["error"])
    aged = _stretches(page)[-1]
    small, large = (_number(row["committed/s"]) for row in rows_of(page, "large-state"))
    failovers_ms = [
        _number(row["p50, ms"]) for row in rows_of(page, "replication") if "lost" in row
    ]
    return (
        f"**The machine:** {machine}. A table from another machine says so.\n\n"
        f"{_anvil_table(page)}\n{_growth_table(page)}\n"
        f"- **[The check of slowed time](#slowed-time):** one shard's rate differs by {error} from the true one.\n"
        f"- **These chains are young.** After {_end_of(aged)} transfers at full speed, one shard "
        f"[has {aged['of the first rate']} of its first rate](#age-and-a-large-state){elsewhere('aging')}. "
        f"Among a million holders, it has {large / small:.2f} of its usual one{elsewhere('large-state')}.\n"
        f"- **[Latency](#latency):** on an idle devnet, a receipt takes {_idle_latency_ms(page)} ms"
        f"{elsewhere('latency')}.\n"
        f"- **[Failover](#replicas-and-failover):** with three replicas, receipts resume "
        f"{min(failovers_ms) / 1_000:.1f} to {max(failovers_ms) / 1_000:.1f} s after a process or a host is lost"
        f"{elsewhere('replication')}.\n\n"
    )


def _anvil_table(page: str) -> str:
    rows = [(_label(row), row["one shard/s"], row["anvil/s"]) for row in rows_of(page, "anvil")]
    label = _label({"load": "coin", "style": "batches"})
    rows += [
        (f"{label}, after a million of them (another run)", row["committed/s"], "")
        for row in _stretches(page)
        if _number(_end_of(row)) == AT_A_MILLION.stop
    ]
    headings = (
        "committed per second, in true time, with the client on the same cores",
        "one shard",
        "anvil",
    )
    return markdown(Figures("", headings, rows))


def _stretches(page: str) -> list[_Row]:
    """Return the rows of the table of stretches that `scripts/bench aging` has measured."""
    return [row for row in rows_of(page, "aging") if "transfers" in row]


def _end_of(stretch: _Row) -> str:
    return stretch["transfers"].split()[-1]


def _growth_table(page: str) -> str:
    loads = _by_load(page)
    sizes = sorted({slaves for own in loads.values() for slaves in own})

    def cell(row: _Row) -> str:
        multiple = "" if row["slaves"] == "1" else f"**{float(row['× one shard']):.1f} ×**, "
        return f"{row['committed/s']} ({multiple}{row['cores used']} cores)"

    rows = [(label, *(cell(own[size]) for size in sizes)) for label, own in loads.items()]
    is_slowed = any(row["slowdown"] != "1" for own in loads.values() for row in own.values())
    headings = (
        f"with a core for each process, in {'slowed' if is_slowed else 'true'} time",
        *("one shard" if size == 1 else f"{size} slaves" for size in sizes),
    )
    return markdown(Figures("", headings, rows))


def _label(row: _Row) -> str:
    """Return the words for a row's load and style. A spread variant has those of its base."""
    load = LOADS[row["load"]]
    return f"{LOADS[load.whole or row['load']].title}, from {row['style']}"


def _by_load(page: str) -> dict[str, dict[int, _Row]]:
    """Return the rows of GROWTH_PARTS, by their label and their slaves."""
    loads = defaultdict[str, dict[int, _Row]](dict)
    for part in GROWTH_PARTS:
        for row in rows_of(page, part):
            loads[_label(row)][int(row["slaves"])] = row
    return loads


def multiples(page: str) -> dict[str, dict[int, float]]:
    """Return the multiples of one shard for the chart, by load and by number of slaves."""
    return {
        label: {slaves: float(row["× one shard"]) for slaves, row in own.items()}
        for label, own in _by_load(page).items()
    }


def _idle_latency_ms(page: str) -> str:
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    return idle["receipt after p50 / p99, ms"].partition(" /")[0]


def _number(cell: str) -> int:
    return int(re.sub(r"\D", "", cell))


def break_even_cores(page: str) -> int | None:
    """Return the fewest cores with which the median load gains, as it does with all more. None if there are none."""
    by_cores = defaultdict[int, list[float]](list)
    for row in rows_of(page, "cores"):
        if row["slaves"] != "1":
            by_cores[_number(row["with"])].append(float(row["× one shard"]))
    most_first = sorted(by_cores, reverse=True)
    return min(
        takewhile(lambda cores: median(by_cores[cores]) >= GAIN_MIN, most_first), default=None
    )


def break_even_part(page: str) -> str:
    """Return the part of the page that says from how many cores shards pay."""
    cores = break_even_cores(page)
    verdict = f"pay from {cores} cores on" if cores else "don't pay on any of these machines"
    return f"**Shards {verdict}.**\n"


def break_even_module(page: str) -> str:
    """Return the text of BREAK_EVEN."""
    return f'''"""From how many cores shards pay. `scripts/bench report` writes this file from its measurements."""

from typing import Final

BREAK_EVEN_CORES: Final[int | None] = {break_even_cores(page)}
"""With fewer cores, most loads gain little or nothing over one busy shard. None if they gain at no measured size."""
'''
