"""What the gate runs after the quick tier: the modules' slow tests without processes, and what gate.txt lists."""

from pathlib import Path

from tests.tiers import TESTS
from tests.tiers.markers import markers_of_file
from tests.tiers.release import part_of

_LINES = Path(__file__).with_name("gate.txt").read_text().splitlines()
LISTED = [line.partition(" ")[::2] for line in _LINES if line and not line.startswith("#")]
"""Pairs of a file and a piece of its tests' names, which is empty for the whole file."""


def pieces_of(name):
    """What gate.txt lists of a file."""
    return [piece for file, piece in LISTED if file == name]


def has_test(name, test, markers):
    """Whether the gate runs a test of a file, which has the markers of these names."""
    if any(piece in test for piece in pieces_of(name)):
        return True
    return part_of(name) == "modules" and not {"quick", "processes"} & markers


def has_tests(name):
    """Whether a file is worth collecting for the gate."""
    path = TESTS / name
    has_slow_tests = "slow" in markers_of_file(path) or "mark.slow" in path.read_text()
    return bool(pieces_of(name)) or (part_of(name) == "modules" and has_slow_tests)


def has_all_tests(name):
    """Whether the quick tier and the gate together leave out no test of a file."""
    if "" in pieces_of(name):
        return True
    return part_of(name) == "modules" and "mark.processes" not in (TESTS / name).read_text()
