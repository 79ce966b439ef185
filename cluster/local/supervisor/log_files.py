"""The log files of a launcher's processes, and its console.

A process appends to its own file, so it never waits for the launcher, or for whoever reads the console. The launcher
reads what is new, and prints the important lines. So `docker logs` and the journal have them, too.

A full file is copied to `NAME.log.1`, which replaces the copy before it, and then emptied. That also works for etcd,
and for what a crash writes. A line that arrives in the microseconds between the two steps is lost.

A console that nobody reads loses lines. Otherwise a full pipe, or Ctrl-S, would keep the launcher from restarting
processes.
"""

import contextlib
import io
import os
import re
import select
import shutil
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, TextIO

import msgspec
from rich.console import Console

from cluster.runtime.logs import INDENT, LEVELS, LogLine, LogOptions, level_of
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput

LOG_FILE_BYTES_MAX: Final = 8 * 2**20
"""A log file, and as much again for the one before it: 100,000 lines in all."""

CONSOLE_WAIT_MS: Final = 1_000
"""A console that takes nothing for this long isn't being read. The log files still have everything."""

LOG_READ_BYTES_MAX: Final = 2**18
"""What the launcher reads of one log each time. Nobody could follow more on a console."""

_EXCEPTION: Final = re.compile(
    r"^Traceback \(most recent call last\):\n(?: .*\n)+(.+)", re.MULTILINE
)
_GROUP_MARGIN: Final = re.compile(r"^ +\| ", re.MULTILINE)
"""What stands before the lines of the exceptions in a group."""


class LogFile:
    """The log of one process, from its present end on."""

    def __init__(self, path: Path, options: LogOptions) -> None:
        self._path: Final = path
        self._options: Final = options
        self._read_bytes = path.stat().st_size if path.is_file() else 0
        self._level = "error"
        """The level of the last record, which may have more lines."""

    def follow(self) -> list[str]:
        """Return the new lines for the console, and rotate the file if it is full."""
        lines: list[str] = []
        with contextlib.suppress(OSError):  # somebody has deleted it
            lines += self._important(self._read())
            if self._path.stat().st_size > LOG_FILE_BYTES_MAX:
                self._rotate()
        return lines

    def _read(self) -> list[str]:
        if self._path.stat().st_size < self._read_bytes:  # somebody else has emptied it
            self._read_bytes = 0
        with self._path.open("rb") as file:
            file.seek(self._read_bytes)
            added = file.read(LOG_READ_BYTES_MAX)
        if b"\n" in added or len(added) < LOG_READ_BYTES_MAX:
            added = added[: added.rfind(b"\n") + 1]
        self._read_bytes += len(added)
        return added.decode(errors="replace").splitlines()

    def _important(self, lines: list[str]) -> Iterator[str]:
        """Yield those of `lines` that reach the console's level. Lines without a level are wrapped as records."""
        _, log_format, least = self._options
        shown = LEVELS[LEVELS.index(least) :] if least in LEVELS else ()
        for line in filter(None, lines):
            if level := level_of(line):
                self._level = level
            elif log_format == "json" or not line.startswith(INDENT):
                # etcd warns of every hiccup, and the master reports an unreachable member.
                self._level = "info" if self._path.stem.startswith("etcd-") else "error"
                line = LogLine(time.time(), self._level, self._path.stem, line).written(log_format)
            if self._level in shown:
                yield line

    def _rotate(self) -> None:
        with contextlib.suppress(OSError):  # on a full disk, free space matters more than the copy
            shutil.copyfile(self._path, f"{self._path}.1")
        os.truncate(self._path, 0)
        self._read_bytes = 0


class _Record(msgspec.Struct):
    message: str


def uncaught_exception(log: Path, start: int) -> str:
    """Return the last uncaught exception in `log` after the offset `start`, or "" if there is none.

    Python writes a plain traceback until the process has begun to log. From then on, it is a critical record.
    """
    text = ""
    with contextlib.suppress(OSError, InvalidInput, *MALFORMED), log.open("rb") as file:
        file.seek(max(start, log.stat().st_size - LOG_READ_BYTES_MAX))
        is_critical = False
        for line in file.read().decode(errors="replace").splitlines():
            if level := level_of(line):
                is_critical = level == "critical"
            if is_critical and level and line.startswith("{"):
                text += read_typed_json(line.encode(), _Record).message + "\n"
            else:
                text += (line.removeprefix(INDENT) if is_critical else line) + "\n"
    found: list[str] = _EXCEPTION.findall(_GROUP_MARGIN.sub("", text))
    return found[-1] if found else ""


class LossyOutput(io.StringIO):
    """Forwards text to a stream, and drops it while the stream is blocked."""

    def __init__(self, stream: TextIO) -> None:
        super().__init__()
        self._stream: Final = stream
        self._is_stuck = False

    def isatty(self) -> bool:
        return self._stream.isatty()

    def write(self, text: str) -> int:
        size = select.PIPE_BUF // 4  # a pipe with any room has room for so many characters
        for start in range(0, len(text), size):
            with contextlib.suppress(io.UnsupportedOperation):
                # a stream in memory always has room
                wait_s = 0 if self._is_stuck else CONSOLE_WAIT_MS / 1000
                self._is_stuck = not select.select([], [self._stream], [], wait_s)[1]
            if self._is_stuck:
                break
            self._stream.write(text[start : start + size])
            self._stream.flush()
        return len(text)


def open_console(options: LogOptions) -> Console:
    """Return a launcher's console, which never blocks for long."""
    output = LossyOutput(sys.stdout)
    if options.format == "json":
        return _JsonConsole(file=output, soft_wrap=True, force_interactive=False)
    return Console(file=output, soft_wrap=True)


def print_record(console: Console, line: str) -> None:
    """Print a log `line` that is already formatted."""
    with contextlib.suppress(OSError):  # nobody reads the console any more
        if console.is_interactive:  # rich puts it above the progress bars
            console.print(line, markup=False, highlight=False, emoji=False, soft_wrap=True)
        else:
            console.file.write(f"{line}\n")
            console.file.flush()


class _JsonConsole(Console):
    """Prints each message as a record. What people would see in colour is a warning."""

    def print(self, *objects: Any, style: Any = None, **_: Any) -> None:
        level, message = "warning" if style else "info", " ".join(map(str, objects)).strip()
        print_record(self, LogLine(time.time(), level, "launcher", message).written("json"))
