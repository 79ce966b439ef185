"""A power cut leaves a prefix of the writes, also when they are in several logs."""

from contextlib import ExitStack, closing
from types import SimpleNamespace

from cluster.disk.binding import plyvel
from cluster.disk.leveldb import start_compactor
from cluster.disk.manifest import logs_of
from cluster.disk.write_log import WriteLog

BUFFER_BYTES = 2**16


def test_a_full_log_is_synced_before_the_next_one_gets_a_row(tmp_path, unsynced_bytes):
    start_compactor()  # otherwise this database would start it, with the normal priority
    with ExitStack() as held:
        database = plyvel.DB(str(tmp_path), create_if_missing=True, write_buffer_size=BUFFER_BYTES)
        held.callback(database.close)
        log = held.enter_context(closing(WriteLog(database, tmp_path)))
        full = {}  # they stay open, because LevelDB deletes them

        def fill_log():
            assert [unsynced_bytes(each.fileno()) for each in full.values()] == [0] * len(full)
            database.put(b"key", bytes(BUFFER_BYTES))
            newest = logs_of(tmp_path)[-1]
            full[newest] = held.enter_context(newest.open("rb"))

        for _ in range(3):
            log.append(SimpleNamespace(write=fill_log), sync=False)
    assert len(full) == 3
