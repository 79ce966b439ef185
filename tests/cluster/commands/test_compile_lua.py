"""The command that compiles contracts in Lua prints what tools expect, or says where the mistake is."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from cluster import ROOT
from cluster.commands.compile_lua import LUA_EXAMPLES, main
from quarkparsec.runners.lua import deployable

SCRIPT = ROOT / "scripts" / "compile_lua.py"
SOURCE = """contract {
  "constructor(uint) payable",
  "receive() payable",
  "function pay(address[] memory people, uint256)",
  "function total() view returns (uint256 sum, bool)",
  "event Paid(address indexed to, uint256 amount)",
  "error Poor(uint256 have)",
}
function constructor() end
function receive() end
function pay() end
function total() return 0, true end
"""


def compile_lua(path: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(SCRIPT), str(path)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def parameters(*names_and_types: str, **more: Any) -> list[dict[str, Any]]:
    pairs = [each.split(" ") for each in names_and_types]
    return [{"name": name, "type": kind, **more} for kind, name in pairs]


@pytest.mark.slow
def test_the_command_prints_the_abi_as_solidity_does_and_the_init_code(tmp_path: Path) -> None:
    (tmp_path / "payer.lua").write_text(SOURCE)
    done = compile_lua(tmp_path / "payer.lua")
    assert (done.returncode, done.stderr) == (0, "")
    artifact = json.loads(done.stdout)
    assert artifact["bytecode"] == "0x" + deployable(SOURCE.encode()).hex()
    to, amount = parameters("address to", "uint256 amount")
    assert artifact["abi"] == [
        {
            "type": "constructor",
            "inputs": parameters("uint256 "),
            "stateMutability": "payable",
        },
        {"type": "receive", "stateMutability": "payable"},
        {
            "type": "function",
            "name": "pay",
            "inputs": parameters("address[] people", "uint256 "),
            "outputs": [],
            "stateMutability": "nonpayable",
        },
        {
            "type": "function",
            "name": "total",
            "inputs": [],
            "outputs": parameters("uint256 sum", "bool "),
            "stateMutability": "view",
        },
        {
            "type": "event",
            "name": "Paid",
            "inputs": [{**to, "indexed": True}, {**amount, "indexed": False}],
            "anonymous": False,
        },
        {"type": "error", "name": "Poor", "inputs": parameters("uint256 have")},
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "words"),
    [
        (SOURCE + "x = 1", "line 13: 'x' isn't a variable"),
        (
            SOURCE.replace("\nfunction total", "\nlocal function total"),
            "function total is missing",
        ),
        (SOURCE + "-" * 24_576, "the program is too long"),
        (None, "no such file"),
    ],
)
def test_the_command_says_what_is_wrong(tmp_path: Path, source: str | None, words: str) -> None:
    path = tmp_path / "payer.lua"
    if source is not None:
        path.write_text(source)
    done = compile_lua(path)
    assert done.returncode == (2 if source is None else 1)
    assert f"Error: {path}" in done.stderr
    assert words in done.stderr
    assert done.stdout == ""


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("", "give one of"),
        ("a.lua --example token", "give one of"),
        ("--example token --list-examples", "give one of"),
        ("--example coin", "'payroll', 'token'"),
    ],
)
def test_the_command_takes_one_file_or_one_example(arguments: str, words: str) -> None:
    done = CliRunner().invoke(main, arguments)
    assert done.exit_code == 2
    assert words in done.output


@pytest.mark.parametrize(
    ("encoding", "end"), [("utf-8", "\r\n"), ("utf-8-sig", "\n"), ("utf-16", "\r\n")]
)
def test_a_source_from_another_editor_gives_the_same_contract(tmp_path, encoding, end):
    original = LUA_EXAMPLES / "token.lua"
    (tmp_path / "saved.lua").write_bytes(original.read_text().replace("\n", end).encode(encoding))
    clean, saved = (
        CliRunner().invoke(main, [str(each)]) for each in (original, tmp_path / "saved.lua")
    )
    assert (saved.exit_code, saved.output) == (0, clean.output)


@pytest.mark.slow
def test_two_functions_with_one_selector_get_a_warning(tmp_path):
    (file := tmp_path / "clash.lua").write_text(
        'contract { "function burn(uint256)", "function collate_propagate_storage(bytes16)" }\n'
        "function burn() end\nfunction collate_propagate_storage() end\n"
    )
    done = compile_lua(file)
    assert done.returncode == 0
    assert "calls of burn would run collate_propagate_storage" in done.stderr
    assert "0x42966c68" in done.stderr
    assert [entry["name"] for entry in json.loads(done.stdout)["abi"]] == [
        "collate_propagate_storage"
    ]
