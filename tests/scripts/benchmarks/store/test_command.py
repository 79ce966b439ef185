"""The comparison of stores, with tiny blocks."""

from __future__ import annotations

from pathlib import Path

from benchmarks.store.recording import StoreRecording, StoreTraffic
from benchmarks.store.replaying import replay

from tests.scripts.benchmarks.small_run import results_of


def test_both_stores_replay_both_loads(tmp_path: Path) -> None:
    saved = results_of("store --accounts 50 --block-size 5 --blocks 1 --rounds 1", tmp_path)[
        "store"
    ]
    assert list(saved) == ["transfers", "ERC-20 transfers"]
    for load in saved.values():
        assert list(load["us"]) == ["LevelDB", "RocksDB"]
        assert load["rows_written"] > load["rows_read"] > 0


def test_both_stores_delete_and_scan_alike(tmp_path: Path) -> None:
    written = StoreTraffic(
        writes=[({b"a": b"1", b"b": b"2", b"c": b"3"}, True), ({b"b": None}, False)]
    )
    read = StoreTraffic([b"b"], [None], [(b"a", b"c"), (b"b", b"c")], [[(b"a", b"1")], []])
    assert replay(tmp_path, StoreRecording([written], {"read": [read]}))
