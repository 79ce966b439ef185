"""A log that can't be written holds nobody up, and says afterwards what it has lost."""

import logging
import os

from cluster.runtime import log_writer
from cluster.runtime.log_writer import LogWriter
from tests.patience import wait_for


def say(writer, message):
    writer.handle(logging.makeLogRecord({"msg": message}))


def test_lines_wait_for_a_hanging_log_up_to_a_limit(monkeypatch):
    monkeypatch.setattr(log_writer, "QUEUED_LINES_MAX", 2)
    monkeypatch.setattr(log_writer, "STALL_MS", 0)
    reading, writing = os.pipe()
    with open(reading) as pipe, open(writing, "w"):
        writer = LogWriter(writing)
        say(writer, "x" * 2**21)  # more than a pipe holds
        wait_for(lambda: "hangs" in writer.fault, "the log doesn't count as hanging")
        for number in range(5):
            say(writer, str(number))
        assert [pipe.readline() for _ in range(4)][1:] == [
            "0\n",
            "1\n",
            "lines that couldn't be written to this log: 3; check its disk\n",
        ]
        wait_for(lambda: not writer.fault, "the log still counts as hanging")


def test_a_full_log_is_named_until_it_has_room_even_if_nothing_more_is_said(tmp_path):
    with open("/dev/full", "wb") as full, (tmp_path / "log").open("wb") as roomy:
        writer = LogWriter(full.fileno())
        say(writer, "lost")
        wait_for(lambda: writer.fault == "No space left on device", "the error isn't named")
        os.dup2(roomy.fileno(), full.fileno())
        wait_for(lambda: not writer.fault, "the error stays")
    assert (
        (tmp_path / "log").read_text().startswith("lines that couldn't be written to this log: 1;")
    )
