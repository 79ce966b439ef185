"""Expected errors end a command with one line and status 1 or 2; bugs keep their traceback."""

import errno
from pathlib import Path

import click
import pytest
from click.testing import Result

from cluster.command_line.command import Command
from cluster.command_line.options import data_dir_option
from quarkparsec.errors import InvariantBroken, Rejected
from tests.command import runner_with_stderr


def run(error: Exception, *arguments: str) -> Result:
    @click.command(cls=Command)
    @data_dir_option
    def command(data_dir: Path) -> None:
        raise error

    return runner_with_stderr().invoke(command, ["--data-dir", "/data", *arguments])


@pytest.mark.parametrize(
    ("error", "status", "words"),
    [
        (Rejected("there is no slave slave-7"), 1, "there is no slave slave-7"),
        (OSError(errno.ENOSPC, "No space left on device"), 2, "/data: the disk is full; "),
        (OSError(errno.ENOENT, "No such file", "/x/y"), 2, "/x/y: no such file or folder"),
    ],
)
def test_an_expected_error_takes_one_line(error: Exception, status: int, words: str) -> None:
    result = run(error)
    assert (result.exit_code, result.stdout) == (status, "")
    assert result.stderr.startswith(f"Error: {words}")
    assert len(result.stderr.splitlines()) == 1


def test_wrong_usage_has_its_own_exit_status() -> None:
    assert run(Rejected("never raised"), "--nonsense").exit_code == 2


def test_a_bug_is_not_hidden() -> None:
    assert isinstance(run(InvariantBroken("a bug")).exception, InvariantBroken)
