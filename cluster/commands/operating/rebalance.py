"""`quarkparsec rebalance`: shows the slaves' load, and moves shards to balance it or to remove a slave."""

import asyncio
import sys
from collections.abc import Sequence
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.moving import balance_shards, drain
from cluster.commands.operating.planner_input import read_planner_input
from cluster.local.directory.admin_port import admin_client
from cluster.local.directory.layout import DataDirectory
from quarkparsec.errors import Rejected
from quarkparsec.replication.moves.plan import after_move
from quarkparsec.replication.placement.planner import Step, plan
from quarkparsec.root.topology import Topology

MEBIBYTE = 2**20


@click.command(cls=Command, examples=["rebalance --dry-run", "rebalance --remove slave-2"])
@data_dir_option
@click.option(
    "--yes", "-y", is_flag=True, help="Move shards without asking. Needed without a terminal."
)
@click.option("--dry-run", is_flag=True, help="Only show the load, and what would be moved.")
@click.option(
    "--remove",
    metavar="SLAVE",
    help="Remove this slave from the cluster, after moving its shards away.",
)
def main(data_dir: Path, yes: bool, dry_run: bool, remove: str | None) -> None:
    """Balance the load of the slaves in a running cluster.

    Shows the load of each slave, proposes which shards to move, and moves them if you agree. These are the
    autopilot's moves: they keep a shard's replicas apart, and even out leaders, replicas and disks. A shard keeps
    working while it moves, except for a moment at the end. Ctrl-C stops this command, but not the move that has
    started.
    """
    asyncio.run(_rebalance(data_dir, Console(), yes=yes, dry_run=dry_run, leaving=remove))


async def _rebalance(
    data_dir: Path, console: Console, *, yes: bool, dry_run: bool, leaving: str | None
) -> None:
    async with admin_client(data_dir) as admin:
        snapshot, transactions, rules = inputs = await read_planner_input(admin, leaving)
        topology = snapshot.topology
        console.print(_load_table(topology, transactions, list(snapshot.sizes_bytes.values())))
        _warn_of_few_hosts(topology, leaving, console)
        if leaving is not None:
            if topology.slave(leaving) is None:
                raise Rejected(f"there is no slave {leaving}")
            if not dry_run:
                question = f"Move all shards off {leaving} and remove it from the cluster?"
                _confirm(question, yes=yes)
                await drain(admin, leaving, console)
                DataDirectory(data_dir).forget_slave(leaving)
                console.print(f"{leaving} was removed from the cluster")
            return
        if not (steps := list(plan(snapshot, rules))):
            console.print("The load is balanced; there is nothing to move")
            return
        _print_plan(topology, transactions, steps, console)
        if not dry_run:
            _confirm("Move these shards?", yes=yes)
            await balance_shards(admin, inputs, console)


def _warn_of_few_hosts(topology: Topology, leaving: str | None, console: Console) -> None:
    """Warn if the hosts that remain without `leaving` are fewer than the replicas.

    A single machine gets no warning, because nobody expects to survive its loss.
    """
    hosts, replicas = topology.hosts(), max(len(group.replicas) for group in topology.groups)
    left = len(hosts) - ((leaving,) in hosts)
    if len(hosts) > 1 and left < replicas:
        without = f" without {leaving}" if left < len(hosts) else ""
        console.print(
            f"Warning: too few hosts{without} for {replicas} replicas. Some must share a host, "
            f"so its failure can lose receipts, until another host has a slave"
        )


def _load_table(topology: Topology, transactions: Sequence[int], sizes: Sequence[int]) -> Table:
    """Build a table of the shards that each slave leads. `transactions` and `sizes` are indexed by shard."""
    table = Table("slave", "leads shard")
    table.add_column("recent transactions", justify="right")
    table.add_column("MiB", justify="right")
    for slave in topology.slaves:
        shards = topology.shards_of(slave.name)
        total = (
            sum(transactions[shard_id] for shard_id in shards),
            sum(sizes[shard_id] for shard_id in shards),
        )
        table.add_row(slave.name, f"{len(shards)} in all", *_numbers(*total), style="bold")
        for shard_id in shards:
            table.add_row("", f"{shard_id}", *_numbers(transactions[shard_id], sizes[shard_id]))
    return table


def _numbers(transactions: int, size_bytes: int) -> tuple[str, str]:
    return f"{transactions:,}", f"{size_bytes / MEBIBYTE:,.1f}"


def _print_plan(
    topology: Topology, transactions: Sequence[int], steps: Sequence[Step], console: Console
) -> None:
    """Print the planned `steps` with their reasons, and each slave's load afterwards."""
    after = topology
    for move, source, reason, dropped, _ in steps:
        kind = "" if source == after.holder(move.shard_id) else " (a replica)"
        also = dropped and f"; {dropped} drops its replica, to keep them apart"
        after = after_move(after, move)
        console.print(
            f"shard {move.shard_id}: {source} → {move.slave}{kind}, because {reason}{also}"
        )
    led = {slave.name: after.shards_of(slave.name) for slave in after.slaves}
    parts = (
        f"{name} {len(shard_ids)} ({sum(transactions[shard_id] for shard_id in shard_ids):,})"
        for name, shard_ids in led.items()
    )
    console.print(f"Shards per slave afterwards (recent transactions): {', '.join(parts)}")


def _confirm(question: str, *, yes: bool) -> None:
    """Raise Rejected unless the user agrees."""
    if yes:
        return
    if not sys.stdin.isatty():
        raise Rejected("nothing was changed, because there is no terminal to ask on; add --yes")
    if not click.confirm(question):
        raise Rejected("nothing was changed")
