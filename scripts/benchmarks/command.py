"""The command line of the benchmarks. Each is imported only when it is used."""

import os
from pkgutil import resolve_name
from typing import Final

import click

from cluster.command_line.command import Group

COMMANDS: Final = {
    "against-anvil": "anvil.command:against_anvil",
    "aged": "aged.command:aged",
    "aging": "aging.command:aging",
    "cluster": "throughput:cluster",
    "development": "development.command:development",
    "disk": "disk:disk",
    "gas": "gas.command:gas",
    "growth": "growth.command:growth",
    "picture": "page.picture:picture",
    "replication": "replication.command:replication",
    "report": "report.command:report",
    "reshard": "reshard.command:reshard",
    "soak": "soak.command:soak",
    "soak-hosts": "soak.hosts_command:soak_hosts",
}


class _Benchmarks(Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        place = COMMANDS.get(cmd_name)
        return resolve_name(f"benchmarks.{place}") if place else None


@click.group(cls=_Benchmarks)
def main() -> None:
    """Measure how fast QuarkParsec is."""
    # The benchmarks count on a single gateway process, unless they ask for others.
    os.environ["QUARKPARSEC_CORES"] = "2"
