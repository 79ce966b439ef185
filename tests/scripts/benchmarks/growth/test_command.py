"""The benchmark of growth, at tiny sizes."""

from __future__ import annotations

from pathlib import Path

import pytest
from benchmarks.growth.accounts import populate, stranger
from benchmarks.growth.pipeline import create_accounts

from quarkparsec.store import MemoryStore
from tests.scripts.benchmarks.small_run import results_of


def test_a_state_that_is_written_in_pieces_equals_one_that_is_written_at_once() -> None:
    pieces, whole = MemoryStore(), MemoryStore()
    populate(pieces, [stranger(300)], 300)
    create_accounts(whole, map(stranger, range(301)))
    assert list(pieces.scan(b"", b"\xff")) == list(whole.scan(b"", b"\xff"))


@pytest.mark.processes
def test_every_part_has_a_row_for_each_size(tmp_path: Path) -> None:
    options = "--accounts 20 --accounts 80 --block-size 5 --blocks 2 --shards 2 --transactions 10 --height 5"
    saved = results_of(f"growth {options}", tmp_path)["growth"]
    sizes = {part: list(rows) for part, rows in saved.items()}
    assert sizes == {"accounts": ["20", "80"], "shards": ["2"], "start": ["0", "5"]}
