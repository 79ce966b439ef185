"""Which tests run when. docs/internals/testing.md describes the three tiers.

markers      the quick tier, and whether a file only computes
gate         what the gate runs after the quick tier
changes      the tests of what has changed, which the gate adds
release      the parts of the release tier
costs        the CPU time of each file
selection    what one run of pytest collects
arguments    the command line of `scripts/test`
"""

from pathlib import Path

ROOT = Path(__file__).parent.parent.parent
TESTS = ROOT / "tests"


def name_of(path):
    """A file's name in the lists of this folder: its path from tests/ on."""
    return path.relative_to(TESTS).as_posix()


def all_files():
    """The names of all files with tests."""
    return sorted(map(name_of, TESTS.rglob("test_*.py")))
