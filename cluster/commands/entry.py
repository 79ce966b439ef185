"""The `quarkparsec` command of an installed copy.

Each script for operators is a subcommand, which is imported only when it is used. A command line that names none
runs a chain.
"""

from pkgutil import resolve_name
from typing import Final

import click
from click.shell_completion import CompletionItem

from cluster.command_line.command import Group
from quarkparsec.versions import RELEASE

SUBCOMMANDS: Final = {
    "run": "cluster.local.launcher:main",
    "status": "cluster.commands.operating.status:main",
    "settings": "cluster.commands.settings.command:main",
    "send": "cluster.commands.sending.command:main",
    "loadtest": "cluster.commands.loadtest.command:main",
    "compile-lua": "cluster.commands.compile_lua:main",
    "new-genesis": "cluster.commands.new_genesis:main",
    "export-genesis": "cluster.commands.export_genesis:main",
    "new-cluster": "cluster.commands.operating.new_cluster:main",
    "run-host": "cluster.commands.operating.run_host:main",
    "retire-host": "cluster.commands.operating.retire_host:main",
    "change-replicas": "cluster.commands.operating.change_replicas:main",
    "run-slave": "cluster.commands.operating.run_slave:main",
    "reshard": "cluster.commands.operating.reshard:main",
    "change-rules": "cluster.commands.operating.change_rules:main",
    "confirm-clock": "cluster.commands.operating.confirm_clock:main",
    "handover": "cluster.commands.producer.handover:main",
    "add-key": "cluster.commands.members.add_key:main",
    "pause": "cluster.commands.producer.pause:main",
    "rewind": "cluster.commands.producer.rewind:main",
    "verify": "cluster.commands.verifying.verify:main",
    "new-token": "cluster.commands.access.new_token:main",
    "withdraw-token": "cluster.commands.access.withdraw_token:main",
    "replace-secrets": "cluster.commands.access.replace_secrets:main",
    "rebalance": "cluster.commands.operating.rebalance:main",
    "autopilot": "cluster.commands.operating.autopilot:main",
    "spread": "cluster.commands.operating.spread:main",
    "audit": "cluster.commands.auditing.command:main",
    "backup": "cluster.commands.backups.backup:main",
    "restore": "cluster.commands.backups.restore:main",
    "repair": "cluster.commands.operating.repair:main",
    "log": "cluster.__main__:log",
    "completion": "cluster.commands.completion:main",
}
"""The module and function of each command."""

TASKS: Final = {
    "Run a chain": {
        "run": "Run a cluster on this machine",
        "new-genesis": "Create a genesis file for a chain of your own",
        "status": "Show a cluster's health, and how to fix problems",
        "settings": "Show the settings in force, and where each comes from",
    },
    "Develop and test": {
        "send": "Send one transaction, and wait for its receipt",
        "compile-lua": "Check a contract in Lua, and print its ABI and bytecode",
        "loadtest": "Measure how fast a node commits transactions",
    },
    "Use more hosts and shards": {
        "new-cluster": "Write the files for a cluster on several hosts",
        "run-host": "Run this host's part of a cluster, or join one",
        "retire-host": "Remove a host from the cluster permanently",
        "change-replicas": "Grow a running cluster from three replicas to five",
        "run-slave": "Add a slave to a running cluster",
        "autopilot": "Let the cluster heal and balance itself, or pause that",
        "reshard": "Double the number of shards",
        "rebalance": "Move shards to even out the slaves' load",
        "spread": "Spread a contract's storage over all shards, or exempt it",
    },
    "Govern a chain": {
        "change-rules": "Change the fork, limits, fees, permissions or members",
        "add-key": "Give a cluster a member's or the producer's key",
        "handover": "Change which cluster produces the blocks",
        "pause": "Pause or resume a follower",
    },
    "Control access": {
        "new-token": "Print a token with which a user may use JSON-RPC",
        "withdraw-token": "Withdraw a token, or all of a user's",
        "replace-secrets": "Replace the cluster's secrets while it runs",
    },
    "Back up and check": {
        "backup": "Back up a running or stopped cluster",
        "export-genesis": "Write the state as the genesis file of a new chain",
        "audit": "Check every hash and balance in a cluster's databases",
        "verify": "Prove an account or a receipt without trusting the node",
    },
    "Recover": {
        "restore": "Make a new cluster from a backup",
        "repair": "Rebuild the damaged or lost database of a shard",
        "rewind": "Take a stopped cluster back to an earlier block",
        "confirm-clock": "Confirm the master's clock after a warning about it",
        "log": "Repair or leave the masters' log in etcd",
    },
    "Set up your shell": {
        "completion": "Print a script for completion in bash, zsh or fish",
    },
}
"""The summary of each command, grouped by task. They are kept here, so that `--help` imports no command."""

SUMMARIES: Final = {name: text for commands in TASKS.values() for name, text in commands.items()}

_HIDDEN: Final = {"__complete": "cluster.commands.completion:candidates"}


class _Subcommands(Group):
    """The top-level group, which imports a command only when it is used, and defaults to `run`."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(SUMMARIES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        place = (SUBCOMMANDS | _HIDDEN).get(cmd_name)
        return resolve_name(place) if place else None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, SUMMARIES))
        for task, commands in TASKS.items():
            with formatter.section(task):
                formatter.write_dl([(name.ljust(width), text) for name, text in commands.items()])

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        if incomplete.startswith("-"):
            run = resolve_name(SUBCOMMANDS["run"])
            found = click.Command.shell_complete(self, ctx, incomplete)
            found += run.shell_complete(ctx, incomplete)
            return list({item.value: item for item in found}.values())
        names = [name for name in SUMMARIES if name.startswith(incomplete)]
        return [CompletionItem(name, help=SUMMARIES[name]) for name in names]

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if args[:1] in (["help"], ["version"]):  # as with geth and git
            args = [*filter(SUBCOMMANDS.__contains__, args[1:2]), f"--{args[0]}"]
        own = {name for option in self.get_params(ctx) for name in option.opts}
        is_bare = not args or (args[0].startswith("-") and args[0] not in own)
        is_completing = ctx.resilient_parsing and not args  # a shell asks for the subcommands
        if is_completing or not is_bare:
            return super().parse_args(ctx, args)
        if len(args) > 2 and args[-1] in SUBCOMMANDS and not args[-2].startswith("-"):
            message = f"the command comes first: quarkparsec {args[-1]} {args[0]} …"
            raise click.UsageError(message, ctx)
        return super().parse_args(ctx, ["run", *args])


@click.group(
    cls=_Subcommands,
    subcommand_metavar="[COMMAND] [ARGS]...",
    examples=[
        "             # a chain in ./data, at http://127.0.0.1:8545",
        "--dev        # with the methods of hardhat and anvil, for tests",
        "run --help   # the examples and options of a command",
    ],
)
@click.version_option(RELEASE, message="quarkparsec %(version)s")
def main() -> None:
    """A sharded EVM blockchain node. Without a command, it runs a chain."""
