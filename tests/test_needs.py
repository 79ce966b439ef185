"""`.ci/run` leaves out the checks whose needs it can't meet, and names them. Any other skip fails.

The script runs in a small tree, with stand-ins for `scripts/test` and for the programs that it would install or ask.
"""

import os
import shlex
import shutil
import subprocess
import sys

import pytest

from tests import needs
from tests.tiers import ROOT

pytestmark = pytest.mark.slow

TOOLS = "bash env dirname mktemp rm sort awk sed tail realpath mkdir ln sh od tr wc"
INSTALLED = (
    "etcd etcdctl chromium faketime nginx strace jq age ssh-keygen promtool zsh fish curl openssl ip nft "
    "mkfs.ext4"
)
SKIPPING = "from tests import needs\ndef test_it(): needs.{}.skip()\n"


def write_program(path, line):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{line}\n")
    path.chmod(0o700)


@pytest.fixture
def clone(tmp_path):
    """A tree without history, on a machine without root, micromamba, actionlint or test vectors."""
    clone = tmp_path / "clone"
    for folder in (".ci", ".github"):
        shutil.copytree(ROOT / folder, clone / folder)
    shutil.copy(ROOT / "CHANGELOG.md", clone)
    pytest_line = f"{shlex.quote(sys.executable)} -m pytest -q -p tests.conftest"
    bare_line = 'echo "without arguments: $(command -v etcd)$QUARKPARSEC_WITHOUT."'
    lines = f'echo "test $*"; case $1 in --gate|--all) exec {pytest_line};; --random*) {bare_line}; esac'
    write_program(clone / "scripts" / "test", lines)
    for name in INSTALLED.split():
        write_program(tmp_path / "bin" / name, "exit 0")
    write_program(tmp_path / "bin" / "python3", 'case $2 in *executable*) echo "$0"; esac')
    for name in TOOLS.split():
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    (clone / "test_plain.py").write_text("def test_it(): pass\n")
    return clone


def run(clone, *flags, **variables):
    variables |= {"PATH": str(clone.parent / "bin"), "PYTHONPATH": str(ROOT)}
    variables["HOME"] = os.environ.get("HOME", str(clone))
    done = subprocess.run(
        [clone / ".ci/run", *flags], env=variables, capture_output=True, text=True
    )
    return done.returncode, done.stdout


def add_a_test_for_each_need(clone):
    for name, need in vars(needs).items():
        if isinstance(need, needs.Need):
            (clone / f"test_{name.lower()}.py").write_text(SKIPPING.format(name))


def test_a_bare_clone_passes_and_ends_with_what_was_left_out_and_how_to_get_it(clone):
    add_a_test_for_each_need(clone)
    status, said = run(clone)
    tests, _, left_out = said.partition("were left out")
    assert status == 0, said
    assert "1 passed, 6 skipped" in tests
    assert f"{needs.ETHEREUM_TESTS.reason}\n    test_ethereum_tests.py\n" in left_out
    assert all(need.reason in left_out for need in needs.NEEDS)
    assert "needs actionlint" in left_out
    assert "test_plain.py" not in left_out


def test_the_readmes_command_runs_without_the_optional_programs_and_the_variables(clone):
    assert "without arguments: .\n" in run(clone)[1]


def test_a_failure_of_the_readmes_command_fails_the_gate(clone):
    write_program(clone / "scripts" / "test", "case $1 in --random*) exit 3; esac")
    assert run(clone)[0] == 3


def test_a_part_of_the_release_tier_runs_alone_in_the_order_of_the_commit(clone):
    write_program(clone.parent / "bin" / "git", "echo c0ffee")
    said = run(clone, "--part=faults")[1].splitlines()
    assert [line for line in said if line.startswith("test ")] == [
        "test --all --random-order-seed=c0ffee --part=faults"
    ]


def test_any_other_skip_fails(clone):
    (clone / "test_other.py").write_text("import pytest\ndef test_it(): pytest.skip('no etcd')\n")
    status, said = run(clone)
    assert status == 1
    assert "this test must run. Skipped: no etcd" in said


def test_nothing_is_excused_on_a_machine_that_has_everything(clone):
    add_a_test_for_each_need(clone)
    for name in ("unshare", "git", "actionlint", "weed", "micromamba"):
        write_program(clone.parent / "bin" / name, "exit 0")
    (clone.parent / "shared/data/execution-apis").mkdir(parents=True)
    status, said = run(clone, QUARKPARSEC_ETHEREUM_TESTS="/")
    assert status == 1
    assert "6 failed, 1 passed" in said
    assert "left out" not in said


@pytest.mark.parametrize(("allowed", "summary"), [("", "6 failed"), ("root", "5 failed")])
def test_the_caller_can_say_what_may_be_missing(clone, allowed, summary):
    add_a_test_for_each_need(clone)
    write_program(clone.parent / "bin" / "actionlint", "exit 0")
    status, said = run(clone, QUARKPARSEC_WITHOUT=allowed)
    assert status == 1
    assert summary in said


def test_a_fault_in_a_workflow_fails(clone):
    write_program(clone.parent / "bin" / "actionlint", 'echo "a fault in $1"; exit 1')
    assert run(clone) == (1, "a fault in .github/workflows/tests.yml\n")
