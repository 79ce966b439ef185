"""Strangers can neither put other sources on the shelf nor fill the disk. solc's own files are tried in Chromium."""

import asyncio
import itertools
from pathlib import Path

import orjson
import pytest

from cluster.gateway.page import methods
from cluster.gateway.page.methods import SharedHistory, SourceStore
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.gateway.solidity_metadata import ipfs_hash
from tests.cluster.steady_loop import run_steadily


def build(source: str, copies: int = 1) -> tuple[bytes, list[str]]:
    entry = {"keccak256": "0x" + keccak(source.encode()).hex()}
    sources = {f"../{number}.sol": entry for number in range(copies)}
    metadata = orjson.dumps({"compiler": {"version": "0.8"}, "sources": sources})
    return ipfs_hash(metadata), [metadata.decode(), source, "a private note"]


def test_only_what_the_hash_names_is_kept(tmp_path: Path) -> None:
    shelf, (named, texts) = SourceStore(tmp_path), build("honest")
    with pytest.raises(Rejected, match="none of these files"):
        shelf.add(named, build("forged")[1])
    with pytest.raises(Rejected, match="isn't solc's metadata"):
        shelf.add(ipfs_hash(b"[]"), ["[]"])
    assert shelf.read(named) is None
    shelf.add(named, texts)
    assert shelf.read(named) == {
        "compiler": "0.8",
        "files": {"../0.sol": "honest"},
        "metadata": texts[0],
    }


@pytest.mark.parametrize("compiled", ["one\ntwo\n", "one\r\ntwo\r\n"], ids=["forge", "solc"])
def test_a_source_with_the_line_ends_of_windows_is_found(tmp_path: Path, compiled: str) -> None:
    shelf, (named, (metadata, *_)) = SourceStore(tmp_path), build(compiled)
    shelf.add(named, [metadata, "one\r\ntwo\r\n"])
    assert shelf.read(named)["files"] == {"../0.sol": compiled}


def test_sources_of_an_older_release_get_their_metadata_when_they_are_added_again(
    tmp_path: Path,
) -> None:
    shelf, (named, texts) = SourceStore(tmp_path), build("honest")
    old = {"compiler": "0.8", "files": {"../0.sol": "honest"}}
    (tmp_path / f"{named.hex()}.json").write_bytes(orjson.dumps(old))
    assert shelf.read(named) == old
    shelf.add(named, texts)
    assert shelf.read(named) == old | {"metadata": texts[0]}


def test_the_shelf_and_each_contract_have_a_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(methods, "SOURCES_BYTES_MAX", 1_500)
    shelf = SourceStore(tmp_path)
    with pytest.raises(Rejected, match="larger than"):
        shelf.add(*build("a" * 100_000, copies=1_000))
    shelf.add(*build("a" * 1_000))
    with pytest.raises(Rejected, match="no room"):
        shelf.add(*build("b" * 1_000))


def test_a_crowd_shares_one_reading_of_the_past_and_latecomers_get_a_new_one() -> None:
    readings = itertools.count()

    async def read() -> int:
        return next(readings)

    async def scene() -> bytes:
        history = SharedHistory(read)
        crowd = await asyncio.gather(*(history.get() for _ in range(3)))
        return orjson.dumps([*crowd, await history.get()])

    assert run_steadily(scene()) == b"[0,0,0,1]"
