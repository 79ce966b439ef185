"""Which benchmark writes which parts of docs/reference/figures.md, and with which options."""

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
    benchmark: str = ""
    """The command to run, if it isn't the source's name."""
    takes_commit: bool = False
    """Whether it can measure the node of an earlier commit."""


_RUNS: Final = PagePart(("real processes",), ("commit", "busiest process"))
_BESIDE_ANVIL: Final = PagePart(("beside anvil",))
_OVER_TIME: Final = PagePart(("over time",))


def _growth(name: str, loads: str, options: str, part: PagePart = _RUNS) -> dict[str, Source]:
    """Return the source of the part `name`, which `scripts/bench growth` measures."""
    chosen = " ".join(f"--load {load}" for load in loads.split())
    return {
        name: Source(f"{chosen} {options} --no-check", {name: part}, "growth", takes_commit=True)
    }


SOURCES: Final = {
    "growth": Source(
        "--load coin-spread --style wallets --style batches --slaves 4 --slaves 16 --anvil",
        {"growth": _RUNS, "anvil": _BESIDE_ANVIL, "check": PagePart(("the check",))},
        takes_commit=True,
    ),
    **_growth(
        "dapps",
        "swaps-spread v4-spread offers-spread pool",
        "--slaves 4 --slaves 16 --repeat-base",
    ),
    **_growth("largest", "coin-spread", "--slaves 64 --gateways 16 --repeat-base"),
    # The next two are about today's defaults, so they never measure an earlier commit.
    "cores": Source(
        "--load ether --load coin-spread --load swaps-spread --cores 2 --cores 3 --cores 4 --cores 6 --no-check",
        {
            "cores": PagePart(
                _RUNS.titles, (*_RUNS.without, "style", "in the slaves", "slaves busy")
            )
        },
        "growth",
    ),
    "default-chain": Source(
        "--load coin --slaves 1 --default-chain --no-check", {"default-chain": _RUNS}, "growth"
    ),
    **_growth("unspread", "coin factory", "--slaves 4 --repeat-base"),
    **_growth(
        "single",
        "coin-spread",
        "--style single --slaves 4 --anvil",
        PagePart(without=_RUNS.without),
    ),
    "aging": Source("--transactions 10000000", {"aging": PagePart()}, takes_commit=True),
    **_growth(
        "large-state",
        "coin coin-million",
        "--slaves 1 --seconds 25",
        _RUNS._replace(without=(*_RUNS.without, "× one shard")),
    ),
    **_growth("replicas", "coin-spread", "--slaves 4 --replicas 3"),
    **_growth("follower", "coin-spread", "--slaves 4 --followers 1"),
    **_growth("distant", "coin-spread", "--slaves 3 --round-trip-ms 50"),
    **_growth("spreading", "coin", "--slaves 4 --seconds 120", _OVER_TIME),
    "against-anvil": Source(
        "--rounds 5",
        {"requests": PagePart(("CPU", "time to"), ("anvil", "eth_getBalance", "eth_call"))},
    ),
    "dapp-reads": Source(
        "--only dapps --only floods --alone --baseline 877cefe4 --rounds 4",
        {"dapp-reads": PagePart(("CPU", "time to"))},
        "against-anvil",
    ),
    "libraries": Source(
        "--only viem --only ethers --shards 1 --slaves 1 --block-ms 250 --rounds 2",
        {"libraries": PagePart(("CPU",), ("in a request",))},
        "against-anvil",
    ),
    "cluster": Source("", {"latency": PagePart(without=("committed/s", "per CPU-second"))}),
    "gas": Source("--slowest 8", {"gas": PagePart(without=("", "ns/gas", "error"))}),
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
    "disk": Source("--shards 4", {"disk": PagePart()}),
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

PART_NAMES: Final = frozenset(name for source in SOURCES.values() for name in source.parts)


def command_of(name: str, source: Source, commit: str | None = None) -> str:
    """Return the arguments of `scripts/bench`. If the source can, it measures the node of `commit`."""
    earlier = f" --commit {commit}" if commit and source.takes_commit else ""
    return f"{source.benchmark or name} {source.options}".strip() + earlier
