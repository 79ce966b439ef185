"""`quarkparsec pause`: pauses or resumes a follower."""

import shlex
import time
from pathlib import Path
from typing import Final

import click

from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.local.directory.admin_port import ask_admin
from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.answers.admin import NamedBlock, Pause

SETTLE_WAIT_S: Final = 120
"""How long the command waits for imports in progress, which may need an unreachable shard."""


@click.command(
    cls=Command, examples=["pause --data-dir follower", "pause --data-dir follower --resume"]
)
@click.option("--resume", is_flag=True, help="Follow and sign again.")
@data_dir_option
def main(resume: bool, data_dir: Path) -> None:
    """Pause a running follower, so that it imports no blocks and its member signs none.

    It first finishes the blocks that it has fetched. The command then prints its last block, and the last one that
    its member has signed. The follower still answers reads, and stays paused after a restart.
    """
    answer = set_paused(data_dir, not resume)
    if resume:
        click.echo(f"The cluster in {data_dir} isn't paused now.")
        return
    click.echo(f"Paused at {_format_block(answer.head)}")
    for signed in answer.signed:
        click.echo(f"{signed.address} has last signed {_format_block(signed)}")
    click.echo(f"Nothing more is imported or signed until `{resume_command(data_dir)}`.")


def resume_command(data_dir: Path) -> str:
    """Return the command line that resumes the cluster in `data_dir`."""
    return f"quarkparsec pause --resume --data-dir {shlex.quote(str(data_dir))}"


def set_paused(data_dir: Path, is_paused: bool) -> Pause:
    """Pause or resume the cluster, and return the answer to `admin_pause` once it has taken effect.

    Raises Rejected, Unavailable.
    """
    deadline_s = time.monotonic() + SETTLE_WAIT_S
    while not (answer := Pause.read(ask_admin(data_dir, "admin_pause", is_paused))).settled:
        if time.monotonic() > deadline_s:
            raise Unavailable(
                "this cluster hasn't finished its work in progress; see `quarkparsec status`, and repeat the command"
            )
    return answer


def _format_block(block: NamedBlock) -> str:
    return f"block {block.number:,}, {block.hash}"
