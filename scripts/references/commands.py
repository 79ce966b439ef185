"""The reference of the `quarkparsec` command: what `--help` says of each subcommand, as Markdown.

An option is *shared* if several commands have the very same row for it: names, value, help, notes and default. That
row stands once, in a section of shared options. A command in which any of these differs keeps a row of its own.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from inspect import cleandoc
from typing import Final, NamedTuple

import click

from cluster.command_line.command import USUAL, Command
from cluster.commands.entry import SUBCOMMANDS, TASKS, main
from cluster.local.options.table import SETTINGS, Lasts
from references.markdown import anchor, escaped, one_line, quoted, table

_NEXT_START: Final = {
    Lasts.FIXED: "keeps what the first start has made",
    Lasts.REMEMBERED: "keeps the value, which `cluster.json` holds",
    Lasts.FOLLOWER: "keeps the value on a follower, and has the default on a producer",
    Lasts.OVERRIDE: "has your own value in `cluster.json` again, or else the genesis file's",
    Lasts.START: "has the default",
}

_COLUMNS: Final = ("option", "meaning", "default")
_GENERAL: Final = "General options"


class _Row(NamedTuple):
    """What the reference says of one option."""

    flags: tuple[str, ...]
    cells: tuple[str, str, str]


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
    shared = {row: title for title, rows in _shared_sections().items() for row in rows}
    return "\n".join(_section(*named, shared) for named in _commands(main, "quarkparsec"))


def shared_options() -> str:
    """Return the options that several commands share, in a section for each subject."""
    return "\n".join(
        f"### {title}\n\n{table(_COLUMNS, (row.cells for row in rows))}"
        for title, rows in _shared_sections().items()
    )


def _shared_sections() -> dict[str, list[_Row]]:
    """Return the shared options by the title of their section, which is their heading in `--help` if they have one.

    No section has a flag twice: a further meaning of it goes into a section that is named after its commands.
    """
    users, titles = defaultdict[_Row, list[str]](list), dict[_Row, str]()
    for name, command in _commands(main, "quarkparsec"):
        for heading, rows in _rows(command).items():
            for row in rows:
                users[row].append(name.removeprefix("quarkparsec "))
            if heading not in (USUAL, "More options"):
                titles |= dict.fromkeys(rows, heading)
    sections: dict[str, list[_Row]] = {}
    shared = [row for row, names in users.items() if len(names) > 1]
    for row in shared:
        title = titles.get(row, _GENERAL)
        rivals = [other for other in shared if other.flags[0] == row.flags[0]]
        if row != max(rivals, key=lambda rival: len(users[rival])):
            *others, last = users[row]
            title = f"Options of {quoted(others)} and `{last}`"
        sections.setdefault(title, []).append(row)
    return sections


def _commands(group: click.Group, prefix: str) -> Iterator[tuple[str, Command]]:
    """Yield the commands of `group` and of its inner groups, each with its full name."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, Command):
            yield f"{prefix} {name}", command
        if isinstance(command, click.Group):
            yield from _commands(command, f"{prefix} {name}")


def _section(name: str, command: Command, shared: Mapping[_Row, str]) -> str:
    """Return the section of `command`. `shared` has the title under which each shared option stands."""
    context = click.Context(command)
    usage = " ".join([name, *command.collect_usage_pieces(context)])
    parts = [f"## {name}", _code("\n".join(command.examples)), f"`{usage}`"]
    for paragraph in cleandoc(command.help or "").split("\n\n"):
        parts.append(
            _code(paragraph.lstrip("\b\n")) if "\b" in paragraph else _prose(one_line(paragraph))
        )
    cells, listed = list[tuple[str, str, str]](), defaultdict[str, list[str]](list)
    for heading, rows in _rows(command).items():
        own = [row.cells for row in rows if row not in shared]
        cells += [(f"**{heading}**", "", ""), *own] if own and heading != USUAL else own
        for row in filter(shared.__contains__, rows):
            note = " (required)" if row.cells[-1] == "required" else ""
            listed[shared[row]].append(" or ".join(f"`{flag}`" for flag in row.flags) + note)
    if cells:
        parts.append(table(_COLUMNS, cells).rstrip())
    if listed:
        items = (
            f"- [{title}](#{anchor(title)}): {', '.join(flags)}" for title, flags in listed.items()
        )
        parts += ["Shared options:", "\n".join(items)]
    return "\n\n".join(parts) + "\n"


def _rows(command: Command) -> dict[str, list[_Row]]:
    """Return the options of `command` by their headings in `--help`."""
    context = click.Context(command, show_default=True)
    return {
        heading: [_row(option, context) for option in options]
        for heading, options in command.sections().items()
    }


def _code(lines: str) -> str:
    return f"```sh\n{lines}\n```"


def _row(option: click.Option, context: click.Context) -> _Row:
    extra = option.get_help_extra(context)
    flags = (*option.opts, *option.secondary_opts)
    names = quoted(flags)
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
    default = "required" if option.required else _prose(default)
    return _Row(flags, (names, " ".join(meaning), default))


def _prose(text: str) -> str:
    """Return help `text` as Markdown, with its commands as code."""
    text = re.sub(rf"(?<!`)\bquarkparsec ({'|'.join(SUBCOMMANDS)})(?![\w-])", r"`\g<0>`", text)
    return escaped(text)
