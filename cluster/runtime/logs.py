"""The form of log lines: text for people, or JSON for programs.

    2026-03-01 21:07:15.042 WARNING master-0: slave-1 disconnected; …
    {"time":"2026-03-01T21:07:15.042+00:00","level":"warning","process":"master-0","message":"slave-1 …"}

A warning or an error says what has happened, then what to do, or that the cluster handles it.

Each record has one line that isn't indented, and no control characters. So untrusted text can't forge a record, or
send escape sequences to a terminal.
"""

import logging
import re
import sys
from datetime import UTC, datetime
from typing import Final, NamedTuple

import msgspec

from cluster.runtime.log_writer import log_writer

LEVELS: Final = ("debug", "info", "warning", "error", "critical")
INDENT: Final = "    "
REPORT_BUG: Final = "this is a bug, please report it with this log, as docs/SECURITY.md says"

_UNPRINTABLE: Final = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
_LEVEL: Final = re.compile(r'[\d-]+ [\d:.]+ ([A-Z]+) |\{"time":"[^"]*","level":"([a-z]+)"')


class LogOptions(NamedTuple):
    """What is logged, and how."""

    level: str = "info"
    format: str = "text"
    console_level: str = "warning"
    """From which level on a launcher also prints the lines of its processes; "off" for none."""


class LogLine(NamedTuple):
    """One record of a log."""

    time_s: float
    level: str
    process: str
    message: str

    def written(self, log_format: str) -> str:
        """Format the record as "text" or "json", without a final line break."""
        moment = datetime.fromtimestamp(self.time_s, UTC)
        message = _UNPRINTABLE.sub(lambda found: ascii(found[0])[1:-1], self.message)
        if log_format == "json":
            time = moment.isoformat(timespec="milliseconds")
            head = {"time": time, "level": self.level, "process": self.process}
            return msgspec.json.encode({**head, "message": message}).decode()
        clock = moment.astimezone().replace(tzinfo=None).isoformat(" ", "milliseconds")
        text = f"{clock} {self.level.upper()} {self.process}: {message}"
        return text.replace("\n", f"\n{INDENT}")


def level_of(line: str) -> str | None:
    """Return the level of the record that starts with `line`, in either format; None if no record starts there."""
    found = _LEVEL.match(line)
    level = (found[1] or found[2]).lower() if found else None
    return level if level in LEVELS else None


def start_logging(process: str, options: LogOptions) -> None:
    """Write the log of this process to standard error, with Python's warnings and uncaught exceptions."""
    log_writer.setFormatter(_LineFormatter(process, options.format))
    logging.basicConfig(level=options.level.upper(), handlers=[log_writer])
    logging.captureWarnings(True)
    sys.excepthook = lambda _, error, __: logging.critical(
        "the process has crashed; %s", REPORT_BUG, exc_info=error
    )


class _LineFormatter(logging.Formatter):
    def __init__(self, process: str, log_format: str) -> None:
        super().__init__()
        self._process: Final = process
        self._log_format: Final = log_format

    def format(self, record: logging.LogRecord) -> str:
        level, message = record.levelname.lower(), super().format(record)
        return LogLine(record.created, level, self._process, message).written(self._log_format)
