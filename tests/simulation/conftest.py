import pytest

from quarkparsec.root.following import importer


@pytest.fixture(autouse=True)
def _excerpts_of_small_blocks(monkeypatch):
    """Simulated followers exchange excerpts, although their blocks are small. Audits judge by the whole legs."""
    monkeypatch.setattr(importer, "WHOLE_LEGS_BYTES_MAX", 0)
