"""The stamp of a set of figures: its checksum, its command, its release, its day, its commit and its machine.

The checksum is no protection against fraud. It makes a test notice a figure that was typed in or corrected.
"""

from __future__ import annotations

import re
import subprocess
import zlib
from pathlib import Path
from typing import Final

from benchmarks.report.derived import BREAK_EVEN
from benchmarks.results import describe_machine
from cluster import ROOT
from quarkparsec.versions import RELEASE

_CODE: Final = ("cluster", "quarkparsec", "genesis", "scripts")
_STAMPED: Final = re.compile(
    r"<!-- (?P<checksum>\w{8}) -->\n"
    r"(?P<text>```sh\nscripts/bench (?P<command>.+)\n```\n\nRelease (?P<release>[\d.]+) on (?s:.+))"
)


def stamped(command: str, tables: str) -> str:
    """Tables that the command has just measured, after their stamp."""
    machine = describe_machine()
    day = machine.pop("date").partition("T")[0]
    text = (
        f"```sh\nscripts/bench {command}\n```\n\n"
        f"Release {RELEASE} on {day}{commit_in(ROOT)}: {', '.join(machine.values())}.\n\n{tables}"
    )
    return f"<!-- {checksum(text)} -->\n{text}"


def commit_in(root: Path) -> str:
    """The stamp's words for the commit, if git knows it. What the report itself writes is no change of the code."""
    changes = "status", "--porcelain", "--", *_CODE, f":!{BREAK_EVEN}"
    try:
        commit, changed = (
            subprocess.run(
                ["git", *words], cwd=root, capture_output=True, text=True, check=True
            ).stdout.strip()
            for words in (("rev-parse", "--short=8", "HEAD"), changes)
        )
    except (OSError, subprocess.CalledProcessError):
        return ""
    return f", commit {commit}{' with changes' * bool(changed)}"


def checksum(text: str) -> str:
    return f"{zlib.crc32(text.encode()):08x}"


def fault_of(part: str, command: str, oldest_release: str) -> str | None:
    """Why a part of the page must be measured again with this command, if it must."""
    found = _STAMPED.fullmatch(part)
    if found is None:
        return "it lacks the report's stamp"
    if found["checksum"] != checksum(found["text"]):
        return "it was changed after the report wrote it"
    if found["command"] != command:
        return "it is of another command"
    if _numbers(found["release"]) < _numbers(oldest_release):
        return f"it is of release {found['release']}"
    return None


def _numbers(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]
