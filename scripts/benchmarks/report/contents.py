"""Which benchmark writes which parts of docs/performance.md, and with which options."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple


class PagePart(NamedTuple):
    """A generated part of the page."""

    titles: tuple[str, ...] = ("",)
    """The prefixes of the titles of the tables that it shows."""
    without: Collection[str] = ()
    """The rows and columns to leave out. Most would repeat a figure that another part has."""


class Source(NamedTuple):
    """A benchmark, and what the page takes from it."""

    options: str
    parts: Mapping[str, PagePart]
    pictures: tuple[str, ...] = ()
    """Files that it writes into its working directory, and that belong in docs/pictures."""
    benchmark: str = ""
    """The command to run, if it isn't the source's name."""


_MODELLED: Final = PagePart(without=("of linear", "master busy", "wait, p50, ms"))


def _further_model(name: str, loads: str, options: str) -> dict[str, Source]:
    """Return the source for a short run of the model beside one shard. At half the usual pace, blocks are half as
    large."""
    chosen = " ".join(f"--load {load}" for load in loads.split())
    words = f"{chosen} --slaves 1 {options} --min-epoch-ms 250 --warm 4 --epochs 4 --no-check"
    return {name: Source(words, {name: _MODELLED}, benchmark="scale")}


_MORE_GAS: Final = "--min-epoch-ms 250 --gas-limit 67108864"
"""Over twice the default gas a second, which one shard on two cores can't use up."""

SOURCES: Final = {
    "sustained": Source("", {"sustained": PagePart()}),
    "more-gas": Source(_MORE_GAS, {"more-gas": PagePart()}, benchmark="sustained"),
    "large-state": Source(_MORE_GAS, {"large-state": PagePart()}),
    "scale": Source(
        "--load coin --load shops --load relayers --load safes --load swaps --slaves 1 --slaves 2 --slaves 4 "
        "--slaves 16 --warm 8 --epochs 4 --chart scale.svg",
        {"scale": _MODELLED},
        pictures=("scale.svg",),
    ),
    **_further_model(
        "scale-hot", "mint-spread fee-spread payroll-spread book-spread", "--slaves 4"
    ),
    **_further_model("scale-64", "coin-spread", "--slaves 64"),
    **_further_model("scale-distant", "coin-spread", "--slaves 16 --round-trip-ms 50"),
    **_further_model("scale-replicas", "coin-spread", "--slaves 16 --replicas 3"),
    "scale-follower": Source(
        "--load coin-spread --load swaps-spread", {"scale-follower": PagePart()}
    ),
    "call-cost": Source("--load coin-spread", {"call-cost": PagePart()}),
    "growth": Source("--load swaps --slaves 16 --hurried --jobs 1", {"growth": PagePart()}),
    "live-spreading": Source("--seconds 60", {"live-spreading": PagePart()}),
    "against-anvil": Source(
        "--rounds 5 --only writes --only reads --only single --only token --only v2 --only v3 --only v2-spread",
        {
            "throughput": PagePart(
                ("CPU", "rates"), ("anvil", "longest wait, ms", "eth_getBalance", "eth_call")
            )
        },
    ),
    "spread-reads": Source("--slaves 4", {"spread-reads": PagePart()}),
    "spread-reads-16": Source(
        "--shards 16 --slaves 16",
        {"spread-reads-16": PagePart()},
        benchmark="spread-reads",
    ),
    "master-cost": Source("", {"master-cost": PagePart()}),
    "indexer": Source("--shards 16 --slaves 4 --transactions 12000", {"indexer": PagePart()}),
    "cluster": Source("", {"latency": PagePart(without=("committed/s", "per CPU-second"))}),
    "gas": Source("--slowest 8", {"gas": PagePart(without=("", "ns/gas", "error"))}),
    "distant": Source("--rounds 3 --transactions 300 --probes 5", {"distant": PagePart()}),
    "handover": Source("--payments 50", {"handover": PagePart()}),
    "cross-shard": Source(
        "--rounds 5 --probes 0 --only shares --only hot-spots",
        {
            "shares": PagePart(("payments",), ("committed/s", "p50 / p99, ms")),
            "hot-spots": PagePart(("hot",), ("of the first rate", "p50 / p99, ms")),
        },
    ),
    "replication": Source(
        "--runs 3 --losses 3 --transactions 5000",
        {"replication": PagePart(without=("committed/s",))},
    ),
    "reshard": Source(
        "--accounts 20000 --transactions 120000 --normal-s 3 --settle-s 0",
        {
            "split": PagePart(
                without=(
                    *("that of the split, in normal gaps", "that of the sweep, in normal gaps"),
                    *("sweep, blocks", "committed/s in split and sweep"),
                    "databases once compacted, MB",
                )
            )
        },
    ),
    "development": Source("--rounds 3 --steps 50", {"development": PagePart()}),
    "backup": Source("", {"backup": PagePart()}),
    "disk": Source("--shards 4", {"disk": PagePart()}),
    "network": Source(
        "--rounds 3 --transactions 5000 --blocks 60",
        {
            "network": PagePart(
                without=("CPU of the producer for a payment, µs", "CPU of the follower, µs", "µs")
            )
        },
    ),
    "members": Source("", {"members": PagePart()}),
    "index": Source("--transactions 10000", {"index": PagePart()}),
    "aged": Source(
        "",
        {
            "aged": PagePart(
                ("the chains", "searches", "the start"),
                ("short: results", "short: CPU ms", "long: CPU ms", "the same, CPU s"),
            )
        },
    ),
}
"""The report's benchmarks, in the order in which they run."""

SLOW: Final = (
    "large-state",
    "scale-64",
    "scale-follower",
    "growth",
    "live-spreading",
    "index",
    "aged",
)
"""The benchmarks that the report runs only with `--all`, or by name."""

PART_NAMES: Final = frozenset(name for source in SOURCES.values() for name in source.parts)


def command_of(name: str, source: Source) -> str:
    """Return the arguments of `scripts/bench`."""
    return f"{source.benchmark or name} {source.options}".strip()
