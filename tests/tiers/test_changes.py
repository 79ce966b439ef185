"""The gate adds the tests of the latest changes, within a budget."""

import shutil
import subprocess

import pytest

from tests.needs import HISTORY
from tests.tiers import changes
from tests.tiers.changes import additions, nearest_tests, within

pytestmark = pytest.mark.slow

CLOCK, PROXY = "system/processes/test_clock.py", "system/processes/test_proxy.py"


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        (f"tests/{CLOCK}", CLOCK),
        ("cluster/commands/entry.py", "cluster/commands/test_entry.py"),
        ("scripts/environment.py", "scripts/test_environment.py"),
        ("quarkparsec/jsonrpc/users.py", "system/processes/test_users.py"),
        ("tests/system/processes/running_nginx.py", PROXY),
        ("docs/how-to/three-hosts.md", "system/hosts/test_guide.py"),
    ],
)
def test_a_change_finds_its_tests(changed, expected):
    assert expected in nearest_tests([[changed]])


def test_what_the_gate_has_anyway_and_what_was_deleted_adds_nothing():
    assert nearest_tests([["tests/trie/test_nodes.py", "tests/system/test_gone.py"]]) == []


def test_a_script_is_not_found_by_the_word_that_is_its_name():
    assert "system/platforms/test_markers.py" not in nearest_tests([["scripts/test"]])


def test_a_file_beyond_the_budget_is_left_out_and_a_cheaper_one_still_runs(monkeypatch):
    monkeypatch.setattr(changes, "cost_of", len)
    assert within(5, ["aaa", "bbb", "cc", "d"]) == (["aaa", "cc"], ["bbb", "d"])


@HISTORY.unless(shutil.which("git"))
def test_later_changes_come_first_and_another_dependency_adds_the_oldest_versions(
    tmp_path, monkeypatch
):
    def git(*arguments):
        who = (
            "-c",
            "user.name=test",
            "-c",
            "user.email=test@example.com",
            "-c",
            "commit.gpgsign=false",
        )
        subprocess.run([shutil.which("git"), *who, *arguments], cwd=tmp_path, check=True)

    git("init")
    (tmp_path / "tests/system/processes").mkdir(parents=True)
    for name in ("setup.cfg", f"tests/{CLOCK}", f"tests/{PROXY}"):
        (tmp_path / name).write_text("rlp>=4\n")
        git("add", name)
        git("commit", "-m", name)
    monkeypatch.setenv("QUARKPARSEC_BASE", "HEAD~2")
    monkeypatch.setattr(changes, "BUDGET_CPU_S", 10_000)
    assert additions(tmp_path) == ([PROXY, CLOCK], [], False)
    (tmp_path / "setup.cfg").write_text('rlp>=4  # here\nrlp>=5; platform_machine == "another"\n')
    assert not additions(tmp_path).needs_lowest
    for name in ("setup.cfg", f"tests/{CLOCK}"):
        (tmp_path / name).write_text("rlp>=5\n")
    found = additions(tmp_path)
    assert (found.files[0], found.needs_lowest) == (CLOCK, True)
