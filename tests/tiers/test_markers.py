"""Markers choose the tier and the kind of a test, and a skip can be made a failure."""

import os
import re
import subprocess
import sys

import pytest

from tests.settings import amount, setting
from tests.tiers import ROOT
from tests.tiers.markers import has_quick_tests, is_quick, kind_of, markers_of_file

FILES = sorted((ROOT / "tests").rglob("test_*.py"))


def test_the_tier_touches_every_promise_of_the_readme():
    promised = re.findall(
        r"^\d\. \*\*(.+?)[.,:]\*\*", (ROOT / "README.md").read_text(), re.MULTILINE
    )
    assert len(promised) == 7
    marked = re.compile(r'mark\.quick\(promise="(.+?)"\)')
    touched = {each.lower() for path in FILES for each in marked.findall(path.read_text())}
    assert {each.lower() for each in promised} <= touched


def test_a_slow_test_is_quick_only_if_it_is_marked_so():
    assert is_quick({"computing"})
    assert not is_quick({"processes"})
    assert not is_quick({"slow"})
    assert is_quick({"slow", "processes", "quick"})
    assert has_quick_tests(ROOT / "tests/system/faults/test_kill.py")
    assert has_quick_tests(ROOT / "tests/system/processes/test_old_answers.py")
    assert not has_quick_tests(ROOT / "tests/system/faults/test_kill_split.py")


def test_a_file_is_computing_by_its_own_marker_or_by_a_folder():
    assert kind_of(ROOT / "tests/shard/txpool/test_pool.py") == "computing"
    assert kind_of(ROOT / "tests/conformance/test_state_tests.py") == "computing"
    assert kind_of(ROOT / "tests/conformance/test_specification.py") == "waiting"


def test_only_the_markers_of_a_whole_file_are_read(tmp_path):
    path = tmp_path / "test_one.py"
    path.write_text(
        "pytestmark = [\n    pytest.mark.processes,\n    pytest.mark.computing,\n]\n"
        "@pytest.mark.slow\ndef test_one(): pass\n"
    )
    assert markers_of_file(path) == {"processes", "computing"}


def test_pytest_sees_the_markers_that_choose_the_tier_and_the_kind(request):
    for item in request.session.items:
        markers = {marker.name for marker in item.iter_markers()}
        assert markers_of_file(item.path) <= markers, item.nodeid
        assert ("quick" in markers) == is_quick(markers), item.nodeid
        assert "quick" not in markers or has_quick_tests(item.path), item.nodeid
        assert ("computing" in markers) == (kind_of(item.path) == "computing"), item.nodeid


def test_no_computing_test_starts_a_cluster_or_waits_for_a_clock():
    computing = [path for path in FILES if kind_of(path) == "computing"]
    waiting = re.compile(r"mark\.processes|tests\.patience|^(import|from) time\b", re.MULTILINE)
    assert computing
    assert [path for path in computing if waiting.search(path.read_text())] == []


def test_the_old_name_of_a_variable_counts_unless_the_new_one_is_set(monkeypatch):
    monkeypatch.delenv("QUARKPARSEC_FAULT_ROUNDS", raising=False)
    monkeypatch.setenv("QP_FAULT_ROUNDS", "7")
    assert amount("FAULT_ROUNDS", 3, quick=1) == 7
    monkeypatch.setenv("QUARKPARSEC_FAULT_ROUNDS", "many")
    assert setting("FAULT_ROUNDS") == "many"
    with pytest.raises(ValueError, match="QUARKPARSEC_FAULT_ROUNDS must be a whole number"):
        amount("FAULT_ROUNDS", 3)


@pytest.mark.processes
@pytest.mark.parametrize(("skips", "summary"), [("", "3 skipped"), ("fail", "1 failed, 2 errors")])
def test_a_skipped_test_fails_on_request(tmp_path, skips, summary):
    (tmp_path / "test_one.py").write_text(
        "import pytest\n"
        "@pytest.mark.skipif(True, reason='needs more')\n"
        "def test_marked(): pass\n"
        "def test_inside(): pytest.skip('needs more')\n"
    )
    (tmp_path / "test_other.py").write_text("import pytest\npytest.importorskip('nowhere')\n")
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-p",
            "tests.conftest",
            "--continue-on-collection-errors",
            "--override-ini=markers=quick",
        ],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT), "QUARKPARSEC_SKIPS": skips},
        capture_output=True,
        text=True,
    )
    assert summary in done.stdout
    assert done.returncode == bool(skips)
