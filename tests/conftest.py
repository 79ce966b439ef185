"""Settings for all tests."""

import os

import hypothesis
import pytest

from cluster.open_files import allow_open_files
from tests.settings import IS_QUICK, setting

allow_open_files()  # attackers hold thousands of connections
os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")

hypothesis.settings.register_profile("quick", max_examples=20, deadline=None)
hypothesis.settings.register_profile("ci", max_examples=200, deadline=None)
hypothesis.settings.register_profile("deep", max_examples=20_000, deadline=None)
hypothesis.settings.load_profile(setting("HYPOTHESIS_PROFILE") or ("quick" if IS_QUICK else "ci"))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """With QUARKPARSEC_SKIPS=fail, a test that lacks a program or a file fails instead of being skipped."""
    report = yield
    if report.skipped and setting("SKIPS") == "fail" and not hasattr(report, "wasxfail"):
        report.outcome, report.longrepr = "failed", f"this test must run. {report.longrepr[2]}"
    return report
