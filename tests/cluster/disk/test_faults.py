"""A disk takes new work while it has its reserve."""

from types import SimpleNamespace

import pytest

from cluster.disk.faults import DISK_RESERVE_BYTES, shortage


@pytest.mark.parametrize(("lacking_bytes", "is_full"), [(0, False), (1, True)])
def test_a_disk_is_full_below_its_reserve(lacking_bytes, is_full, tmp_path, monkeypatch):
    usage = SimpleNamespace(free=DISK_RESERVE_BYTES - lacking_bytes)
    monkeypatch.setattr("shutil.disk_usage", lambda _: usage)
    assert ("nearly full" in shortage(tmp_path)) == is_full
