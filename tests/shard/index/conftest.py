"""Small segments, so that a few blocks fill them."""

import pytest

from quarkparsec.shard.index import candidates, indexer


@pytest.fixture
def small_segments(monkeypatch):
    monkeypatch.setattr(indexer, "BATCH_POSTINGS_MIN", 30)
    monkeypatch.setattr(indexer, "BATCH_POSTINGS_MAX", 80)
    monkeypatch.setattr(indexer, "SEGMENT_POSTINGS_MAX", 500)
    monkeypatch.setattr(indexer, "TRANSACTIONS_MAX", 70)
    monkeypatch.setattr(indexer, "PARTS_MAX", 3)
    monkeypatch.setattr(candidates, "WINDOW_ROWS", 4)
