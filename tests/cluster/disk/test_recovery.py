"""What a power cut leaves after the synced part of a log is removed."""

from contextlib import closing

import pytest

from cluster.disk.leveldb import LevelDBStore
from cluster.disk.manifest import logs_of
from cluster.disk.write_log import synced_bytes

TAILS = {
    "a wrong checksum": b"\xde\xad\xbe\xef\x0c\x00\x01" + bytes(12),
    "garbage": b"\xa5" * 40_000,
    "zeros": bytes(100),
}


@pytest.mark.parametrize("tail", TAILS)
@pytest.mark.parametrize("is_log_new", [False, True])
def test_a_database_with_a_torn_log_opens_with_its_synced_rows(tmp_path, is_log_new, tail):
    with closing(LevelDBStore(tmp_path)) as store:
        store.write({b"key": b"value"}, sync=True)
    if is_log_new:
        LevelDBStore(tmp_path).close()
    (log,) = logs_of(tmp_path)
    if synced_bytes(log) is None:
        pytest.skip("this file system has no extended attributes")
    assert (log.stat().st_size == 0) == is_log_new
    with log.open("ab") as file:
        file.write(TAILS[tail])
    with closing(LevelDBStore(tmp_path)) as store:
        assert dict(store.scan(b"", b"\xff")) == {b"key": b"value"}
