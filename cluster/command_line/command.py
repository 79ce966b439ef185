"""Base classes for click commands, with uniform help, error messages and exit statuses.

A command's help begins with examples, and shows its usual options before the others.

A command that cannot do what it was asked to prints one line to standard error, `Error: ` and the reason. As with
grep and diff, status 1 means "no": a rule forbids it, or the data is damaged. Status 2 means that it could not be
tried: wrong usage, no cluster, no disk. Anything else that is raised is a bug, and keeps its traceback.
"""

import atexit
import gc
import sys
from collections.abc import Sequence
from copy import copy
from difflib import get_close_matches
from textwrap import indent
from typing import Any, Final

import click

from cluster.runtime.exit_status import INCOMPATIBLE, NOT_TRIED, explain
from quarkparsec.errors import Corrupt, Incompatible, QuarkparsecError, Rejected

CONTEXT_SETTINGS: Final = {
    "help_option_names": ["-h", "--help"],
    "show_default": True,
    "max_content_width": 100,
}

USUAL: Final = "Options"
"""The heading of a command's usual options."""


class NotTried(click.ClickException):
    """An error with exit status 2: the command could not be attempted, such as without a cluster or a disk."""

    exit_code = NOT_TRIED


class WrongRelease(click.ClickException):
    """An error with its own exit status: the data needs another release."""

    exit_code = INCOMPATIBLE


class Option(click.Option):
    """An option with a `heading` for the help, and a note on how long its value `lasts`, such as "remembered"."""

    def __init__(
        self, names: Sequence[str], heading: str = "", lasts: str = "", **options: Any
    ) -> None:
        super().__init__(names, **options)
        self.heading: Final = heading
        self.lasts: Final = lasts

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        record = super().get_help_record(ctx)
        return (record[0], f"{record[1]} [{self.lasts}]") if record and self.lasts else record


class Switch(Option):
    """A boolean option with an optional value, as in Go. Alone it means true; it consumes only a truth value."""

    def __init__(self, names: Sequence[str], **options: Any) -> None:
        super().__init__(names, is_flag=False, flag_value="true", **options)

    def with_values(self, words: list[str]) -> list[str]:
        """Return the command line `words` with `=true` added to this option wherever no truth value follows it.

        Otherwise the option would consume an argument of the command.
        """
        truths = ("true", "false", "t", "f", "yes", "no", "y", "n", "on", "off", "1", "0")
        return [
            f"{word}=true" if word in self.opts and after.lower() not in truths else word
            for word, after in zip(words, [*words[1:], ""], strict=False)
        ]


class Command(click.Command):
    """A command with examples and sections in its help, which prints expected errors as one line."""

    def __init__(
        self, name: str | None, examples: Sequence[str] = (), usual: str = "", **options: Any
    ) -> None:
        """Create a command.

        Each of `examples` is what follows `quarkparsec`. `usual` lists the flags that the help shows first, separated
        by spaces; by default all.
        """
        super().__init__(name, context_settings=CONTEXT_SETTINGS, **options)
        self.examples: Final = [f"quarkparsec {example}" for example in examples]
        self._usual: Final = usual.split()

    def sections(self) -> dict[str, list[click.Option]]:
        """Group the visible options by their headings, the usual options first."""
        shown = {
            option.opts[0]: option
            for option in self.params
            if isinstance(option, click.Option) and not option.hidden
        }
        sections = {USUAL: [shown.pop(flag) for flag in self._usual or list(shown)]}
        for option in sorted(
            shown.values(), key=lambda option: not getattr(option, "heading", "")
        ):
            sections.setdefault(getattr(option, "heading", "") or "More options", []).append(
                option
            )
        return sections

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if self.examples:
            formatter.write_heading("Examples" if self.examples[1:] else "Example")
            formatter.write(indent("\n".join(self.examples), "  ") + "\n\n")
        super().format_help(ctx, formatter)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for heading, options in self.sections().items():
            listed = [*options, self.get_help_option(ctx) if heading == USUAL else None]
            with formatter.section(heading):
                formatter.write_dl(
                    [row for option in listed if option and (row := option.get_help_record(ctx))]
                )

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        for option in self.params:
            args = option.with_values(args) if isinstance(option, Switch) else args
        if not ctx.resilient_parsing:
            # Another error would repeat the key. A program that calls a command may pass paths.
            if any("AGE-SECRET-KEY-" in str(word) for word in args):
                raise click.UsageError(
                    "a private key of age is on the command line; give --identity its file, "
                    "and --backup-recipients the public key that `age-keygen -y` prints",
                    ctx,
                )
            return super().parse_args(ctx, args)
        # While it completes a line, click still runs callbacks and converters. Some read files, which may be pipes.
        inert = copy(self)
        inert.params = [*map(copy, self.params)]
        for parameter in inert.params:
            parameter.callback, parameter.type = None, click.UNPROCESSED
        return super(Command, inert).parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        # Python's last garbage collection may clear plyvel's classes before their objects, which then print an error.
        atexit.register(gc.freeze)
        try:
            return super().invoke(ctx)
        except BrokenPipeError:  # from `| head`; click exits quietly
            raise
        except Incompatible as error:
            raise WrongRelease(str(error)) from error
        except (Rejected, Corrupt) as error:
            raise click.ClickException(str(error)) from error
        except QuarkparsecError as error:
            raise NotTried(str(error)) from error
        except OSError as error:
            raise NotTried(explain(error, ctx.params.get("data_dir"))) from error
        except MemoryError:  # input within its limits may still be too much for this machine
            raise click.ClickException("this command has run out of memory") from None


class Group(Command, click.Group):
    """A command with subcommands, which suggests similar names for a mistyped one."""

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name = args[0]
        is_mistyped = not ctx.resilient_parsing and self.get_command(ctx, name) is None
        if is_mistyped and (
            similar := get_close_matches(name.lower(), self.list_commands(ctx), n=2, cutoff=0.7)
        ):
            ctx.fail(f"No such command {name!r}. Did you mean {' or '.join(map(repr, similar))}?")
        return super().resolve_command(ctx, args)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        super().format_options(ctx, formatter)


def confirm(question: str = "Continue?", *, yes: bool) -> None:
    """Ask `question`, and abort the command unless the user agrees. Doesn't ask with `yes`, or without a terminal."""
    if sys.stdin.isatty() and not yes and not click.confirm(question):
        raise click.ClickException("nothing was changed")
