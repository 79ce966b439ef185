import pytest

from quarkparsec.root.importing import importer


@pytest.fixture(autouse=True)
def _small_blocks_count_as_large(monkeypatch):
    """Simulated followers use excerpts and previews, although their blocks are small. Audits use neither."""
    monkeypatch.setattr(importer, "WHOLE_LEGS_BYTES_MAX", 0)
    monkeypatch.setattr(importer, "UNPREVIEWED_BYTES_MAX", 0)
