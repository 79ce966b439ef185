"""The quick tier names tests that exist, and a skip can be made a failure."""

import os
import re
import subprocess
import sys

import pytest

from tests.settings import amount, setting
from tests.system.processes.running_cluster import ROOT
from tests.tiers import CHOSEN, COMPUTING, PROMISES, SLOW, has_quick_tests, is_quick, part_of


@pytest.mark.parametrize("place", sorted({*SLOW, *CHOSEN, *COMPUTING}))
def test_what_the_tier_names_exists(place):
    path, _, name = place.partition("::")
    assert (ROOT / path).exists()
    assert not name or f"def {name.split('[')[0]}" in (ROOT / path).read_text()


def test_the_tier_touches_every_promise_of_the_readme():
    promised = re.findall(
        r"^\d\. \*\*(.+?)[.,:]\*\*", (ROOT / "README.md").read_text(), re.MULTILINE
    )
    assert len(promised) == 7
    assert {each.lower() for each in promised} <= {each.lower() for each in PROMISES}


def test_a_slow_test_is_quick_only_if_it_is_chosen():
    assert is_quick("tests/trie/test_trie.py::test_a", starts_processes=False)
    assert not is_quick("tests/trie/test_trie.py::test_a", starts_processes=True)
    assert is_quick("tests/system/faults/test_kill.py::test_a", starts_processes=True)
    assert not is_quick("tests/system/faults/test_kill_split.py::test_a", starts_processes=False)
    assert has_quick_tests("tests/system/faults")
    assert not has_quick_tests("tests/system/hosts")


def test_a_file_is_in_the_computing_part_only_if_it_lies_in_such_a_place():
    assert part_of("tests/trie/test_trie.py") == "computing"
    assert part_of("tests/conformance/test_state_tests.py") == "computing"
    assert part_of("tests/conformance/test_specification.py") == "waiting"
    assert part_of("tests/tries/test_trie.py") == "waiting"


def test_no_test_of_the_computing_part_starts_a_cluster_or_waits_for_a_clock():
    paths = [path.relative_to(ROOT) for path in (ROOT / "tests").rglob("test_*.py")]
    computing = [path for path in paths if part_of(str(path)) == "computing"]
    waiting = re.compile(r"mark\.processes|tests\.patience|^(import|from) time\b", re.MULTILINE)
    assert computing
    assert [path for path in computing if waiting.search((ROOT / path).read_text())] == []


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
        ],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT), "QUARKPARSEC_SKIPS": skips},
        capture_output=True,
        text=True,
    )
    assert summary in done.stdout
    assert done.returncode == bool(skips)
