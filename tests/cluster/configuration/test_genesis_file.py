"""The accounts in a genesis file are only read once, unless the file changes."""

from pathlib import Path

import pytest

from cluster.configuration import genesis_file
from cluster.configuration.genesis_file import load_genesis
from quarkparsec.chain.genesis import accounts, file, parse_genesis
from quarkparsec.codec import json_parts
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


def crowded(**more: object) -> bytes:
    """A file with users, a user's second account, and a plain and a spread contract away from their homes."""
    storage = {f"{each:#x}": f"{each % 7:#x}" for each in range(60)}
    contract = {"code": "0x00", "nonce": 1, "storage": storage}
    alloc: dict[str, object] = {f"{2**99 + each:#042x}": {"balance": each} for each in range(40)}
    alloc["0x" + "aa" * 20] = contract | {"shard_key": 1}
    alloc["0x" + "bb" * 20] = contract | {"shard_key": 2, "spread": True}
    alloc["0x" + "cc" * 20 + "00000001"] = {"balance": 5}
    return text(alloc=alloc, **more)


@pytest.fixture
def small_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in json_parts, file:
        monkeypatch.setattr(module, "PART_BYTES", 200)


@pytest.mark.parametrize("comment", ["plain", "https://example.org"])
def test_a_file_that_is_read_in_parts_gives_each_shard_the_same_accounts(
    tmp_path: Path, request: pytest.FixtureRequest, comment: str
) -> None:
    whole, path = parse_genesis(crowded()), tmp_path / "genesis.json"
    request.getfixturevalue("small_parts")
    path.write_bytes(crowded(comment=comment))
    assert load_genesis(path).hash == whole.hash
    for shard in map(ShardId, range(4)):
        part = load_genesis(path).for_shards([shard])
        assert part.accounts(shard) == whole.accounts(shard)
        assert len(part.alloc.entries) < len(whole.alloc.entries) / 2


@pytest.mark.usefixtures("small_parts")
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (f"{2**99 + 39:#042x}", f"{2**99 + 1:#042x}", "this account appears twice"),
        (f"{2**99 + 39:#042x}", f"{2**99:#042x}", "this account appears twice"),
        ('"0x3b"', '"0x0"', "storage.0x0: this slot appears twice"),
        ('"0x3b"', '"zz"', f"alloc.0x{'aa' * 20}.storage.zz: expected"),
        ('"0x3b"', '"0x3b", ', "the file isn't JSON"),
    ],
)
def test_mistakes_are_found_across_parts(old: str, new: str, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        parse_genesis(crowded().replace(old.encode(), new.encode()))
