"""The tests of what has changed. The gate adds them, as far as its budget goes.

A change is whatever differs from the commit in QUARKPARSEC_BASE, or else from the last release. Its tests are the
changed files of tests, those that are named after a changed module, and those that import one or name a changed file.
The latest changes come first, and of those the closest and cheapest tests.
"""

import re
import subprocess
from pathlib import PurePosixPath
from typing import NamedTuple

from packaging.requirements import Requirement

from tests.settings import amount, setting
from tests.tiers import ROOT, TESTS, all_files
from tests.tiers.costs import cost_of
from tests.tiers.gate import has_all_tests

BUDGET_CPU_S = amount("CHANGES_CPU_S", 60)
IMPORTERS_MAX = 8
"""If more files than this import a module, that says little about any of them."""


class Additions(NamedTuple):
    """What the gate adds for a change."""

    files: list[str]
    left_out: list[str]
    """The files that exceed the budget."""
    needs_lowest: bool
    """Whether a dependency has changed. The gate has no time to try the oldest versions."""


def last_release():
    """The commit of the latest release in the changelog."""
    return re.search(
        r"^## .*\(commit (\w+)\)$", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE
    )[1]


def additions(clone=ROOT):
    """What the changes in a clone add to the gate. Raises OSError or CalledProcessError if git can't tell them."""

    def git(*arguments):
        return subprocess.check_output(["git", *arguments], cwd=clone, text=True)

    base = setting("BASE") or last_release()
    uncommitted = git("diff", "--name-only", "HEAD") + git(
        "ls-files", "--others", "--exclude-standard"
    )
    commits = git("log", "--name-only", "--format=%x00", f"{base}..HEAD", "--").split("\0")
    setups = git("show", f"{base}:setup.cfg"), (clone / "setup.cfg").read_text()
    needs_lowest = _requirements_here(setups[0]) != _requirements_here(setups[1])
    wanted = nearest_tests([each.split() for each in (uncommitted, *commits)])
    return Additions(*within(BUDGET_CPU_S, wanted), needs_lowest)


def _requirements_here(setup):
    """The versions that the text of a setup.cfg asks for on this machine. Other machines' can't be tried here."""
    lines = (line.partition("#")[0].strip() for line in setup.splitlines())
    wanted = [Requirement(line) for line in lines if re.match(r"[\w.\[\]-]+[>=]=", line)]
    return {
        (requirement.name, requirement.specifier)
        for requirement in wanted
        if requirement.marker is None or requirement.marker.evaluate()
    }


def nearest_tests(changes):
    """The files that test some lists of changed paths, in order, without those that the gate has anyway."""
    texts = {name: (TESTS / name).read_text() for name in all_files() if not has_all_tests(name)}
    found = [
        (age, distance, cost_of(name), name)
        for age, paths in enumerate(changes)
        for path in paths
        for distance, names in enumerate(_tests_of(PurePosixPath(path), texts))
        for name in names
    ]
    return list(dict.fromkeys(name for *_, name in sorted(found)))


def within(budget_s, names):
    """The files that fit into a budget, taken in order, and the others."""
    taken, left_out = [], []
    for name in names:
        fits = cost_of(name) <= budget_s
        budget_s -= fits * cost_of(name)
        (taken if fits else left_out).append(name)
    return taken, left_out


def _tests_of(path, texts):
    """Three lists of files: the changed one itself, its namesakes, and its users."""
    yield [name for name in texts if f"tests/{name}" == str(path)]
    if path.suffix == ".py":
        mirror = str(path.with_name(f"test_{path.stem}")).removeprefix("quarkparsec/")
        system = re.compile(rf"(system/\w+|simulation)/test_{re.escape(path.stem)}\.py")
        yield [name for name in texts if name.startswith(mirror) or system.fullmatch(name)]
        package = ".".join(path.parent.parts).removeprefix("scripts.")
        uses = f"from {package}.{path.stem} import", f"from {package} import {path.stem}"
    else:
        yield []
        # A name without a suffix, such as that of scripts/test, is also an ordinary word.
        uses = (f'"{path.name}"', f"/{path.name}") if path.suffix else (f'"{path}"',)
    users = [name for name, text in texts.items() if any(each in text for each in uses)]
    yield users if len(users) <= IMPORTERS_MAX else []
