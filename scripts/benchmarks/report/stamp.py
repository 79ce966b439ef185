"""The stamp of a set of figures: its checksum, machine, command, release, day and commit.

The checksum and the machine stand in a hidden comment. The page names its main machine once, and a part from another
machine ends with a visible note.

The checksum is no protection against fraud. It makes a test notice a figure that was typed in or corrected.
"""

from __future__ import annotations

import re
import subprocess
import zlib
from pathlib import Path
from typing import Final

from benchmarks.report.manual import BREAK_EVEN
from benchmarks.results import describe_machine
from cluster import ROOT
from quarkparsec.versions import RELEASE

_CODE: Final = ("cluster", "quarkparsec", "genesis", "scripts")
_STAMPED: Final = re.compile(
    r"<!-- (?P<checksum>\w{8}) on (?P<machine>.+) -->\n"
    r"(?P<text>```sh\nscripts/bench (?P<command>.+)\n```\n\nRelease (?P<release>[\d.]+) on (?s:.+))"
)
_MACHINE_NOTE: Final = re.compile(r"\*\*Measured on another machine:\*\* .*\n\n\Z")


def stamped(command: str, tables: str) -> str:
    """Return a part of the page: a stamp, followed by the `tables` that `command` has just measured."""
    facts = describe_machine()
    day = facts.pop("date").partition("T")[0]
    machine = ", ".join(facts.values())
    origin = f"Release {RELEASE} on {day}{commit_in(ROOT)}"
    text = f"```sh\nscripts/bench {command}\n```\n\n{origin}.\n\n{tables}"
    return f"<!-- {checksum(machine + text)} on {machine} -->\n{text}"


def machine_of(part: str) -> str | None:
    """Return the machine on which `part` was measured, or None if it has no stamp."""
    match = _STAMPED.fullmatch(part)
    return match["machine"] if match else None


def with_machine_note(part: str, main_machine: str | None) -> str:
    """Return `part` with a visible note if it wasn't measured on `main_machine`, and otherwise without one."""
    part, machine = _MACHINE_NOTE.sub("", part), machine_of(part)
    if machine in (None, main_machine):
        return part
    return f"{part}**Measured on another machine:** {machine}.\n\n"


def commit_in(root: Path) -> str:
    """Return the stamp's clause for the commit, or "" without git. The report's own output counts as no change."""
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


def find_stamp_error(part: str, command: str, oldest_release: str) -> str | None:
    """Return why `part` must be measured again with `command`, or None if its figures may stay."""
    match = _STAMPED.fullmatch(_MACHINE_NOTE.sub("", part))
    if match is None:
        return "it lacks the report's stamp"
    if match["checksum"] != checksum(match["machine"] + match["text"]):
        return "it was changed after the report wrote it"
    if match["command"] != command:
        return "it was measured with another command"
    if _numbers(match["release"]) < _numbers(oldest_release):
        return f"it was measured on release {match['release']}"
    return None


def _numbers(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]
