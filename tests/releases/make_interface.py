"""Lists what programs rely on in a release: commands, flags, methods, fields and metrics, one in each line.

    python -m tests.releases.make_interface COMMIT [PORT]

writes the list of a commit to `interfaces/`. `listing.py` makes it, with the code of that commit.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

from tests.cluster.free_port import free_cluster_port
from tests.releases.last_release import check_out

LISTS = Path(__file__).with_name("interfaces")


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


def main(commit, port=0):
    with tempfile.TemporaryDirectory() as folder:
        lines = interface_of(check_out(Path(folder), commit), port)
    (LISTS / f"{commit[:7]}.txt").write_text("".join(f"{line}\n" for line in sorted(lines)))


if __name__ == "__main__":
    main(*sys.argv[1:])
