"""Every test is in a tier that CI runs, the tiers keep their budgets, and the gate has what it must."""

import re
from collections import Counter

import pytest
import yaml

from tests.releases.last_release import COMMITS, LAST
from tests.tiers import ROOT, TESTS, all_files, gate, name_of
from tests.tiers.arguments import read_run
from tests.tiers.changes import last_release
from tests.tiers.costs import FILE_CPU_S, cost_of, measured
from tests.tiers.markers import markers_of_file
from tests.tiers.release import PART_CPU_S, PARTS, part_of
from tests.tiers.selection import Selection


@pytest.mark.slow
def test_every_test_is_in_exactly_one_of_the_nightly_parts():
    workflow = yaml.safe_load((ROOT / ".github/workflows/tests.yml").read_text())
    flags = re.findall(r'"(--\S+?)"', workflow["jobs"]["tests"]["strategy"]["matrix"]["flag"])
    runs = [read_run([flag]) for flag in flags if flag.startswith("--part=")]
    selections = [Selection(run.tier, kind) for run in runs for kind in run.kinds]
    assert "--lowest" in flags
    for path in (TESTS / name for name in all_files()):
        (selection,) = [each for each in selections if each.has_file(path)]
        assert selection.has_test(path, "test_it", {"slow", "processes"})


@pytest.mark.slow
def test_no_test_hides_in_a_file_that_pytest_ignores():
    others = [path for path in TESTS.rglob("*.py") if not path.match("test_*.py")]
    assert [
        it for it in others if re.search(r"^(async )?def test_", it.read_text(), re.MULTILINE)
    ] == []


def test_each_file_and_each_part_keeps_its_budget():
    parts = Counter()
    for name in all_files():
        assert cost_of(name) <= FILE_CPU_S, name
        parts[part_of(name)] += cost_of(name)
    assert parts.keys() == PARTS.keys()
    assert max(parts.values()) <= PART_CPU_S, parts


def test_the_gate_lists_only_files_that_exist():
    assert {name for name, _ in gate.LISTED} <= set(all_files())


def test_the_gate_has_real_processes_for_every_promise_of_the_readme():
    promises = re.findall(
        r"^\d\. \*\*(.+?)[.,:]\*\*", (ROOT / "README.md").read_text(), re.MULTILINE
    )
    sections = [each.splitlines() for each in (TESTS / "tiers/gate.txt").read_text().split("\n\n")]
    with_processes = {
        title.removeprefix("# ")
        for title, *lines in sections
        if any(
            "processes" in markers_of_file(TESTS / it.split()[0]) for it in lines if it[0] != "#"
        )
    }
    assert promises
    assert set(promises) <= with_processes


def test_the_gate_reopens_the_chains_of_the_last_release():
    for name in ("releases/test_reopen.py", "releases/test_members.py"):
        assert {piece[:7] for piece in gate.pieces_of(name)} == {last_release()[:7]}


def test_the_gate_upgrades_the_last_release():
    assert COMMITS[LAST].startswith(last_release())


def test_the_gate_collects_the_files_of_its_tests(request):
    for item in request.session.items:
        name, markers = name_of(item.path), {each.name for each in item.iter_markers()}
        assert not gate.has_test(name, item.name, markers) or gate.has_tests(name), item.nodeid


def test_the_gate_runs_a_file_with_processes_only_if_it_is_listed_or_added():
    name = "cluster/commands/test_failures.py"
    test = TESTS / name, "test_it", {"slow", "processes"}
    assert not Selection("gate").has_test(*test)
    assert Selection("gate", added=(name,)).has_test(*test)


@pytest.mark.parametrize("excess_s", [0, 1])
def test_the_gate_runs_the_slow_tests_of_a_costly_file_only_if_it_is_added(excess_s, monkeypatch):
    monkeypatch.setattr(gate, "cost_of", lambda _: gate.MODULE_CPU_S_MAX + excess_s)
    name = "runners/test_batch.py"
    test = TESTS / name, "test_it", {"slow"}
    assert Selection("gate").has_test(*test) == gate.has_all_tests(name) == (not excess_s)
    assert Selection("gate", added=(name,)).has_test(*test)


def test_the_cost_of_a_file_is_the_sum_of_its_tests(tmp_path):
    case = '<testcase><property name="CPU seconds in tests/test_a.py" value="1.5"/></testcase>'
    (tmp_path / "report.xml").write_text(f"<testsuite>{case}{case}</testsuite>")
    assert measured(tmp_path.iterdir()) == {"test_a.py": 3}
