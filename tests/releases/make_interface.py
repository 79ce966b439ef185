"""Lists what programs rely on in a release: commands, flags, methods, fields, metrics and Python names.

    PYTHONPATH=scripts python -m tests.releases.make_interface COMMIT [PORT]

writes the three lists of a commit to `interfaces/`. `listing.py` and `python_listing.py` make them, with the code of
that commit. The Python names are those of today's promised ones that it has, so run this right after the release.

A file holds only the differences from the release before: the new lines, and after "- " those that are gone. So it is
empty if nothing has changed. No use of a Python name is ever taken off its list.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from references.python_names import promised_names

from cluster import ROOT
from tests.cluster.free_port import free_cluster_port
from tests.releases.last_release import check_out

LISTS = Path(__file__).with_name("interfaces")
_HEADINGS = re.findall(
    r"^## ([\d.]+) .*\(commit (\w{7})", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE
)
RELEASES = dict(reversed(_HEADINGS))
"""The commit of each release in the changelog, as its lists are named. The oldest is first."""

INTERFACE, PYTHON_NAMES, PYTHON_USES = "", "-python", "-uses"
"""The kinds of lists, as the suffixes of their files."""
FIRST_RELEASES = {INTERFACE: "0.1.0", PYTHON_NAMES: "0.3.0", PYTHON_USES: "0.3.0"}
"""The oldest release that has each kind of list."""
REMOVED = "- "


def releases_with(kind):
    """Return the releases that have a list of this `kind`, oldest first."""
    releases = list(RELEASES)
    return releases[releases.index(FIRST_RELEASES[kind]) :]


def read_list(release, kind):
    """Return all lines of the list of this `kind` for `release`, by applying the files up to its own."""
    releases, lines = releases_with(kind), set()
    for earlier in releases[: releases.index(release) + 1]:
        for line in _path(earlier, kind).read_text().splitlines():
            if line.startswith(REMOVED):
                lines.remove(line.removeprefix(REMOVED))
            else:
                lines.add(line)
    return lines


def write_list(release, kind, lines):
    """Store the set `lines` as the list of this `kind` for `release`, whose predecessors must have theirs."""
    releases = releases_with(kind)
    position = releases.index(release)
    before = read_list(releases[position - 1], kind) if position else set()
    removed = [] if kind == PYTHON_USES else sorted(before - lines)
    changes = [*(REMOVED + line for line in removed), *sorted(lines - before)]
    _path(release, kind).write_text("".join(f"{line}\n" for line in changes))


def _path(release, kind):
    return LISTS / f"{RELEASES[release]}{kind}.txt"


def interface_of(code, port=0):
    """List the interface of the checkout in the folder `code`, with a chain on `port` or on a free one."""
    command = [
        sys.executable,
        Path(__file__).with_name("listing.py"),
        str(port or free_cluster_port()),
    ]
    done = subprocess.run(command, cwd=code, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return set(done.stdout.splitlines())


def python_names_of(code, *options):
    """List the promised names that the checkout in the folder `code` has. `options` go to `python_listing.py`."""
    command = [sys.executable, Path(__file__).with_name("python_listing.py"), *options]
    names = "\n".join(promised_names())
    return set(subprocess.check_output(command, cwd=code, input=names, text=True).splitlines())


def main(commit, port=0):
    """Write the lists of the release that the changelog names for `commit`."""
    release = {listed: release for release, listed in RELEASES.items()}.get(commit[:7])
    if release is None:
        sys.exit(f"CHANGELOG.md names no release with the commit {commit}")
    with tempfile.TemporaryDirectory() as folder:
        code = check_out(Path(folder), commit)
        lists = {
            INTERFACE: interface_of(code, port),
            PYTHON_NAMES: python_names_of(code),
            PYTHON_USES: python_names_of(code, "--uses"),
        }
    for kind, lines in lists.items():
        if release in releases_with(kind):
            write_list(release, kind, lines)


if __name__ == "__main__":
    main(*sys.argv[1:])
