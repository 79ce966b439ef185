"""What the gate runs after the quick tier: the cheap files of modules' tests, and what gate.txt lists."""

from pathlib import Path

from tests.tiers import TESTS
from tests.tiers.costs import cost_of
from tests.tiers.markers import markers_of_file
from tests.tiers.release import is_module_without_processes, part_of

_LINES = Path(__file__).with_name("gate.txt").read_text().splitlines()
LISTED = [line.partition(" ")[::2] for line in _LINES if line and not line.startswith("#")]
"""Pairs of a file and a piece of its tests' names, which is empty for the whole file."""
MODULE_CPU_S_MAX = 6
"""The slow tests of a costlier file run only at night and after a change: they would add a quarter to the gate."""


def pieces_of(name):
    """What gate.txt lists of a file."""
    return [piece for file, piece in LISTED if file == name]


def has_test(name, test, markers):
    """Whether the gate runs a test of a file, which has the markers of these names."""
    if any(piece in test for piece in pieces_of(name)):
        return True
    return _is_cheap_module(name) and not {"quick", "processes"} & markers


def has_tests(name):
    """Whether a file is worth collecting for the gate."""
    return bool(pieces_of(name)) or (_is_cheap_module(name) and _has_slow_tests(name))


def has_all_tests(name):
    """Whether the quick tier and the gate together leave out no test of a file."""
    if "" in pieces_of(name):
        return True
    if not is_module_without_processes(name):
        return False
    return _is_cheap_module(name) or not _has_slow_tests(name)


def _has_slow_tests(name):
    path = TESTS / name
    return "slow" in markers_of_file(path) or "mark.slow" in path.read_text()


def _is_cheap_module(name):
    return part_of(name) == "modules" and cost_of(name) <= MODULE_CPU_S_MAX
