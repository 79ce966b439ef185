"""The tables of public and admin methods. The documentation, the tests and the code have the same ones."""

import ast
import re
from ast import parse
from functools import cache
from pathlib import Path

import pytest

from cluster import ROOT
from cluster.gateway.page.faucet import faucet_method
from cluster.gateway.page.methods import page_methods
from quarkparsec.jsonrpc.arguments.argument import REQUIRED
from quarkparsec.jsonrpc.method import Method
from quarkparsec.jsonrpc.methods.admin import ADMIN_METHODS
from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.jsonrpc.methods.table import METHODS

HERE = Path(__file__).parent
PAGES = ("json-rpc.md", "admin.md", "dev-methods.md")
MANUAL = "\n".join((ROOT / "docs/reference" / name).read_text() for name in PAGES)

ALL = {**METHODS, **ADMIN_METHODS, **DEVELOPMENT_METHODS}
DOCUMENTED = {
    **ALL,
    **page_methods(None, None),
    "page_requestFunds": faucet_method(None, bytes([1]) * 32),
}

each_method = pytest.mark.parametrize("method", ALL.values(), ids=ALL)


def checked_strings(source: str) -> set[object]:
    """The constants of all tests that compare a value, with those of the tables and functions that these use."""
    body = parse(source).body
    functions = [node for node in body if isinstance(node, ast.FunctionDef)]
    defined: dict[str, ast.AST] = {node.name: node for node in functions}
    for node in body:
        if isinstance(node, ast.Assign | ast.AnnAssign):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            defined |= {name.id: node for name in ast.walk(target) if isinstance(name, ast.Name)}
    left: list[ast.AST] = [
        test
        for test in functions
        if test.name.startswith("test_")
        and any(
            isinstance(node, ast.Assert) and isinstance(node.test, ast.Compare)
            for node in ast.walk(test)
        )
    ]
    found: set[object] = set()
    while left:
        nodes = list(ast.walk(left.pop()))
        found |= {node.value for node in nodes if isinstance(node, ast.Constant)}
        names = {node.id for node in nodes if isinstance(node, ast.Name)}
        left += [defined.pop(name) for name in names & defined.keys()]
    return found


@cache
def checked_names() -> set[object]:
    paths = [path for path in HERE.rglob("test_*.py") if path.stem != "test_table"]
    return {name for path in paths for name in checked_strings(path.read_text())}


@each_method
def test_a_method_has_a_test_that_compares_a_value(method: Method) -> None:
    assert method.name in checked_names()


def test_a_method_that_is_only_named_or_called_counts_as_untested() -> None:
    source = """
UNUSED = ["unused"]
USED = ["used"]
def test_one(): ask("called")  # "mentioned"
def test_two(): assert ask(USED) == "compared"
"""
    assert checked_strings(source) == {"used", "compared"}


@cache
def documented_rows() -> list[tuple[str, str, str]]:
    """Each method in the manual's tables, with its arguments and its cost. A row may have several names."""
    rows = re.findall(r"^\| ((?:`\w+[_.]\w+`(?:, )?)+) \|(.*?)\|(.*?)\|.*\|", MANUAL, re.MULTILINE)
    return [
        (name.strip("`"), arguments.strip(), cost.strip())
        for names, arguments, cost in rows
        for name in names.split(", ")
    ]


@pytest.mark.parametrize("method", DOCUMENTED.values(), ids=DOCUMENTED)
def test_a_method_has_a_row_in_the_manual_with_its_arguments_and_cost(method: Method) -> None:
    documented = {name: (arguments, cost) for name, arguments, cost in documented_rows()}
    names = [
        argument.name if argument.default is REQUIRED else f"[{argument.name}]"
        for argument in method.arguments
    ]
    assert documented[method.name] == (", ".join(names), method.cost.name.lower())


def test_the_manual_names_no_other_method() -> None:
    assert {name for name, _, _ in documented_rows()} == set(DOCUMENTED)


@each_method
def test_required_arguments_come_first(method: Method) -> None:
    required = [argument.default is REQUIRED for argument in method.arguments]
    assert required == sorted(required, reverse=True)


def test_nothing_on_the_public_port_signs_or_administrates() -> None:
    banned = ("personal_", "admin_", "debug_set", "miner_", "engine_")
    signing = {"eth_sign", "eth_sendTransaction", "eth_signTransaction", "eth_signTypedData"}
    assert not [name for name in METHODS if name.startswith(banned) or name in signing]


def test_on_the_admin_port_there_is_nothing_but_administration() -> None:
    assert all(name.startswith("admin_") for name in ADMIN_METHODS)
