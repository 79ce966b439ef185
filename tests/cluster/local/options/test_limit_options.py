"""The flags for limits, and how cluster.json keeps them."""

import json
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner

from cluster.command_line.command import Command
from cluster.configuration.cluster_file import load_config
from cluster.local.directory.layout import DataDirectory, Options
from cluster.local.launcher import main as run
from cluster.local.options.flags import changes_of
from cluster.local.options.flags import flags as add_flags
from quarkparsec.errors import InvalidInput
from quarkparsec.operator_limits import GAS_UNLIMITED, Limits
from tests.system.processes.running_cluster import ROOT

OPTIONS = Options(None, None, None, 0, 0, None)


@click.command()
@add_flags("Limits")
def show(**options: Any) -> None:
    click.echo(json.dumps(changes_of(options)))


def start(directory: DataDirectory, *flags: str) -> Limits:
    given = json.loads(CliRunner().invoke(show, flags).output)
    directory.prepare(OPTIONS._replace(changes=given))
    return load_config(directory.config).limits_in_force


def test_limits_stay_until_a_flag_changes_them(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    first = Limits(call_gas=GAS_UNLIMITED, call_time_ms=9_000)
    assert start(directory, "--rpc.gascap", "0", "--rpc.evmtimeout=9s") == first
    written = json.loads(directory.config.read_text())["limits"]
    assert written == {"rpc.gascap": 0, "rpc.evmtimeout": "9s"}
    assert start(directory) == first
    assert start(directory, "--rpc.gascap", "50000000") == Limits(call_time_ms=9_000)
    start(directory, "--rpc.evmtimeout", "2000ms")
    assert "limits" not in json.loads(directory.config.read_text())


def test_a_wrong_flag_is_named() -> None:
    result = CliRunner().invoke(show, ["--rpc.tracesizecap", "1GB"])
    assert result.exit_code == 2
    assert "'--rpc.tracesizecap': it can be at most 30MB" in result.output


def test_a_wrong_limit_in_the_file_is_refused(tmp_path: Path) -> None:
    directory = DataDirectory(tmp_path / "data")
    start(directory)
    written = json.loads(directory.config.read_text()) | {"limits": {"txpool.lifetime": "soon"}}
    directory.config.write_text(json.dumps(written))
    with pytest.raises(InvalidInput, match=r"the limit txpool\.lifetime is 'soon'"):
        load_config(directory.config)


@pytest.mark.parametrize(
    ("words", "value"),
    [
        ("--history.logs.disable 10.0.0.1", "true"),
        ("10.0.0.1 --history.logs.disable", "true"),
        ("--history.logs.disable=false 10.0.0.1", "false"),
        ("--history.logs.disable false 10.0.0.1", "false"),
    ],
)
def test_a_switch_leaves_the_next_argument_to_the_command(words: str, value: str) -> None:
    @click.command(cls=Command)
    @add_flags("Limits")
    @click.argument("host")
    def command(host: str, **options: Any) -> None:
        click.echo(json.dumps([host, changes_of(options)]))

    said = CliRunner().invoke(command, words.split()).output
    assert json.loads(said) == ["10.0.0.1", {"limits.history.logs.disable": value}]


def test_the_reference_compares_each_flag_that_has_a_name_of_geth() -> None:
    page = (ROOT / "docs" / "reference" / "limits.md").read_text()
    section = page.partition("## Flags with geth's names")[2].partition("\n## ")[0]
    dotted = {name for each in run.params for name in each.opts if "." in name}
    assert dotted
    assert {name for name in dotted if f"`{name}`" not in section} == set()
