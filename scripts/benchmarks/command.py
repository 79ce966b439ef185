"""The command line of the benchmarks. Each is imported only when it is used."""

from __future__ import annotations

import os
from pkgutil import resolve_name
from typing import Final

import click

from cluster.command import Group

COMMANDS: Final = {
    "against-anvil": "anvil.command:against_anvil",
    "aged": "aged.command:aged",
    "cluster": "throughput:cluster",
    "cores": "cores.command:cores",
    "cross-shard": "cross_shard:cross_shard",
    "development": "development.command:development",
    "disk": "disk:disk",
    "gas": "gas.command:gas",
    "growth": "growth.command:growth",
    "hindered": "hindered:hindered",
    "index": "index:index",
    "lua": "lua:lua",
    "network": "network:network",
    "page": "page.command:page",
    "picture": "page.command:picture",
    "replication": "replication.command:replication",
    "report": "report.command:report",
    "reshard": "reshard.command:reshard",
    "routers": "scale.routers:routers",
    "rpc": "rpc:rpc",
    "scale": "scale.command:scale",
    "spread": "scale.spread:spread",
    "standings": "report.standings:standings",
}
FORMER_NAMES: Final = {"door": "rpc"}


class _Benchmarks(Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        place = COMMANDS.get(FORMER_NAMES.get(cmd_name, cmd_name))
        return resolve_name(f"benchmarks.{place}") if place else None


@click.group(cls=_Benchmarks)
def main() -> None:
    """Measure how fast QuarkParsec is."""
    # The benchmarks count on a gateway inside the master, unless they ask for others.
    os.environ["QUARKPARSEC_CORES"] = "2"
