"""`quarkparsec confirm-clock`: shows the master's clock beside the chain's time, and lets the operator confirm it."""

import time
from pathlib import Path
from typing import Final

import click

from cluster.command_line.command import Command, confirm
from cluster.command_line.options import data_dir_option
from cluster.local.directory.admin_port import ask_admin
from quarkparsec.jsonrpc.answers.admin import Clock

_SHOWN_S_MAX: Final = 2**37
"""Later times have no date that every platform can print."""


@click.command(cls=Command, examples=["confirm-clock --dry-run"])
@click.option("--dry-run", is_flag=True, help="Only show the clock and the chain's time.")
@click.option("--yes", "-y", is_flag=True, help="Don't ask, even in a terminal.")
@data_dir_option
def main(dry_run: bool, yes: bool, data_dir: Path) -> None:
    """Confirm that the clock of a running cluster's master is correct, after a warning about it.

    A producer's next block then has that time, unless the chain's is later already. A follower that waits for a block
    from the future accepts it. The chain's time can never go back, so check the clock first. No block is pruned
    because of this.
    """
    clock = Clock.read(ask_admin(data_dir, "admin_getClock"))
    click.echo(f"the master's clock  {_format_utc(clock.clock)}")
    click.echo(f"the chain's time    {_format_utc(clock.chain_time)}")
    if not clock.warning:
        click.echo("There is nothing to confirm.")
        return
    click.echo(f"Warning: {clock.warning}.")
    if dry_run:
        return
    confirm("Is the master's clock right?", yes=yes)
    confirmed = Clock.read(ask_admin(data_dir, "admin_confirmClock", clock.clock))
    click.echo(f"Confirmed. The chain's time is {_format_utc(confirmed.chain_time)}.")


def _format_utc(seconds: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(min(seconds, _SHOWN_S_MAX)))
