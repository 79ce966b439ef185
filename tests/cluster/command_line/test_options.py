"""Paths on the command line."""

from pathlib import Path

import click
import pytest

from cluster.command_line.options import NumberRange, UserPath


def test_a_leading_tilde_is_the_users_home(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("HOME", "/home/alice")
    assert UserPath().convert("~/data", None, None) == Path("/home/alice/data")
    assert UserPath().convert("some/~/data", None, None) == Path("some/~/data")


def test_an_empty_path_is_not_the_current_folder() -> None:
    with pytest.raises(click.BadParameter, match="empty"):
        UserPath().convert("", None, None)


def test_nan_is_in_no_range():
    assert NumberRange(1, 10).convert("1.5", None, None) == 1.5
    with pytest.raises(click.BadParameter, match="nan is not a number"):
        NumberRange(1, 10).convert("nan", None, None)
