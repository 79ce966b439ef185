import pytest

from quarkparsec.root.following import importer, previews


@pytest.fixture(autouse=True)
def _small_blocks_count_as_large(monkeypatch):
    """Simulated followers use excerpts and previews, although their blocks are small. Audits use neither."""
    monkeypatch.setattr(importer, "WHOLE_LEGS_BYTES_MAX", 0)
    monkeypatch.setattr(previews, "UNPREVIEWED_BYTES_MAX", 0)
