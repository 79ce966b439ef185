"""`quarkparsec autopilot`: shows the autopilot's settings and last steps, and changes the settings."""

import time
from collections.abc import Iterator
from pathlib import Path

import click

from cluster.command_line.command import Command, Option
from cluster.command_line.options import data_dir_option
from cluster.commands.operating.diagnosis import format_age
from cluster.hosts.progress import with_addresses
from cluster.local.directory.admin_port import ask_admin, ask_status
from cluster.local.options.flags import flags
from cluster.local.options.table import Lasts
from quarkparsec.codec.durations import parse_duration_ms
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.jsonrpc.answers.cluster import Autopilot
from quarkparsec.wire.autopilot import (
    COPY_MB_PER_S,
    COPY_RATE_RANGE_MB_PER_S,
    NO_AUTOPILOT,
    AutopilotSettings,
    check_replace_after,
)


def _parse_replace_after(_: click.Context, __: click.Parameter, text: str | None) -> int | None:
    """Convert the duration `text` of `--replace-after` to seconds. Raises click.BadParameter."""
    if text is None:
        return None
    try:
        time_ms = int(parse_duration_ms(text))
        check_replace_after(time_ms)
    except InvalidInput as error:
        raise click.BadParameter(f"{error}; write it as 90s, 5m or 12h") from error
    return time_ms // 1_000


@click.command(cls=Command, examples=["autopilot on --max-shards 16", "autopilot pause"])
@click.argument(
    "switch", type=click.Choice(["on", "pause", "off"]), required=False, metavar="[on|pause]"
)
@flags("max-shards")
@click.option(
    "--replace-after",
    "replace_after_s",
    metavar="TIME",
    callback=_parse_replace_after,
    help="Replace a host's processes once it has been unreachable for this long, such as 90s or 1h.",
    show_default="5m",
    cls=Option,
    lasts=Lasts.REMEMBERED,
)
@click.option(
    "--copy-rate",
    "copy_mb_per_s",
    metavar="MB",
    type=click.IntRange(*COPY_RATE_RANGE_MB_PER_S),
    help="Limit the rate at which a slave downloads copies of shards, in MB/s.",
    show_default=str(COPY_MB_PER_S),
    cls=Option,
    lasts=Lasts.REMEMBERED,
)
@data_dir_option
def main(
    switch: str | None,
    max_shards: int | None,
    replace_after_s: int | None,
    copy_mb_per_s: int | None,
    data_dir: Path,
) -> None:
    """Let a running cluster place and replace its replicas by itself, or pause that for maintenance.

    The autopilot replaces the replicas, the master and the etcd member of a host that stays unreachable. It moves
    replicas to a new host, and balances leaders, replicas and disk usage. Its settings apply to the whole cluster,
    and survive a restart. Without arguments, this command shows them, and the last steps with their reasons.
    """
    status = ask_status(data_dir)
    if (view := status.autopilot) is None:
        raise Rejected(NO_AUTOPILOT)
    is_on = None if switch is None else switch == "on"
    change = [is_on, max_shards, replace_after_s, copy_mb_per_s]
    if any(value is not None for value in change):
        view = Autopilot.read(ask_admin(data_dir, "admin_setAutopilot", *change))
    first, *others = autopilot_lines(view, time.time())
    click.echo(with_addresses("\n".join([f"The autopilot is {first}", *others]), status))
    if rate := view.copy_megabytes_per_second:
        click.echo(f"A slave fetches copies with at most {rate:,} MB/s.")
    if max_shards and max_shards <= (count := len(status.shards)):
        click.echo(f"The chain has {count} shards already, and their number can't be reduced.")
    if not view.on:
        click.echo("Turn it on with: quarkparsec autopilot on")


def autopilot_lines(view: Autopilot, now_s: float, steps_max: int = 0) -> Iterator[str]:
    """Yield lines with the autopilot's settings, its last `steps_max` steps (0 for all), and what it waits for."""
    replace_after_ms = 1_000 * view.replace_after_seconds
    yield AutopilotSettings(view.on, view.max_shards, replace_after_ms).text
    for step in view.steps[-steps_max:]:
        failure = f". Not done: {step.error}" if step.error else ""
        yield f"{format_age(step.time, now_s)} ago: {step.action}, because {step.reason}{failure}"
    if leaving := view.leaving:
        yield f"retiring: {', '.join(leaving)}, and all other processes on the same hosts"
    if view.waiting:
        yield f"waiting: {view.waiting}"
