"""Command lines that end alike.

A command that cannot do what it was asked to prints one line to standard error, `Error: ` and the reason. As with
grep and diff, status 1 means "no": a rule forbids it, or the data is damaged. Status 2 means that it could not be
tried: wrong usage, no cluster, no disk. Anything else that is raised is a bug, and keeps its traceback.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any, Final

import click

from cluster.runtime.exit_status import INCOMPATIBLE, NOT_TRIED
from cluster.runtime.system_errors import explain
from quarkparsec.errors import Corrupt, Incompatible, QuarkparsecError, Rejected

CONTEXT_SETTINGS: Final = {
    "help_option_names": ["-h", "--help"],
    "show_default": True,
    "max_content_width": 100,
}


class NotTried(click.ClickException):
    """The command could not do its work, for a reason outside it."""

    exit_code = NOT_TRIED


class WrongRelease(click.ClickException):
    """The data needs another release."""

    exit_code = INCOMPATIBLE


class Switch(click.Option):
    """An option that means true if it stands alone, as in Go. Only a truth value after it belongs to it."""

    def __init__(self, names: Sequence[str], **options: Any) -> None:
        super().__init__(names, is_flag=False, flag_value="true", **options)

    def with_values(self, words: list[str]) -> list[str]:
        """A command line in which this option can't take an argument of the command for its value."""
        truths = ("true", "false", "t", "f", "yes", "no", "y", "n", "on", "off", "1", "0")
        return [
            f"{word}=true" if word in self.opts and after.lower() not in truths else word
            for word, after in zip(words, [*words[1:], ""], strict=False)
        ]


class Command(click.Command):
    """A command whose expected errors are told in one line."""

    def __init__(self, name: str | None, **options: Any) -> None:
        super().__init__(name, context_settings=CONTEXT_SETTINGS, **options)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        for option in self.params:
            args = option.with_values(args) if isinstance(option, Switch) else args
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except BrokenPipeError:  # `| head`; click ends quietly
            raise
        except Incompatible as error:
            raise WrongRelease(str(error)) from error
        except (Rejected, Corrupt) as error:
            raise click.ClickException(str(error)) from error
        except QuarkparsecError as error:
            raise NotTried(str(error)) from error
        except OSError as error:
            raise NotTried(explain(error, ctx.params.get("data_dir"))) from error


class Group(Command, click.Group):
    """A command with subcommands, which end in the same way."""


def confirm(question: str = "Go on?", *, yes: bool) -> None:
    """In a terminal, end the command unless its user agrees. `yes`: the flag --yes was given."""
    if sys.stdin.isatty() and not yes and not click.confirm(question):
        raise click.ClickException("nothing was changed")
