"""What an empty block and a payment take of the disk."""

from collections.abc import Callable
from pathlib import Path

import click

from benchmarks.aging.disk import PROOF_NODES, bytes_by_kind
from benchmarks.local_cluster import LocalCluster, running_cluster, scratch_folder
from benchmarks.options import count_option
from benchmarks.results import Results, benchmark
from cluster.commands.loadtest.payments import Transfers
from cluster.disk.binding import plyvel


@benchmark("disk")
@click.option(
    "--shards",
    "counts",
    type=click.IntRange(1),
    multiple=True,
    default=(4, 16),
    help="Number of shards. Can be repeated.",
)
@count_option("--blocks", 20_000, "empty blocks", 10)
@count_option("--transactions", 20_000, "payments", 10)
def disk(results: Results, counts: tuple[int, ...], blocks: int, transactions: int) -> None:
    """Measure by how much empty blocks and payments make the compacted databases grow.

    The old trie nodes for proofs don't count. They expire, but a run is too short to see that.
    """
    rows = [
        (
            shards,
            _growth(shards, blocks, LocalCluster.mine, "--dev"),
            _growth(shards, transactions, lambda local, count: local.load(Transfers(), count)),
        )
        for shards in counts
    ]
    results.saved["disk"] = rows
    results.show(
        "bytes on the disk, with all states kept", ("shards", "an empty block", "a payment"), rows
    )


def _growth(
    shards: int, count: int, add: Callable[[LocalCluster, int], object], *flags: str
) -> float:
    """Return the bytes on disk for each of `count` items that `add` makes, after a warm-up with a tenth as many."""
    sizes = []
    with scratch_folder() as folder:
        for amount in (count // 10, count):
            with running_cluster(
                shards, None, "-q", *flags, data_dir=folder / "data", wait_for_idle=False
            ) as local:
                add(local, amount)
            sizes.append(lasting_bytes(folder / "data"))
    return (sizes[1] - sizes[0]) / count


def lasting_bytes(data_dir: Path) -> int:
    """Compact a stopped cluster's databases, and return their size without the old trie nodes for proofs."""
    for current in data_dir.rglob("CURRENT"):
        database = plyvel.DB(str(current.parent), compression=None, bloom_filter_bits=10)
        database.compact_range(start=b"\0", stop=b"\xff")
        database.close()
    expiring = sum(bytes_by_kind(shard)[PROOF_NODES] for shard in data_dir.glob("*/shard-????"))
    return sum(table.stat().st_size for table in data_dir.rglob("*.ldb")) - expiring
