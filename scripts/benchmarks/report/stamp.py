"""The stamp of a set of figures: its checksum, machine, command, release, day and commit.

The commit is the one whose node ran. It only counts as a release if its changelog has no unreleased changes.

The checksum and the machine stand in a hidden comment. The page names its main machine once, and a part from another
machine ends with a visible note.

The checksum is no protection against fraud. It makes a test notice a figure that was typed in or corrected.
"""

import re
import subprocess
import zlib
from pathlib import Path
from typing import Final

from benchmarks.report.manual import BREAK_EVEN
from benchmarks.results import describe_machine
from cluster import ROOT
from quarkparsec.errors import InvalidInput

_CODE: Final = ("cluster", "quarkparsec", "genesis", "scripts")
_STAMPED: Final = re.compile(
    r"<!-- (?P<checksum>\w{8}) on (?P<machine>.+) -->\n"
    r"(?P<text>```sh\nscripts/bench (?P<command>.+?)(?: --commit \w+)?\n```\n\n"
    r"(?P<code>(?:Release|Unreleased code after) (?P<release>[\d.]+)),? on [\d-]+, "
    r"commit (?P<commit>\w+)(?P<changes> with changes)?\.\n(?s:.+))"
)
_EARLIER: Final = re.compile(r" --commit (\w+)$")
_MACHINE_NOTE: Final = re.compile(r"\*\*Measured on another machine:\*\* .*\n\n\Z")


def stamped(command: str, tables: str) -> str:
    """Return a part of the page: a stamp, followed by the `tables` that `command` has just measured."""
    facts = describe_machine()
    day = facts.pop("date").partition("T")[0]
    machine = ", ".join(facts.values())
    earlier = _EARLIER.search(command)
    commit = short_hash(ROOT, earlier[1] if earlier else "HEAD")
    changes = " with changes" if not earlier and _has_changes(ROOT) else ""
    origin = f"{_release_of(ROOT, commit)} on {day}, commit {commit}{changes}"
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


def code_of(part: str) -> str:
    """Return the words for the code that `part` has measured, such as "Release 0.11.0"."""
    match = _STAMPED.fullmatch(part)
    return match["code"] if match else ""


def commit_of(part: str) -> str | None:
    """Return the commit whose node `part` has measured, or None if it has no stamp."""
    match = _STAMPED.fullmatch(part)
    return match["commit"] if match else None


def short_hash(root: Path, commit: str) -> str:
    """Return the hash of `commit`. Raises InvalidInput unless it is in the history of what is checked out."""
    found = _git(
        root, "rev-parse", "--verify", "--short=8", "--end-of-options", f"{commit}^{{commit}}"
    )
    if _git(root, "rev-list", "--max-count=1", found, "^HEAD"):
        raise InvalidInput(
            f"{commit} isn't in the history of this checkout, so a reader couldn't find it"
        )
    return found


def require_committed(root: Path) -> None:
    """Raise InvalidInput if no commit has the code under `root`."""
    if _has_changes(root):
        raise InvalidInput(
            "commit the code first, because every table names the commit that it has measured"
        )


def _has_changes(root: Path) -> bool:
    """Return whether the code differs from the last commit. The report's own output counts as no change."""
    return bool(_git(root, "status", "--porcelain", "--", *_CODE, f":!{BREAK_EVEN}"))


def _release_of(root: Path, commit: str) -> str:
    headings = re.findall(r"^## (\S+)", _git(root, "show", f"{commit}:CHANGELOG.md"), re.MULTILINE)
    if headings[0] == "Unreleased":
        return f"Unreleased code after {headings[1]},"
    return f"Release {headings[0]}"


def _git(root: Path, *words: str) -> str:
    try:
        done = subprocess.run(["git", *words], cwd=root, capture_output=True, text=True)
    except FileNotFoundError:
        raise InvalidInput("the report needs git, because every table names its commit") from None
    if done.returncode:
        raise InvalidInput(f"git {' '.join(words)} has failed: {done.stderr.strip()}")
    return done.stdout.strip()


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
    if match["changes"]:
        return "it was measured with code that no commit has"
    if _numbers(match["release"]) < _numbers(oldest_release):
        return f"it was measured on release {match['release']}"
    return None


def _numbers(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]
