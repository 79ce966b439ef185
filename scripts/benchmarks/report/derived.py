"""Derives the summary, the README's figures and the break-even cores from the measured parts of the page.

Everything is read from the page, so it can't disagree with the page.
"""

import re
from collections import defaultdict
from itertools import takewhile
from statistics import median
from typing import Final

from benchmarks.aging import disk
from benchmarks.aging.stretches import AT_A_MILLION
from benchmarks.ordinary.loads import LOADS
from benchmarks.report.manual import PAGE, SUMMARY, markdown, parts_of, rows_of
from benchmarks.report.stamp import code_of, machine_of, with_machine_note
from benchmarks.results import Figures

SUMMARY_PART, BREAK_EVEN_PART = "summary", "break-even"
MAIN_PART: Final = "growth"
"""The part whose machine is the page's main machine."""
GROWTH_PARTS: Final = (MAIN_PART, "dapps")
"""The parts whose rows the summary, the README and the chart show."""
GAIN_MIN: Final = 1.2
"""A smaller multiple of one shard isn't worth the further processes, and is hard to tell from chance."""

_PAGE: Final = PAGE.relative_to(SUMMARY.parent)
"""The target of links from SUMMARY to the measured parts."""

_KEPT: Final = {
    disk.BLOCKS: "for good, or as `--keep-blocks` says",
    disk.STATE: "for good",
    disk.STATE_HISTORY: "for `history_ms`, a day; on an archive, as long as the blocks",
    disk.PROOF_NODES: "for `--history.proofs`, 5 minutes; on an archive, 90 minutes",
}

_Row = dict[str, str]


def noted_parts(page: str) -> dict[str, str]:
    """Return all parts of `page`, with a note on each that is from another machine than MAIN_PART."""
    parts = parts_of(page)
    main_machine = machine_of(parts[MAIN_PART])
    return {name: with_machine_note(part, main_machine) for name, part in parts.items()}


def summary_parts(page: str) -> dict[str, str]:
    """Return the parts of SUMMARY, as they follow from the measurements on `page`."""
    return {SUMMARY_PART: summary_part(page), BREAK_EVEN_PART: break_even_part(page)}


def headlines(page: str) -> str:
    """Return the README's figures. Its rates are those of an aged chain, and new chains only give multiples."""
    part = parts_of(page)[MAIN_PART]
    machine = re.sub(r"(?<= cores).*", "", machine_of(part) or "")
    return (
        f"{code_of(part)}, on {machine}. On an idle devnet, a receipt takes {_idle_latency(page)}. "
        f"{_anvil_sentence(page)}\n"
        f"{_aged_table(page)}\n{_growth_table(page, has_rates=False)}"
    )


def disk_table(page: str) -> str:
    """Return how much disk a million transactions take, and for how long, for the page on hardware."""
    sizes = {
        row["data"]: _number(row["MB per million"])
        for row in rows_of(page, "aging")
        if "data" in row and row["data"] != disk.PROOF_NODES
    }
    # Most old trie nodes have expired by the end, so they are the rest of a chain on which none has.
    sizes[disk.PROOF_NODES] = _number(_at_a_million(page)["disk, MB per million"]) - sum(
        sizes.values()
    )
    rows = [(kind, f"{round(size, -1):,}", _KEPT[kind]) for kind, size in sizes.items()]
    return markdown(Figures("", ("data", "MB for a million transfers", "kept"), rows))


def summary_part(page: str) -> str:
    """Return the first screen of SUMMARY: how fast the node is, and on which machine."""
    machine = machine_of(parts_of(page)[MAIN_PART])
    (error,) = (row["error"] for row in rows_of(page, "check") if row["error"])
    aged = _stretches(page)[-1]
    small, large = (_number(row["committed/s"]) for row in rows_of(page, "large-state"))
    failovers_ms = [
        _number(row["p50, ms"]) for row in rows_of(page, "replication") if "lost" in row
    ]
    return (
        f"**The machine:** {machine}. A table from another machine says so.\n\n"
        f"{_aged_table(page)}\n{_anvil_table(page)}\n"
        f"{_growth_table(page, has_rates=True)}\n"
        f"- **[The check of slowed time]({_PAGE}#the-check-of-slowed-time):** "
        f"one shard's rate differs by {error} from the true one.\n"
        f"- **Age costs speed.** After {_end_of(aged)} transfers at full speed, one shard "
        f"[has {aged['of the first rate']} of its first rate]({_PAGE}#age-and-a-large-state)"
        f"{_machine_note(page, 'aging')}. "
        f"Among a million holders, it has {large / small:.2f} of its usual one{_machine_note(page, 'large-state')}.\n"
        f"- **[Latency]({_PAGE}#latency):** on an idle devnet, a receipt takes {_idle_latency(page)}.\n"
        f"- **[Failover]({_PAGE}#replicas-and-failover):** with three replicas, receipts resume "
        f"{min(failovers_ms) / 1_000:.1f} to {max(failovers_ms) / 1_000:.1f} s after a process or a host is lost"
        f"{_machine_note(page, 'replication')}.\n\n"
    )


def _machine_note(page: str, name: str) -> str:
    """Return the words that follow a figure of the part `name` if that isn't from the main machine."""
    parts = parts_of(page)
    is_main = machine_of(parts[name]) == machine_of(parts[MAIN_PART])
    return "" if is_main else " (on another machine)"


def _anvil_table(page: str) -> str:
    rows = [(_label(row), row["one shard/s"], row["anvil/s"]) for row in rows_of(page, "anvil")]
    return markdown(Figures("", ("the same on a new chain", "one shard", "anvil"), rows))


def _anvil_sentence(page: str) -> str:
    shares = (
        f"{_number(row['one shard/s']) / _number(row['anvil/s']):.1f} times as much from {row['style']}"
        for row in rows_of(page, "anvil")
    )
    return f"On a new chain, one shard commits {' and '.join(shares)} as anvil, Foundry's node in Rust.\n"


def _aged_table(page: str) -> str:
    ages = [("batches", _end_of(row), row) for row in (_at_a_million(page), _stretches(page)[-1])]
    ages += [
        ("wallets", row["earlier transfers"], row)
        for row in rows_of(page, "aging")
        if "wallets" in row
    ]
    rows = [
        (f"{_label({'load': 'coin', 'style': style})}, after {age} of them", row["committed/s"])
        for style, age, row in ages
    ]
    headings = (
        "committed per second, in true time, with the client on the same cores",
        f"one shard{_machine_note(page, 'aging')}",
    )
    return markdown(Figures("", headings, rows))


def _stretches(page: str) -> list[_Row]:
    """Return the rows of the table of stretches that `scripts/bench aging` has measured."""
    return [row for row in rows_of(page, "aging") if "transfers" in row]


def _at_a_million(page: str) -> _Row:
    (row,) = (row for row in _stretches(page) if _number(_end_of(row)) == AT_A_MILLION.stop)
    return row


def _end_of(stretch: _Row) -> str:
    return stretch["transfers"].split()[-1]


def _growth_table(page: str, *, has_rates: bool) -> str:
    loads = _by_load(page)
    sizes = sorted({slaves for own in loads.values() for slaves in own})
    sizes = sizes if has_rates else [size for size in sizes if size != 1]

    def cell(row: _Row) -> str:
        if not has_rates:
            return f"**{float(row['× one shard']):.1f} ×** ({row['cores used']} cores)"
        multiple = "" if row["slaves"] == "1" else f"**{float(row['× one shard']):.1f} ×**, "
        return f"{row['committed/s']} ({multiple}{row['cores used']} cores)"

    rows = [(label, *(cell(own[size]) for size in sizes)) for label, own in loads.items()]
    is_slowed = any(row["slowdown"] != "1" for own in loads.values() for row in own.values())
    headings = (
        f"on a new chain, with a core for each process, in {'slowed' if is_slowed else 'true'} time",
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
            loads[_label(row) + _machine_note(page, part)][int(row["slaves"])] = row
    return loads


def multiples(page: str) -> dict[str, dict[int, float]]:
    """Return the multiples of one shard for the chart, by load and by number of slaves."""
    return {
        label: {slaves: float(row["× one shard"]) for slaves, row in own.items()}
        for label, own in _by_load(page).items()
    }


def _idle_latency(page: str) -> str:
    (idle,) = (row for row in rows_of(page, "latency") if row["load"] == "none")
    median_ms = idle["receipt after p50 / p99, ms"].partition(" /")[0]
    return f"{median_ms} ms{_machine_note(page, 'latency')}"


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
    """Return the part of SUMMARY that says from how many cores shards pay."""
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
