"""The stamp of a set of figures: its checksum, its command, its release, its day and its machine.

The checksum is no protection against fraud. It makes a test notice a figure that was typed in or corrected.
"""

from __future__ import annotations

import re
import zlib
from typing import Final

from benchmarks.results import describe_machine
from quarkparsec.versions import RELEASE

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
        f"Release {RELEASE} on {day}: {', '.join(machine.values())}.\n\n{tables}"
    )
    return f"<!-- {checksum(text)} -->\n{text}"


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
    return [int(each) for each in release.split(".")]
