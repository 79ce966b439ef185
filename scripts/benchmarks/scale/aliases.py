"""The commands that `scripts/bench scale` has replaced. They run its loads that are most like theirs."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Final

import click

from benchmarks.options import count_option, json_option
from benchmarks.results import console
from benchmarks.scale.command import SIZES, scale

_OTHER_OPTIONS_IGNORED: Final = {"ignore_unknown_options": True, "allow_extra_args": True}


@click.command(context_settings=_OTHER_OPTIONS_IGNORED)
@count_option("--shards", 8, "the larger cluster's slaves", least=2)
@json_option
def routers(shards: int, json_path: Path | None) -> None:
    """Run `scale` with swaps on separate pairs."""
    _run_scale(["pairs"], [1, shards], json_path)


@click.command(context_settings=_OTHER_OPTIONS_IGNORED)
@click.option(
    "--slaves",
    "sizes",
    multiple=True,
    type=click.Choice(SIZES),
    default=(1, 2, 4, 8, 16),
    help="Number of slaves. Can be repeated.",
)
@json_option
def spread(sizes: tuple[int, ...], json_path: Path | None) -> None:
    """Run `scale` with one token, plain and spread."""
    _run_scale(["plain-token", "token"], sizes, json_path)


def _run_scale(names: Iterable[str], sizes: Iterable[int], json_path: Path | None) -> None:
    words = [*(f"--load={name}" for name in names), *(f"--slaves={size}" for size in sizes)]
    words += ["--no-check", *([f"--json={json_path}"] if json_path else [])]
    console.print(f"This is now: scripts/bench scale {' '.join(words)}", soft_wrap=True)
    if ignored := click.get_current_context().args:
        console.print(f"Without effect: {' '.join(ignored)}", style="yellow", markup=False)
    with scale.make_context("scale", words) as context:
        scale.invoke(context)
