"""What the parts of a tier have left out or failed, for the end of the output. Many CI services show only that."""

import re
from collections import Counter
from xml.etree import ElementTree

EXPLAINED_MAX = 5
EXPLANATION_CHARACTERS = 1_500


def summary(reports):
    """How the first failures have ended, and then the names of all, from pytest's JUnit files."""
    failures = [(name, each.text or "") for name, each in _outcomes(reports, "failure", "error")]
    lines = [f"\n{name}\n{_explanation(text)}\n" for name, text in failures[:EXPLAINED_MAX]]
    return "".join(lines + [f"FAILED {name}\n" for name, _ in failures])


def left_out(reports):
    """Why tests were skipped, and how many for each reason; "" if all have run."""
    skips = [
        each for _, each in _outcomes(reports, "skipped") if each.get("type") != "pytest.xfail"
    ]
    lines = [
        f"{count:6}  {reason}\n" for reason, count in Counter(map(_reason, skips)).most_common()
    ]
    heading = (
        "\nThese tests were left out. docs/internals/testing.md says how to get what they need.\n"
    )
    return "".join([heading, *lines]) if lines else ""


def files_with_skips(reports):
    """The files in which a test was skipped, by their paths from tests/ on."""
    modules = (
        re.search(r"(\w+\.)*test_\w+", name)[0] for name, _ in _outcomes(reports, "skipped")
    )
    return sorted({each.removeprefix("tests.").replace(".", "/") + ".py" for each in modules})


def _outcomes(reports, *tags):
    for report in reports:
        for case in ElementTree.parse(report).iter("testcase"):  # noqa: S314 - pytest has written it
            name = f"{case.get('classname')}::{case.get('name')}"
            yield from ((name, each) for each in case if each.tag in tags)


def _reason(skip):
    """If a whole file is skipped, its message is only "collection skipped"."""
    of_file = re.search(r"Skipped: (.*).\)$", skip.text or "")
    return of_file[1] if of_file else skip.get("message")


def _explanation(traceback):
    """The lines that pytest has marked as the failing ones and as the error, and the error's place."""
    *lines, place = traceback.splitlines() or [""]
    marked = "\n".join(line for line in lines if line.startswith((">", "E ")))
    return f"{marked[:EXPLANATION_CHARACTERS]}\n{place[:EXPLANATION_CHARACTERS]}"
