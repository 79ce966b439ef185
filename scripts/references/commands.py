"""The reference of the `quarkparsec` command: what `--help` says of each subcommand, as Markdown."""

from __future__ import annotations

import re
from collections.abc import Iterator

import click

from cluster.commands.entry import SUBCOMMANDS, main
from references.markdown import escaped, one_line, quoted, summary, table


def overview() -> str:
    """A table with one row for each command."""
    rows = [
        (f"[`{name}`](#{name.replace(' ', '-')})", _prose(summary(command.help)))
        for name, command in _commands(main, "quarkparsec")
    ]
    return table(("command", "what it does"), rows)


def details() -> str:
    """A section for each command, with its usage and its options."""
    return "\n".join(_section(name, command) for name, command in _commands(main, "quarkparsec"))


def _commands(group: click.Group, prefix: str) -> Iterator[tuple[str, click.Command]]:
    """The commands of a group and of its inner groups, each with its whole name."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from _commands(command, f"{prefix} {name}")
        elif command is not None:
            yield f"{prefix} {name}", command


def _section(name: str, command: click.Command) -> str:
    context = click.Context(command, show_default=True)
    usage = " ".join([name, *command.collect_usage_pieces(context)])
    paragraphs = [_prose(one_line(each)) for each in (command.help or "").split("\n\n")]
    rows = [
        _row(option, context)
        for option in command.params
        if isinstance(option, click.Option) and not option.hidden
    ]
    options = table(("option", "meaning", "default"), rows)
    return "\n\n".join([f"## {name}", f"`{usage}`", *paragraphs, options])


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
    default = re.sub(r"^\((.*)\)$", r"\1", extra.get("default", ""))
    return names, " ".join(meaning), "required" if option.required else _prose(default)


def _prose(text: str) -> str:
    """Help text as Markdown, with its commands as code."""
    text = re.sub(rf"(?<!`)\bquarkparsec ({'|'.join(SUBCOMMANDS)})(?![\w-])", r"`\g<0>`", text)
    return escaped(text)
