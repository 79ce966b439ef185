"""The end of a tier's output says which tests have failed, and why."""

import subprocess
import sys

from tests.failures import EXPLANATION_CHARACTERS, summary

SAMPLE = """
def test_right(): pass
def test_wrong(): raise ValueError("the reason " + 100_000 * "x")
def test_unprepared(absent): pass
"""


def test_failures_and_errors_are_explained_briefly_and_named_last(tmp_path):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    pytest = [sys.executable, "-m", "pytest", "--junitxml=report.xml"]
    subprocess.run(pytest, cwd=tmp_path, capture_output=True, check=False)
    said = summary([tmp_path / "report.xml"])
    assert said.endswith("\nFAILED test_sample::test_wrong\nFAILED test_sample::test_unprepared\n")
    assert all(each in said for each in ("ValueError: the reason", "test_sample.py:3", "'absent'"))
    assert "test_right" not in said
    assert len(said) < 3 * EXPLANATION_CHARACTERS
