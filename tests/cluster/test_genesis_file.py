"""The accounts in a genesis file are only read once, unless the file changes."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster import genesis_file
from cluster.genesis_file import load_genesis
from quarkparsec.chain.genesis import accounts, parse_genesis
from quarkparsec.errors import InvalidInput
from quarkparsec.types import ShardId
from tests.chain.genesis_text import USER, text


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """A genesis file that was loaded before."""
    made = tmp_path / "genesis.json"
    made.write_bytes(text())
    load_genesis(made)
    return made


def test_loading_a_file_again_does_not_parse_its_accounts(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    whole = parse_genesis(text())
    monkeypatch.delattr(accounts, "read_long_address")
    again = load_genesis(path)
    assert (again.hash, again.supply) == (whole.hash, whole.supply)
    assert again.alloc.summary == whole.alloc.summary


def test_a_shard_that_is_created_later_still_gets_its_accounts(path: Path) -> None:
    whole = parse_genesis(text())
    for shard in map(ShardId, range(4)):
        assert load_genesis(path).accounts(shard) == whole.accounts(shard)


def test_a_changed_file_is_read_again(path: Path) -> None:
    changed = text(alloc={USER: {"balance": "0x7"}})
    path.write_bytes(changed)
    assert load_genesis(path).supply == 7
    assert load_genesis(path).hash == parse_genesis(changed).hash


def test_a_file_that_changes_while_it_is_in_use_is_refused(path: Path) -> None:
    genesis = load_genesis(path)
    path.write_bytes(text(alloc={USER: {"balance": "0x7"}}))
    with pytest.raises(InvalidInput, match="has changed"):
        genesis.accounts(ShardId(0))


@pytest.mark.parametrize("rubbish", [b"", b"{}", b"\xff" * 100])
def test_a_broken_summary_is_replaced(path: Path, rubbish: bytes) -> None:
    summary = path.with_suffix(".summary")
    whole = summary.read_bytes()
    summary.write_bytes(rubbish)
    assert load_genesis(path).supply == 101
    assert summary.read_bytes() == whole


def test_a_file_can_be_loaded_without_room_for_a_summary(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(28, "No space left on device")

    path.with_suffix(".summary").unlink()
    monkeypatch.setattr(genesis_file, "save_summary", refuse)
    assert load_genesis(path).supply == 101
