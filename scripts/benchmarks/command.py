"""The command line of the benchmarks. Each is imported only when it is used."""

from __future__ import annotations

import os
from pkgutil import resolve_name
from typing import Any, Final

import click

from benchmarks.options import json_option, quick_option
from cluster.command import Group

COMMANDS: Final = {
    "against-anvil": "anvil:against_anvil",
    "cluster": "throughput:cluster",
    "cores": "cores.command:cores",
    "cross-shard": "cross_shard:cross_shard",
    "development": "development.command:development",
    "disk": "disk:disk",
    "engine": "engine.command:engine",
    "gas": "gas.command:gas",
    "growth": "growth.command:growth",
    "hindered": "hindered:hindered",
    "lua": "lua:lua",
    "network": "network:network",
    "ordering": "engine.ordering:ordering",
    "page": "page.command:page",
    "picture": "page.command:picture",
    "replication": "replication.command:replication",
    "report": "report:report",
    "reshard": "reshard.command:reshard",
    "rpc": "rpc:rpc",
    "scale": "scale.command:scale",
    "spread": "scale.spread:spread",
    "standings": "standings:standings",
    "store": "store.command:store",
}
FORMER_NAMES: Final = {"door": "rpc"}


class _Benchmarks(Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        place = COMMANDS.get(FORMER_NAMES.get(cmd_name, cmd_name))
        return resolve_name(f"benchmarks.{place}") if place else None


@click.group(cls=_Benchmarks, invoke_without_command=True)
@quick_option
@json_option
@click.pass_context
def main(context: click.Context, /, **options: Any) -> None:
    """Measure how fast QuarkParsec is.

    Without a command, this compares the engine with py-evm.
    """
    # The benchmarks count on a gateway inside the master, unless they ask for others.
    os.environ["QUARKPARSEC_CORES"] = "2"
    if context.invoked_subcommand is None:
        context.invoke(resolve_name(f"benchmarks.{COMMANDS['engine']}"), **options)
