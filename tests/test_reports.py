"""The end of a tier's output says which tests have failed or were left out, and why."""

import subprocess
import sys

import pytest

from tests.reports import EXPLANATION_CHARACTERS, files_with_skips, left_out, summary

SAMPLE = """
def test_right(): pass
def test_wrong(): raise ValueError("the reason " + 100_000 * "x")
def test_unprepared(absent): pass
"""


def reports_of(folder, **files):
    for name, text in files.items():
        (folder / f"{name}.py").write_text(text)
    pytest = [sys.executable, "-m", "pytest", "--junitxml=report.xml"]
    subprocess.run(pytest, cwd=folder, capture_output=True, check=False)
    return [folder / "report.xml"]


@pytest.mark.slow
def test_skipped_tests_and_files_are_counted_by_their_reasons(tmp_path):
    skipping = "import pytest\n" + "".join(
        f"def test_{n}(): pytest.skip('no etcd')\n" for n in "ab"
    )
    whole = "import pytest\npytest.importorskip('nowhere', reason='no wheel')\n"
    reports = reports_of(tmp_path, test_some=skipping, test_whole=whole, test_sample=SAMPLE)
    assert files_with_skips(reports) == ["test_some.py", "test_whole.py"]
    assert left_out(reports).endswith("need.\n     2  no etcd\n     1  no wheel\n")


@pytest.mark.slow
def test_failures_and_errors_are_explained_briefly_and_named_last(tmp_path):
    reports = reports_of(tmp_path, test_sample=SAMPLE)
    said = summary(reports)
    assert left_out(reports) == ""
    assert said.endswith("\nFAILED test_sample::test_wrong\nFAILED test_sample::test_unprepared\n")
    assert all(each in said for each in ("ValueError: the reason", "test_sample.py:3", "'absent'"))
    assert "test_right" not in said
    assert len(said) < 3 * EXPLANATION_CHARACTERS
