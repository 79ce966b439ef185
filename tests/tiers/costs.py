"""The CPU seconds that each file takes in the release tier, with the processes that it starts.

costs.txt has them for a 2 GHz Xeon. After parts of that tier have run, this takes their times from their reports:

    .venv/bin/python -m tests.tiers.costs
"""

import os
import time
from collections import Counter
from functools import cache
from math import ceil
from pathlib import Path
from xml.etree import ElementTree

from tests.tiers import ROOT, all_files
from tests.tiers.release import PART_CPU_S, PARTS, is_module_without_processes

RECORD = Path(__file__).with_name("costs.txt")
REPORTS = ROOT / "build" / "test-reports"
"""Has a folder for each tier and part, with the JUnit files of its last run."""

FILE_CPU_S = PART_CPU_S // 2
"""The budget of a file, which may have only one of the two cores."""
USUAL_S, USUAL_WITH_PROCESSES_S = 1, 40
"""What a file without a record counts as."""


def cpu_s():
    """The CPU time of this process, and of the children that have ended."""
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


@cache
def recorded():
    return {name: int(cost) for cost, name in map(str.split, RECORD.read_text().splitlines())}


def cost_of(name):
    return recorded().get(name) or _usual(name)


def measured(reports):
    """The seconds of each file in JUnit files. tests/conftest.py gives each test a property, named after its file."""
    seconds = Counter()
    for report in reports:
        for each in ElementTree.parse(report).iter("property"):  # noqa: S314 - pytest has written it
            before, _, name = each.get("name").partition("CPU seconds in tests/")
            if name and not before:  # Hypothesis adds properties of its own
                seconds[name] += float(each.get("value"))
    return seconds


def record(seconds):
    """Write costs.txt with these times. Other files keep theirs."""
    costs = {name: ceil(seconds.get(name) or cost_of(name)) for name in all_files()}
    RECORD.write_text(
        "".join(f"{cost:4} {name}\n" for name, cost in costs.items() if cost != _usual(name))
    )


def _usual(name):
    return USUAL_S if is_module_without_processes(name) else USUAL_WITH_PROCESSES_S


if __name__ == "__main__":
    record(measured(each for part in PARTS for each in (REPORTS / part).glob("*.xml")))
