"""What has failed in all parts of a tier, for the end of the output. Many CI services show only that end."""

from xml.etree import ElementTree

EXPLAINED_MAX = 5
EXPLANATION_CHARACTERS = 1_500


def summary(reports):
    """How the first failures have ended, and then the names of all, from pytest's JUnit files."""
    failures = [
        (f"{case.get('classname')}::{case.get('name')}", problem.text or "")
        for report in reports
        for case in ElementTree.parse(report).iter("testcase")  # noqa: S314 - pytest has written it
        for problem in case
        if problem.tag in ("failure", "error")
    ]
    lines = [f"\n{name}\n{_explanation(text)}\n" for name, text in failures[:EXPLAINED_MAX]]
    return "".join(lines + [f"FAILED {name}\n" for name, _ in failures])


def _explanation(traceback):
    """The lines that pytest has marked as the failing ones and as the error, and the error's place."""
    *lines, place = traceback.splitlines() or [""]
    marked = "\n".join(line for line in lines if line.startswith((">", "E ")))
    return f"{marked[:EXPLANATION_CHARACTERS]}\n{place[:EXPLANATION_CHARACTERS]}"
