"""The options of `scripts/bench aging`, its run, and its tables."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import orjson
import uvloop

from benchmarks.aging.disk import bytes_by_kind
from benchmarks.aging.reads import Proof, measure_reads, subjects_of, time_proofs
from benchmarks.aging.stretches import MILLION, AgingWatcher, Stretch, scaled, stretches_of
from benchmarks.baseline import checked_out
from benchmarks.growth.clients import Clients, running_clients
from benchmarks.growth.counting import count
from benchmarks.growth.nodes import Nodes
from benchmarks.growth.setting import Setting, Style
from benchmarks.growth.watching import Watcher
from benchmarks.local_cluster import LocalCluster, running_cluster, scratch_folder
from benchmarks.options import commit_option, count_option
from benchmarks.results import Results, benchmark, console
from cluster.disk.shard_folders import shard_folder
from quarkparsec.types import ShardId

BACKLOGS_MIN: Final = 20
"""A small run gets a small backlog, so that it has this many. Its shortest stretch then spans two blocks or more."""
WALLETS_S: Final = 60
"""For how long wallets are counted in a full run: long enough for several compactions."""


@benchmark("aging")
@count_option("--transactions", 2_000_000, "transfers", 2_000)
@commit_option
def aging(results: Results, transactions: int, commit: str | None) -> None:
    """Keep one shard busy with transfers of a stablecoin, and compare its later stretches with its first.

    Time is true, and the client signs as it goes. The load pauses after the first stretch, and wallets' requests are
    measured then and in the end. Then wallets go on with the load. The machine should do nothing else, and the
    temporary folder must hold the chain.
    """
    setting = Setting("coin", Style.BATCHES, factor=1, commit=commit)
    if transactions // BACKLOGS_MIN < setting.waiting:
        setting = setting._replace(backlog=transactions // BACKLOGS_MIN)
    by_wallets = setting._replace(
        style=Style.WALLETS, seconds=max(1, scaled(WALLETS_S, transactions))
    )
    # With one more backlog, the first stretch ends under full load.
    young_age = stretches_of(transactions)[0].stop + setting.waiting
    with (
        checked_out(commit) as code,
        scratch_folder() as folder,
        running_clients(setting, signed_ahead=0) as clients,
        running_clients(by_wallets, signed_ahead=0, skipped=transactions) as wallets,
    ):
        with console.status("choosing the requests"):
            young, old = subjects_of(setting, (young_age, transactions))
        traffic = setting.traffic()
        genesis = _with_fixed_base_fee(traffic.genesis(1, code))
        with running_cluster(
            None, 1, "--gateways", "1", genesis=genesis, code=code, data_dir=folder / "data"
        ) as local:
            local.run(traffic.set_up)
            clients.wait_until_ready()
            wallets.wait_until_ready()
            watcher = AgingWatcher(setting, local, clients, transactions)
            reads_us: dict[int, Mapping[str, float]] = {}
            results.saved.update(
                commit=commit,
                stretches=watcher.stretches,
                progress=watcher.progress,
                reads_us=reads_us,
            )
            try:
                watcher.send_until(young_age)
                reads_us[young_age] = measure_reads(local, young)
                watcher.send_until(transactions)
            finally:  # an interrupted run shows the stretches that it has
                _show_stretches(results, watcher.stretches)
            clients.stop()
            reads_us[transactions] = measure_reads(local, old)
            _show_reads(results, reads_us)
            proofs = results.saved["proofs"] = local.run(
                time_proofs, old[0].token, watcher.samples
            )
            _show_proofs(results, proofs)
            later = _measure_wallets(results, by_wallets, local, wallets, transactions)
            wallets.stop()
        _show_disk(results, local.data_dir, transactions + later)


def _measure_wallets(
    results: Results, setting: Setting, local: LocalCluster, wallets: Clients, age: int
) -> int:
    """Let `wallets` go on with the load after `age` transfers, show their rate, and return how many they have added.
    Raises Rejected, Unavailable."""
    watcher = Watcher(setting, Nodes([local]), wallets)
    uvloop.run(watcher.run())
    counted = results.saved["wallets"] = count(watcher.samples, watcher.first or 0)
    row = f"{age:,}", setting.waiting, counted.per_s, counted.cpu_us, counted.slave_us
    headings = "earlier transfers", "wallets", "committed/s", "CPU µs each", "in the slave"
    results.show("coin from wallets, in the end", headings, [row])
    return watcher.samples[-1].committed


def _show_disk(results: Results, data_dir: Path, transfers: int) -> None:
    sizes = bytes_by_kind(data_dir / "slave-0" / shard_folder(ShardId(0)))
    results.saved["disk_bytes"] = sizes
    rows = [(kind, size / MILLION, size / transfers) for kind, size in sizes.items()]
    results.show("the shard's database, in the end", ("data", "MB", "MB per million"), rows)


def _with_fixed_base_fee(genesis: bytes) -> bytes:
    """Return the file `genesis` with a fixed base fee. Full blocks would raise it past the fee cap in minutes."""
    fields = orjson.loads(genesis)
    return orjson.dumps(fields | {"fixed_base_fee": fields["base_fee"]})


def _show_stretches(results: Results, stretches: Sequence[Stretch]) -> None:
    headings = (
        *("transfers", "committed/s", "of the first rate", "CPU µs in the slave", "in compaction"),
        *("longest gap, ms", "memory, MB", "disk, MB per million"),
    )
    rows = [
        (
            f"{own.first:,} to {own.last:,}",
            own.per_s,
            f"{own.per_s / stretches[0].per_s:.2f}",
            own.slave_us,
            "" if own.compaction_us is None else own.compaction_us,
            *(own.longest_gap_ms, own.memory_mb, own.disk_mb_per_million),
        )
        for own in stretches
    ]
    if rows:
        results.show("stretches: coin from batches on one shard, in true time", headings, rows)


def _show_reads(results: Results, reads_us: Mapping[int, Mapping[str, float]]) -> None:
    young, old = reads_us.values()
    headings = "request", *(f"after {age:,} transfers" for age in reads_us), "old ÷ young"
    rows = [(name, young[name], old[name], f"{old[name] / young[name]:.2f}") for name in young]
    results.show("wallets' requests on the idle chain, CPU µs each", headings, rows)


def _show_proofs(results: Results, proofs: Sequence[Proof]) -> None:
    rows = [
        (f"{own.blocks_back:,}", own.age_s, f"{own.ms:,.1f}", own.error or "a proof")
        for own in proofs
    ]
    headings = "blocks before the last", "age, s", "ms", "answer"
    results.show("eth_getProof of a slot of the token, in the end", headings, rows)
