"""A save that can't wait for the event loop needs the journal's thread only while that writes."""

import asyncio
import threading
from contextlib import closing

from cluster.configuration.genesis_file import DEVNET, load_genesis
from cluster.slave import journal_file
from cluster.slave.journal_file import JournalFile
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S


def test_saving_at_once_starts_no_thread(tmp_path):
    before = set(threading.enumerate())
    with closing(JournalFile(tmp_path, load_genesis(DEVNET), tuple)) as journal:
        journal.save_now()
        assert set(threading.enumerate()) <= before


def test_saving_at_once_waits_for_the_write_under_way(tmp_path, monkeypatch):
    may_end, ended = threading.Event(), []
    monkeypatch.setattr(
        journal_file, "delete_file", lambda _: ended.append(may_end.wait(PATIENCE_S))
    )

    async def scene(journal):
        saving = asyncio.create_task(journal.save())
        await asyncio.sleep(0)
        threading.Timer(0.05, may_end.set).start()
        journal.save_now()
        assert ended == [True]
        await saving

    with closing(JournalFile(tmp_path, load_genesis(DEVNET), tuple)) as journal:
        run_steadily(scene(journal))


def test_a_stop_does_not_wait_for_a_disk_that_hangs(tmp_path, monkeypatch):
    may_end, ended = threading.Event(), []
    monkeypatch.setattr(journal_file, "JOURNAL_WAIT_MS", 10)

    async def scene():
        (
            tmp_path / journal_file.JOURNAL_FILE
        ).mkdir()  # the first write fails, so another one is due
        journal = JournalFile(tmp_path, load_genesis(DEVNET), tuple)
        journal.start()
        monkeypatch.setattr(
            journal_file, "delete_file", lambda _: ended.append(may_end.wait(PATIENCE_S))
        )
        journal.close()

    run_steadily(scene())
    assert ended == []
    may_end.set()
