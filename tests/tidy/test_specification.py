"""The specification can't go stale: its rules name tests that exist, and its vectors are those of the code."""

import ast
import re
from functools import cache

import pytest

from cluster import ROOT
from tests.simulation.clusters.forgeries import FORGERIES
from tests.tidy.vectors import vectors

FOLDER = ROOT / "docs/internals/specification"
TABLES = {
    "tests/simulation/test_clusters.py": "RUBBISH",
    "tests/simulation/test_member_forgeries.py": "FORGERIES",
}
"""The files of tests that have named forgeries of their own, and the dictionary of those."""

CASES = {"tests/simulation/test_scenarios.py": "tests/simulation/symptoms.py"}
"""The files of tests whose cases are named in another file."""

CLAIM = re.compile(r"^(?:\*\*|- \*)(.*?)(?=^\*\*|^- \*|^#)", re.MULTILINE | re.DOTALL)
RULE = re.compile(r"^- \*\*V(\d+)\.\*\* (.*(?:\n  .*)*)", re.MULTILINE)
TEST = re.compile(r"`(tests/[\w/]+\.py)::(\w+)(?:\[(.+?)\])?`")
FORGERY = re.compile(r"\*(.+?)\*")
VECTORS = re.compile(r"^```text vectors\n(.*?)^```$", re.MULTILINE | re.DOTALL)


@cache
def nodes_of(path):
    return list(ast.walk(ast.parse((ROOT / path).read_text())))


def named_forgeries():
    tables = [
        node.value
        for path, name in TABLES.items()
        for node in nodes_of(path)
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == name
    ]
    assert len(tables) == len(TABLES)
    return [*FORGERIES, *(key.value for table in tables for key in table.keys)]


def exists(path, test, case):
    """A case is a string or a function in the file of its test."""
    nodes = nodes_of(path) if (ROOT / path).exists() else []
    nodes = [*nodes, *(nodes_of(CASES[path]) if path in CASES else ())]
    functions = {each.name for each in nodes if isinstance(each, ast.FunctionDef)}
    constants = {each.value for each in nodes if isinstance(each, ast.Constant)}
    return test.startswith("test_") and test in functions and case in {"", *functions, *constants}


def breakers():
    """The number of each rule, and the text that says what breaks it."""
    rules = RULE.findall((FOLDER / "validity.md").read_text())
    return [
        (int(number), " ".join(text.split()).partition("Broken by ")[2]) for number, text in rules
    ]


def test_the_rules_are_numbered_in_order():
    numbers = [number for number, _ in breakers()]
    assert numbers == list(range(1, len(numbers) + 1))
    mentioned = re.findall(r"\bV(\d+)\b", (FOLDER / "validity.md").read_text())
    assert set(map(int, mentioned)) == set(numbers)


@pytest.mark.slow
def test_every_rule_names_a_test_or_a_forgery_and_all_of_those_exist():
    for number, text in breakers():
        tests, forgeries = TEST.findall(text), FORGERY.findall(text)
        assert tests or forgeries, f"nothing breaks V{number}"
        assert len(tests) == text.count("`") // 2, f"V{number} misspells a test"
        assert [each for each in tests if not exists(*each)] == [], f"V{number}"
        assert set(forgeries) - set(named_forgeries()) == set(), f"V{number}"


@pytest.mark.parametrize(
    "page", ["commit.md", "replication.md", "failover.md", "sums.md", "spreading.md"]
)
def test_every_safety_claim_names_a_test_that_exists(page):
    text = (FOLDER / page).read_text()
    claims = CLAIM.findall(text.partition("# Why it is safe")[2])
    assert len(claims) >= 4
    assert [each for each in claims if not TEST.search(each.partition("Broken by ")[2])] == []
    assert [each for each in TEST.findall(text) if not exists(*each)] == []


def test_every_named_forgery_is_claimed_by_a_rule():
    claimed = {name for _, text in breakers() for name in FORGERY.findall(text)}
    names = named_forgeries()
    assert len(set(names)) == len(names)
    assert set(names) - claimed == set()


@pytest.mark.parametrize(
    "named",
    [
        ("tests/maintenance/audit/test_lost.py", "test_a_mismatch_is_found", ""),
        ("tests/maintenance/audit/test_money.py", "test_that_was_renamed", ""),
        (
            "tests/maintenance/audit/test_money.py",
            "test_a_mismatch_is_found",
            "a case that was removed",
        ),
    ],
)
def test_a_test_that_is_gone_is_noticed(named):
    assert not exists(*named)


def test_the_vectors_are_those_of_the_code():
    blocks = [each for page in FOLDER.glob("*.md") for each in VECTORS.findall(page.read_text())]
    lines = [line for each in blocks for line in re.sub(r"\n +", "", each).splitlines()]
    found = [tuple(map(str.strip, line.split(" = ", 1))) for line in lines]
    assert sorted(found) == sorted(vectors().items())
