"""Every benchmark can be called as its help says."""

import inspect

import click
import pytest
from benchmarks.command import COMMANDS, main
from benchmarks.report.contents import SOURCES, command_of


@pytest.mark.parametrize("name", COMMANDS | SOURCES)
def test_the_options_fit_the_function_and_the_report(name: str) -> None:
    benchmark, *options = command_of(name, SOURCES[name]).split() if name in SOURCES else [name]
    command = main.get_command(click.Context(main), benchmark)
    assert command is not None
    assert command.callback is not None
    given = command.make_context(name, options).params
    signature = inspect.signature(command.callback)
    if "results" in signature.parameters:
        given["results"] = given.pop("json_path")
    signature.bind(**given)
