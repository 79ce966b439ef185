"""The help groups the commands, begins with examples that the commands take, and loses no option."""

import re
import shlex
import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands.entry import SUBCOMMANDS, TASKS, main

pytestmark = pytest.mark.slow

NAMES = ["", *SUBCOMMANDS, "log refill", "log leave"]


def help_of(name):
    """The help in a terminal of 80 columns, of which click uses 78."""
    words = [*name.split(), "--help"]
    return CliRunner().invoke(main, words, prog_name="quarkparsec", terminal_width=78).output


def test_each_command_stands_under_one_task_with_its_whole_summary():
    said = help_of("")
    assert sorted(name for each in TASKS.values() for name in each) == sorted(SUBCOMMANDS)
    for task, commands in TASKS.items():
        lines = said.partition(f"\n{task}:\n")[2].partition("\n\n")[0].splitlines()
        assert dict(line.split(maxsplit=1) for line in lines) == commands
    assert "..." not in help_of("log").partition("Commands:")[2]


@pytest.mark.parametrize("words", [["--help"], ["__complete", "quarkparsec re"]])
def test_listing_the_commands_imports_none(words):
    program = f"from cluster.commands.entry import main; main({words}, standalone_mode=False)\n"
    program += "import sys; print(*sys.modules)"
    said = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split()
    assert "reshard" in said
    modules = {place.partition(":")[0] for place in SUBCOMMANDS.values()}
    assert modules & set(said) <= {"cluster.commands.completion"}


@pytest.mark.parametrize("name", NAMES)
def test_the_help_begins_with_examples_that_the_parser_takes(name, tmp_path, monkeypatch):
    heading, _, examples = help_of(name).partition("\n\n")[0].partition("\n")
    assert heading in ("Example:", "Examples:")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "data").mkdir()
    (tmp_path / "data/cluster.json").touch()
    monkeypatch.setattr(click.Command, "invoke", lambda *_: None)
    for line in examples.replace("\\\n", "").split("\n"):
        assert line.startswith(f"  quarkparsec {name}")
        words = shlex.split(line, comments=True)[1:]
        result = CliRunner().invoke(main, words)
        assert result.exit_code == 0, result.output
        assert CliRunner().invoke(main, [*words, "--mistake"]).exit_code == 2


@pytest.mark.parametrize("name", NAMES)
def test_the_help_fits_and_has_each_option_once_and_few_at_first(name):
    said, command = help_of(name), main
    for word in name.split():
        command = command.get_command(None, word)
    assert [line for line in said.splitlines() if len(line) > 80] == []
    flags = [it.opts[0] for it in command.params if isinstance(it, click.Option) and not it.hidden]
    row = re.compile(r"^  (?:-\w, )?(--[\w.-]+)", re.MULTILINE)
    options = said.partition("\nOptions:\n")[2]
    assert sorted(row.findall(options)) == sorted([*flags, "--help"])
    usual = row.findall(options.partition("\n\n")[0])
    assert len(usual) <= 11
    assert {it.opts[0] for it in command.params if it.required} & set(flags) <= set(usual)
