"""The command `quarkparsec settings`."""

import json
from pathlib import Path

import click

from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from cluster.commands.settings.report import Report, format_settings
from cluster.local.directory.layout import DataDirectory
from cluster.local.options.table import SETTINGS


@click.command(cls=Command, examples=["settings", "settings --data-dir follower --json"])
@data_dir_option
@click.option(
    "--json", "as_json", is_flag=True, help="Print them as JSON, with how long each flag lasts."
)
def main(data_dir: Path, as_json: bool) -> None:
    """Show the settings in force, and where each comes from.

    That is a default, a file, a remembered flag, a flag of this start, the environment, or the chain. For a stopped
    cluster, they are those of a start without flags from this shell. No secret is shown.
    """
    directory = DataDirectory(data_dir)
    if not directory.config.exists():  # data that is old or unfinished has settings, too
        directory.check_is_there()
    report = Report(directory)
    values = {
        name: report.values[name] for name in SETTINGS if name in report.values
    } | report.values
    if as_json:
        lasts = {name: setting.lasts for name, setting in SETTINGS.items()}
        rows = {
            name: {"value": entry.value, "source": entry.source, "lasts": lasts.get(name)}
            for name, entry in values.items()
        }
        whole = {"running": report.is_running, "settings": rows, "notes": report.notes}
        click.echo(json.dumps(whole, indent=2))
        return
    state = "runs with"
    if not report.is_running:
        flags = "with only --dev" if values["dev"].value else "without flags"
        state = f"is stopped. A start {flags} has"
    click.echo("\n".join((f"{directory.path} {state} these settings.", *format_settings(values))))
    for note in report.notes:
        click.echo(f"\nNote: {note}")
