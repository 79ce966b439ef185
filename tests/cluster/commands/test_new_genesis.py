"""The command that creates a genesis file writes it completely, or explains why it can't."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from cluster import ROOT
from quarkparsec.chain.genesis import parse_genesis

SCRIPT = ROOT / "scripts" / "new_genesis.py"
RICH = "0x" + "11" * 20


def make(output: Path, *flags: str) -> tuple[int, str]:
    """The exit status and the output."""
    command = [sys.executable, str(SCRIPT), "--chain-id", "7", "--output", str(output)]
    done = subprocess.run(
        [*command, "--fund", f"{RICH}=5", *flags], capture_output=True, text=True, timeout=60
    )
    return done.returncode, done.stdout + done.stderr


def test_a_new_file_has_the_requested_chain(tmp_path: Path) -> None:
    code, said = make(tmp_path / "mine.json", "--shards", "2")
    genesis = parse_genesis((tmp_path / "mine.json").read_bytes())
    assert (code, genesis.chain_id, genesis.shard_count) == (0, 7, 2)
    assert genesis.supply == 5 * 10**18
    assert genesis.hash.hex() in said


@pytest.mark.parametrize(
    ("output", "flags", "words"),
    [
        ("letter", (), "this file already exists"),
        (".", (), "this is a folder"),
        ("letter/mine.json", (), "part of this path is a file"),
        ("nowhere/mine.json", (), "no such file or folder"),
        ("mine.json", ("--base", "letter"), "cannot read letter"),
        ("mine.json", ("--shards", "3"), "shard_count must be a power of two"),
    ],
)
def test_a_file_that_cannot_be_written_is_explained_in_a_sentence(
    tmp_path: Path, output: str, flags: tuple[str, ...], words: str
) -> None:
    (tmp_path / "letter").write_text("dear")
    code, said = make(tmp_path / output, *flags)
    assert code == 2
    assert words in said
    assert len(said.splitlines()) == 1
    assert [path.name for path in tmp_path.iterdir()] == ["letter"]
