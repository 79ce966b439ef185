"""The launcher prints the important lines of its processes, and keeps their files small."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import ROOT
from cluster.local.supervisor import log_files
from cluster.local.supervisor.log_files import LogFile, LossyOutput, uncaught_exception
from cluster.runtime.logs import LogLine, LogOptions


def record(level: str, message: str) -> str:
    return LogLine(0, level, "slave-0", message).written("text") + "\n"


@pytest.mark.parametrize(
    ("least", "shown"), [("info", "abcd"), ("warning", "cd"), ("error", ""), ("off", "")]
)
def test_new_records_from_a_level_on_are_shown_once_and_whole(
    tmp_path: Path, least: str, shown: str
) -> None:
    path, old = tmp_path / "slave-0.log", record("error", "z")
    path.write_text(old)
    log, lines = LogFile(path, LogOptions(console_level=least)), []
    with path.open("ab", buffering=0) as file:
        for character in record("info", "a\nb") + record("warning", "c\nd"):
            file.write(character.encode())
            lines += log.follow()
    assert "".join(line[-1] for line in lines) == shown


def test_what_a_library_prints_becomes_a_record(tmp_path: Path) -> None:
    path = tmp_path / "slave-0.log"
    log = LogFile(path, LogOptions(format="json"))
    assert log.follow() == []
    path.write_bytes(b"double free \xff\n")
    (found,) = map(json.loads, log.follow())
    assert (found["level"], found["process"]) == ("error", "slave-0")


def test_a_file_stays_small_while_its_process_keeps_it_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log_files, "LOG_FILE_BYTES_MAX", 1_000)
    path, records = tmp_path / "slave-0.log", [record("error", str(each)) for each in range(200)]
    log = LogFile(path, LogOptions())
    with path.open("ab", buffering=0) as file:
        for each in records:
            file.write(each.encode())
            assert log.follow() == [each.rstrip()]
    newer, older = (each.read_text() for each in sorted(tmp_path.iterdir()))
    assert "".join(records).endswith(older + newer)
    assert 1_000 < len(older + newer) < 2_100


def test_a_console_that_nobody_reads_holds_up_nothing_and_works_again_later() -> None:
    reading, writing = os.pipe()
    with os.fdopen(reading, "rb", buffering=0) as reader, os.fdopen(writing, "w") as writer:
        output = LossyOutput(writer)
        for _ in range(1_000):
            output.write("…" * 5_000)
        assert set(reader.read(2**21).decode()) == {"…"}
        output.write("again")
        assert reader.read(2**21) == b"again"


@pytest.mark.slow
@pytest.mark.parametrize("log_format", [None, "text", "json"])
@pytest.mark.parametrize(
    ("ending", "named"),
    [
        ("raise AttributeError('no symbol') from first", "AttributeError: no symbol"),
        ("raise ExceptionGroup('tasks', [first])", "ZeroDivisionError: division by zero"),
        ("raise SystemExit(1)", ""),
    ],
)
def test_only_the_exception_that_ends_a_process_is_named(tmp_path, log_format, ending, named):
    code = "from cluster.runtime.logs import *\ntry: 1 / 0\nexcept Exception as error: first = error\n"
    if log_format:
        code += f"start_logging('one', LogOptions(format={log_format!r}))\n"
        code += "logging.error('handled', exc_info=first)\n"
    with (tmp_path / "one.log").open("wb") as log:
        subprocess.run([sys.executable, "-c", code + ending], cwd=ROOT, stderr=log, check=False)
    assert uncaught_exception(tmp_path / "one.log", 0) == named
