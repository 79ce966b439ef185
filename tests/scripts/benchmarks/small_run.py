"""Runs a benchmark in this process."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click
import orjson
from click.testing import CliRunner


def results_of(command: click.Command, options: str, folder: Path) -> Any:
    """What it has saved."""
    path = folder / "results.json"
    done = CliRunner().invoke(command, f"{options} --json '{path}'", catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return orjson.loads(path.read_bytes())
