"""Lists what programs rely on in a release: commands, flags, methods, fields, metrics and Python names.

    PYTHONPATH=scripts python -m tests.releases.make_interface COMMIT [PORT]

writes the three lists of a commit to `interfaces/`. `listing.py` and `python_listing.py` make them, with the code of
that commit. The Python names are those of today's promised ones that it has, so run this right after the release.
The list of their uses has only the lines that no earlier release has.
"""

import re
import subprocess
import sys
import tempfile
from itertools import takewhile
from pathlib import Path

from references.python_names import promised_names

from cluster import ROOT
from tests.cluster.free_port import free_cluster_port
from tests.releases.last_release import check_out

LISTS = Path(__file__).with_name("interfaces")
_HEADINGS = re.findall(
    r"^## ([\d.]+) \(commit (\w{7})", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE
)
RELEASES = dict(reversed(_HEADINGS))
"""The commit of each release in the changelog, as its lists are named. The oldest is first."""


def interface_of(code, port=0):
    """The lines for the checkout in the folder `code`."""
    command = [
        sys.executable,
        Path(__file__).with_name("listing.py"),
        str(port or free_cluster_port()),
    ]
    done = subprocess.run(command, cwd=code, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return set(done.stdout.splitlines())


def python_names_of(code, *options):
    """The lines for the promised names that the checkout in the folder `code` has."""
    command = [sys.executable, Path(__file__).with_name("python_listing.py"), *options]
    names = "\n".join(promised_names())
    return subprocess.check_output(command, cwd=code, input=names, text=True).splitlines()


def new_uses_of(code, commit):
    """List the attributes and signatures of a release's promised names that no earlier release had."""
    lines = set(python_names_of(code, "--uses"))
    for earlier in takewhile(lambda listed: listed != commit[:7], RELEASES.values()):
        if (path := LISTS / f"{earlier}-uses.txt").exists():
            lines -= set(path.read_text().splitlines())
    return lines


def main(commit, port=0):
    with tempfile.TemporaryDirectory() as folder:
        code = check_out(Path(folder), commit)
        lists = {
            "": interface_of(code, port),
            "-python": python_names_of(code),
            "-uses": new_uses_of(code, commit),
        }
    for suffix, lines in lists.items():
        (LISTS / f"{commit[:7]}{suffix}.txt").write_text(
            "".join(f"{line}\n" for line in sorted(lines))
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
