"""The `quarkparsec` command of an installed copy.

Each script for operators is a subcommand, which is imported only when it is used. A command line that names none
runs a chain.
"""

from __future__ import annotations

from pkgutil import resolve_name
from typing import Final

import click

from cluster.command_line.command import Group
from quarkparsec.versions import RELEASE

SUBCOMMANDS: Final = {
    "run": "cluster.local.launcher:main",
    "status": "cluster.commands.operating.status:main",
    "send": "cluster.commands.sending.command:main",
    "loadtest": "cluster.commands.loadtest.command:main",
    "compile-lua": "cluster.commands.compile_lua:main",
    "new-genesis": "cluster.commands.new_genesis:main",
    "export-genesis": "cluster.commands.export_genesis:main",
    "new-cluster": "cluster.commands.operating.new_cluster:main",
    "run-host": "cluster.commands.operating.run_host:main",
    "retire-host": "cluster.commands.operating.retire_host:main",
    "run-slave": "cluster.commands.operating.run_slave:main",
    "reshard": "cluster.commands.operating.reshard:main",
    "change-rules": "cluster.commands.operating.change_rules:main",
    "confirm-clock": "cluster.commands.operating.confirm_clock:main",
    "handover": "cluster.commands.following.handover:main",
    "add-key": "cluster.commands.members.add_key:main",
    "pause": "cluster.commands.following.pause:main",
    "rewind": "cluster.commands.following.rewind:main",
    "verify": "cluster.commands.following.verify:main",
    "new-token": "cluster.commands.access.new_token:main",
    "withdraw-token": "cluster.commands.access.withdraw_token:main",
    "replace-secrets": "cluster.commands.access.replace_secrets:main",
    "rebalance": "cluster.commands.operating.rebalance:main",
    "autopilot": "cluster.commands.operating.autopilot:main",
    "audit": "cluster.commands.auditing.command:main",
    "backup": "cluster.commands.backups.backup:main",
    "restore": "cluster.commands.backups.restore:main",
    "repair": "cluster.commands.operating.repair:main",
    "log": "cluster.__main__:log",
}


class _Subcommands(Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(SUBCOMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return resolve_name(SUBCOMMANDS[cmd_name]) if cmd_name in SUBCOMMANDS else None

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        own = {name for option in self.get_params(ctx) for name in option.opts}
        is_bare = not args or (args[0].startswith("-") and args[0] not in own)
        is_completing = ctx.resilient_parsing  # a shell asks for the subcommands
        if is_completing or not is_bare:
            return super().parse_args(ctx, args)
        if len(args) > 2 and args[-1] in SUBCOMMANDS and not args[-2].startswith("-"):
            message = f"the command comes first: quarkparsec {args[-1]} {args[0]} …"
            raise click.UsageError(message, ctx)
        return super().parse_args(ctx, ["run", *args])


@click.group(cls=_Subcommands, subcommand_metavar="[COMMAND] [ARGS]...")
@click.version_option(RELEASE, message="quarkparsec %(version)s")
def main() -> None:
    """A sharded EVM blockchain node. Without a command, it runs a chain.

    \b
      quarkparsec              a chain in ./data, at http://127.0.0.1:8545
      quarkparsec --dev        with the methods of hardhat and anvil, for tests
      quarkparsec run --help   all options
    """
