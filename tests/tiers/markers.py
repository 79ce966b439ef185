"""Which tests are in the quick tier, and of which kind they are. Markers decide (setup.cfg).

A file gives its tests markers with `pytestmark`, and a folder with `MARKERS` in its `__init__.py`. Those are plain
names, because programs without pytest import tools from these folders.

The quick tier has every test that is neither `slow` nor starts `processes`, and those that are marked `quick`.
Properties and seeds get fewer examples in it (tests/settings.py).

`scripts/test` runs two kinds of files side by side: the `computing` ones, and the others, which may be `waiting`.
"""

import re
from functools import cache
from importlib import import_module

from tests.tiers import ROOT

KINDS = ("computing", "waiting")

_PYTESTMARK = re.compile(r"^pytestmark = .*(?:\n[ \])].*)*", re.MULTILINE)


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


def has_tests_with_processes(path):
    """Whether a file marks itself, or one of its tests, with `processes`."""
    return "mark.processes" in path.read_text()


def kind_of(path):
    """Whether a file's tests only compute, or may wait for a real clock."""
    return "computing" if "computing" in markers_of_file(path) else "waiting"
