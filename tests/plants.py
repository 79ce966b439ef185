"""Checks that a planted bug causes the violation that it is meant to cause.

A plant with a mistake of its own raises an exception, too, and proves nothing about the checkers. So every other
exception fails the test.
"""

import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

import pytest

from tests.serializability.violation import Violation
from tests.settings import amount

SEEDS = range(amount("SCENARIO_SEEDS", 1))
"""The seeds of scripted scenarios. No verdict depends on them, which more of them show."""


class Symptom(NamedTuple):
    """The error by which a planted bug must be found."""

    pattern: str
    """A regular expression that its message contains."""
    error: type[Exception] = Violation


def expect(symptom: Symptom, run: Callable[[int], object], seeds: Iterable[int]) -> None:
    """Run seeds until one raises an error. Fails unless there is one, and it is the symptom."""
    for seed in seeds:
        try:
            run(seed)
        except Exception as error:
            if isinstance(error, symptom.error) and re.search(symptom.pattern, str(error)):
                return
            error.add_note(f"seed {seed}; the planted bug should cause {symptom}")
            raise
    pytest.fail(f"no seed causes {symptom}")
