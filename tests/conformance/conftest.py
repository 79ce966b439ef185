"""Reports how much of each suite ran, because a green run may cover only a sample."""

from collections import Counter

import pytest


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    passed = Counter(
        report.nodeid.split("::")[0]
        for report in terminalreporter.stats.get("passed", [])
        if report.nodeid.startswith("tests/conformance/") and report.when == "call"
    )
    for path, count in sorted(passed.items()):
        terminalreporter.write_line(f"conformance: {count} passed in {path}")
