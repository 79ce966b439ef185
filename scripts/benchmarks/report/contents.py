"""Which benchmark writes which parts of docs/performance.md, and with which options."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

ROUNDS: Final = 3
LAST_RELEASE: Final = "cecdfec9"
"""The commit of 0.4.0."""


class PagePart(NamedTuple):
    """A generated part of the page."""

    titles: tuple[str, ...] = ("",)
    """How the titles of its tables begin."""
    without: Collection[str] = ()
    """Rows and columns. Most would repeat a figure that another part has."""


class Source(NamedTuple):
    """A benchmark, and what the page takes from it."""

    options: str
    parts: Mapping[str, PagePart]
    runs: int = ROUNDS
    """How often it runs: once if the benchmark has rounds of its own."""
    picture: tuple[str, str] | None = None
    """A picture's name in the benchmark's folder of results, and among the manual's pictures."""


MAIN: Final = {
    "against-anvil": Source(
        f"--baseline {LAST_RELEASE} --rounds 4",
        {"throughput": PagePart(("CPU", "rates", "time"))},
        runs=1,
    ),
    "routers": Source("--transactions 1920", {"routers": PagePart()}, runs=1),
    "cluster": Source("", {"latency": PagePart(without=("committed/s", "per CPU-second"))}),
    "development": Source("--rounds 3 --steps 100", {"development": PagePart()}, runs=1),
    "scale": Source(
        "--epochs 10 --transactions 3000",
        {"costs": PagePart(("measured",)), "model": PagePart(("model",))},
        runs=1,
        picture=("scale.svg", "hosts.svg"),
    ),
    "rpc": Source(
        "--questions 3000 --blocks 2000 --heads 20",
        {"rpc": PagePart(without=("eth_getBalance", "eth_call"))},
    ),
}
"""What the report runs unless it is given names. Together they take about half an hour on two cores."""

FURTHER: Final = {
    "cores": Source("", {"cores": PagePart()}, runs=1),
    "cross-shard": Source(
        "--transactions 2000 --probes 0",
        {
            "shares": PagePart(("transfers",), ("committed/s", "p50 / p99, ms")),
            "calls": PagePart(("calls", "hot"), ("of the first rate", "p50 / p99, ms")),
        },
    ),
    "lua": Source(
        "--transactions 2000",
        {
            "lua": PagePart(
                without=(
                    "Solidity, within a shard, with a token on each",
                    "committed/s",
                    "CPU µs each",
                )
            )
        },
        runs=1,
    ),
    "replication": Source(
        "--runs 1 --losses 2 --transactions 5000",
        {"replication": PagePart(without=("committed/s",))},
    ),
    "reshard": Source(
        "--accounts 20000 --transactions 80000 --normal-s 3 --settle-s 0",
        {
            "split": PagePart(
                without=("databases once compacted, MB", "committed/s in split and sweep")
            )
        },
    ),
    "spread": Source("", {"spread": PagePart()}, picture=("spread.svg", "spread.svg")),
    "hindered": Source("--probes 40", {"hindered": PagePart()}),
    "growth": Source("", {"growth": PagePart()}),
    "aged": Source(
        "", {"aged": PagePart(("the chains", "searches", "the start", "what grows"))}, runs=1
    ),
    "index": Source("--transactions 10000", {"index": PagePart()}, runs=1),
    "disk": Source("", {"disk": PagePart()}, picture=("pruning.svg", "pruning.svg")),
    "network": Source("--rounds 1", {"network": PagePart()}),
    "gas": Source("--rounds 3 --slowest 12", {"gas": PagePart(without=("", "error"))}, runs=1),
}
"""Each of these takes minutes or more. Its parts of the page stay until the report is given its name."""

SOURCES: Final = MAIN | FURTHER
PART_NAMES: Final = frozenset(name for each in SOURCES.values() for name in each.parts)
