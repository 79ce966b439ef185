"""Which tests are in the quick tier, and in which part of a tier they run. Markers decide (setup.cfg).

A file gives its tests markers with `pytestmark`, and a folder with `MARKERS` in its `__init__.py`. Those are plain
names, because programs without pytest import tools from these folders.

The quick tier has every test that is neither `slow` nor starts `processes`, and those that are marked `quick`.
Properties and seeds get fewer examples in it (tests/settings.py).

Each tier has two parts, which `scripts/test` runs side by side: the `computing` files, and the others.
"""

import re
import secrets
import shlex
from argparse import ArgumentParser
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parent.parent
PARTS = ("computing", "waiting")

_PYTESTMARK = re.compile(r"^pytestmark = .*(?:\n[ \])].*)*", re.MULTILINE)


class Run(NamedTuple):
    """A run of a tier by `scripts/test`."""

    tier_flag: str
    """Either "--all" or "--lowest", or "" for the quick tier."""
    part: str | None
    seed: str
    others: list[str]
    """Arguments for pytest."""

    @property
    def is_quick(self) -> bool:
        return self.tier_flag != "--all"

    @property
    def is_lowest(self) -> bool:
        return self.tier_flag == "--lowest"

    @property
    def seed_flag(self) -> str:
        return f"--random-order-seed={self.seed}"

    @property
    def command(self) -> str:
        """The command that runs the same tests in the same order."""
        flags = self.tier_flag, self.part and f"--part={self.part}", self.seed_flag
        return shlex.join(["scripts/test", *filter(None, flags), *self.others])


def read_run(arguments: list[str]) -> Run | None:
    """The run that the arguments of `scripts/test` ask for; None if they are only for pytest."""
    parser = ArgumentParser("scripts/test", add_help=False, allow_abbrev=False)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--lowest", action="store_true")
    parser.add_argument("--part", choices=PARTS)
    parser.add_argument("--random-order-seed", default=secrets.randbelow(1_000_000))
    own, others = parser.parse_known_args(arguments)
    flag = "--lowest" if own.lowest else "--all" if own.all else ""
    return Run(flag, own.part, str(own.random_order_seed), others) if flag or not others else None


@cache
def markers_of_folder(folder):
    """The names of the markers that a folder, and those around it, give to their tests."""
    if not folder.is_relative_to(ROOT / "tests"):
        return frozenset()
    package = import_module(".".join(folder.relative_to(ROOT).parts))
    return markers_of_folder(folder.parent).union(getattr(package, "MARKERS", ()))


@cache
def markers_of_file(path):
    """The names of the markers that all tests of a file have. It is only read, because imports take long."""
    own = "".join(_PYTESTMARK.findall(path.read_text()))
    return markers_of_folder(path.parent).union(re.findall(r"\bmark\.(\w+)", own))


def is_quick(markers):
    """Whether a test with the markers of these names belongs to the quick tier."""
    return "quick" in markers or not {"slow", "processes"} & markers


def has_quick_tests(path):
    """Whether a file is worth collecting for the quick tier."""
    return is_quick(markers_of_file(path)) or "mark.quick" in path.read_text()


def part_of(path):
    """The part of a tier in which a file's tests run."""
    return "computing" if "computing" in markers_of_file(path) else "waiting"
