"""What `scripts/bench growth` prints."""

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from benchmarks.growth.counting import SETTLING_S_MAX
from benchmarks.growth.running import Run
from benchmarks.growth.setting import Setting
from benchmarks.growth.watching import LONG_RUN_S
from benchmarks.results import Results, console
from quarkparsec.codec.plurals import counted

UNSETTLED: Final = "~"
"""Stands before a rate that hadn't settled."""


class Row(NamedTuple):
    """A run, and the run of one shard with which it is compared."""

    run: Run
    base: Run


def describe(setting: Setting) -> str:
    """Return the words that name a run in a message."""
    node = "anvil" if setting.is_anvil else counted(setting.shape.slaves, "slave")
    cores = f" with {counted(setting.shape.cores, 'core')}" if setting.shape.cores else ""
    code = f" of {setting.commit}" if setting.commit and not setting.is_anvil else ""
    return f"{setting.name} from {setting.style} on {node}{code}{cores}"


def progress_line(run: Run) -> str:
    factor = run.setting.factor
    time = "true time" if factor == 1 else f"time slowed {factor} times"
    busy = f"the true cores were {run.counted.machine_busy:.0%} busy"
    return f"{describe(run.setting)}: {_rate(run)} a second, in {time}; {busy}"


def _rate(run: Run) -> str:
    return f"{'' if run.is_settled else UNSETTLED}{run.counted.per_s:,.0f}"


def _cluster(row: Row) -> str:
    """Return what distinguishes a cluster beyond its processes."""
    setting = row.run.setting
    shape = setting.shape
    words = {
        counted(shape.cores or 0, "core"): shape.cores,
        f"{shape.replicas} replicas": shape.replicas > 1,
        counted(shape.followers, "follower"): shape.followers,
        f"{shape.round_trip_ms} ms apart": shape.round_trip_ms is not None,
        "default chain": setting.gas_limit is None,
    }
    return ", ".join(text for text, applies in words.items() if applies)


def _causes(row: Row) -> str:
    """Return the undone runs and the tickets for each transaction, without the rare ones."""
    shown = [f"{cause} {share:.2f}" for cause, share in row.run.causes.items() if share >= 0.02]
    return ", ".join(shown)


_COLUMNS: Final[Mapping[str, Callable[[Row], str | float]]] = {
    "load": lambda row: row.run.setting.name,
    "style": lambda row: str(row.run.setting.style),
    "commit": lambda row: row.run.setting.commit or "",
    "slaves": lambda row: row.run.setting.shape.slaves,
    "gateways": lambda row: row.run.setting.shape.gateways,
    "with": _cluster,
    "committed/s": lambda row: _rate(row.run),
    "× one shard": lambda row: f"{row.run.counted.per_s / row.base.counted.per_s:.2f}",
    "cores used": lambda row: f"{row.run.counted.cores:.1f}",
    "per core": lambda row: row.run.counted.per_core,
    "CPU µs each": lambda row: row.run.counted.cpu_us,
    "in the slaves": lambda row: row.run.counted.slave_us,
    "slaves busy": lambda row: f"{row.run.counted.slaves_busy:.0%}",
    "busiest process": lambda row: f"{row.run.counted.busiest:.0%}",
    "further runs, by cause": _causes,
    "followed/s": lambda row: (
        row.run.counted.followers_per_s if row.run.setting.shape.followers else ""
    ),
    "slowdown": lambda row: row.run.setting.factor or 1,
}


def show_growth(results: Results, rows: Sequence[Row]) -> None:
    """Print the main table without its empty columns, and a table for each long run."""
    if not rows:
        return
    columns = {
        name: cell for name, cell in _COLUMNS.items() if any(cell(row) != "" for row in rows)
    }
    is_slowed = any(row.run.setting.factor != 1 for row in rows)
    results.show(
        f"real processes in {'slowed' if is_slowed else 'true'} time",
        list(columns),
        [[cell(row) for cell in columns.values()] for row in rows],
    )
    if not all(row.run.is_settled for row in rows):
        console.print(f"{UNSETTLED} This rate hadn't settled after {SETTLING_S_MAX} s.")
    for run, _ in rows:
        if run.setting.seconds >= LONG_RUN_S:
            _show_stretches(results, run)


def _show_stretches(results: Results, run: Run) -> None:
    first = run.stretches[0]
    rows = [
        (
            f"{part.from_s:.0f} to {part.from_s + part.seconds:.0f}",
            part.per_s,
            f"{part.per_s / first.per_s:.2f}",
            part.slave_us,
            part.stage,
        )
        for part in run.stretches
    ]
    headings = "seconds", "committed/s", "of the first rate", "CPU µs in the slaves", "spreading"
    width = len(headings) - (not any(part.stage for part in run.stretches))
    title = f"over time: {describe(run.setting)}"
    results.show(title, headings[:width], [row[:width] for row in rows])


def show_beside_anvil(results: Results, pairs: Sequence[tuple[Run, Run]]) -> None:
    """Print one shard's figures and anvil's, which are the second of each pair."""
    if pairs:
        headings = "load", "style", "one shard/s", "anvil/s", "CPU µs each", "anvil's"
        rows = [
            (
                *(ours.setting.name, str(ours.setting.style), _rate(ours), _rate(theirs)),
                *(ours.counted.cpu_us, theirs.counted.cpu_us),
            )
            for ours, theirs in pairs
        ]
        results.show("beside anvil, in true time, on the client's cores", headings, rows)


def show_check(results: Results, slowed: Run, true: Run) -> float:
    """Print the check of slowed time, and return the error of its rate."""
    error = slowed.counted.per_s / true.counted.per_s - 1
    rows = [
        (name, _rate(run), f"{run.counted.cores:.2f}", run.counted.cpu_us, shown)
        for name, run, shown in (("true", true, ""), ("slowed", slowed, f"{error:+.0%}"))
    ]
    headings = "time", "committed/s", "cores used", "CPU µs each", "error"
    results.show(f"the check: {describe(true.setting)}", headings, rows)
    return error
