"""Every benchmark can be called as its help says."""

from __future__ import annotations

import inspect

import click
import pytest
from benchmarks.command import COMMANDS, main
from benchmarks.report.contents import SOURCES


@pytest.mark.parametrize("name", COMMANDS)
def test_the_options_fit_the_function_and_the_report(name: str) -> None:
    command = main.get_command(click.Context(main), name)
    assert command is not None
    assert command.callback is not None
    options = SOURCES[name].options.split() if name in SOURCES else []
    given = command.make_context(name, options).params
    signature = inspect.signature(command.callback)
    if "results" in signature.parameters:
        given["results"] = given.pop("json_path")
    signature.bind(**given)
