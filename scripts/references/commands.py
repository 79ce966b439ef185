"""The reference of the `quarkparsec` command: what `--help` says of each subcommand, as Markdown."""

import re
from collections.abc import Iterator
from inspect import cleandoc
from typing import Final

import click

from cluster.command_line.command import USUAL, Command
from cluster.commands.entry import SUBCOMMANDS, TASKS, main
from cluster.local.options.table import SETTINGS, Lasts
from references.markdown import escaped, one_line, quoted, table

_NEXT_START: Final = {
    Lasts.FIXED: "keeps what the first start has made",
    Lasts.REMEMBERED: "keeps the value, which `cluster.json` holds",
    Lasts.FOLLOWER: "keeps the value on a follower, and has the default on a producer",
    Lasts.OVERRIDE: "has your own value in `cluster.json` again, or else the genesis file's",
    Lasts.START: "has the default",
}


def lifetimes() -> str:
    """Return the flags of `run` by how long they last."""
    rows = [
        (
            lasts,
            _NEXT_START[lasts],
            quoted(f"--{name}" for name, setting in SETTINGS.items() if setting.lasts is lasts),
        )
        for lasts in Lasts
    ]
    return table(("`--help` says", "a later start without the flag", "flags"), rows)


def overview() -> str:
    """Return a table with one row for each command, grouped as in `--help`."""
    rows = [
        ("" if index else f"**{task}**", f"[`{name}`](#quarkparsec-{name})", text)
        for task, commands in TASKS.items()
        for index, (name, text) in enumerate(commands.items())
    ]
    return table(("task", "command", "what it does"), rows)


def details() -> str:
    """Return a section for each command, with its usage and its options."""
    return "\n".join(_section(name, command) for name, command in _commands(main, "quarkparsec"))


def _commands(group: click.Group, prefix: str) -> Iterator[tuple[str, Command]]:
    """Yield the commands of `group` and of its inner groups, each with its full name."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, Command):
            yield f"{prefix} {name}", command
        if isinstance(command, click.Group):
            yield from _commands(command, f"{prefix} {name}")


def _section(name: str, command: Command) -> str:
    context = click.Context(command, show_default=True)
    usage = " ".join([name, *command.collect_usage_pieces(context)])
    parts = [f"## {name}", _code("\n".join(command.examples)), f"`{usage}`"]
    for paragraph in cleandoc(command.help or "").split("\n\n"):
        parts.append(
            _code(paragraph.lstrip("\b\n")) if "\b" in paragraph else _prose(one_line(paragraph))
        )
    rows = []
    for heading, options in command.sections().items():
        rows += [] if heading == USUAL else [(f"**{heading}**", "", "")]
        rows += [_row(option, context) for option in options]
    parts += [table(("option", "meaning", "default"), rows).rstrip()] if rows else []
    return "\n\n".join(parts) + "\n"


def _code(lines: str) -> str:
    return f"```sh\n{lines}\n```"


def _row(option: click.Option, context: click.Context) -> tuple[str, str, str]:
    extra = option.get_help_extra(context)
    names = quoted([*option.opts, *option.secondary_opts])
    if not option.is_flag:
        names += f" `{option.make_metavar(context).removesuffix(' RANGE')}`"
    meaning = [_prose(option.help or "")]
    if "range" in extra:
        meaning.append(f"Range: `{extra['range']}`.")
    if "envvars" in extra:
        meaning.append(f"Variable: {quoted(extra['envvars'])}.")
    if lasts := getattr(option, "lasts", ""):
        meaning.append(f"*{lasts.capitalize()}.*")
    default = re.sub(r"^\((.*)\)$", r"\1", extra.get("default", ""))
    return names, " ".join(meaning), "required" if option.required else _prose(default)


def _prose(text: str) -> str:
    """Return help `text` as Markdown, with its commands as code."""
    text = re.sub(rf"(?<!`)\bquarkparsec ({'|'.join(SUBCOMMANDS)})(?![\w-])", r"`\g<0>`", text)
    return escaped(text)
