"""The code of earlier releases, from git."""

import compileall
import io
import subprocess
import tarfile

from tests.needs import HISTORY
from tests.system.processes.running_cluster import ROOT

LAST, EARLIER, OLD = "0.11.0", "0.9.0", "0.3.0"
"""The release that is upgraded while it runs, and two earlier ones that follow this one or are followed."""
REVISIONS = {LAST: 6, EARLIER: 4, OLD: 0}
PROTOCOLS = {LAST: 13}
COMMITS = {
    LAST: "877cefe4475c7e9e0d2c648aa0d6763ac9fe0282",
    EARLIER: "076984256fa2dbe227059fbaae093642e7734875",
    OLD: "edd686bed4cee2a14d6b28c5097cf4e32c8bbad5",
}
LAUNCH = "from cluster.local.launcher import main; main()"
"""The release's scripts would install its packages."""


def check_out(folder, commit):
    """Skips the test if git doesn't have it."""
    command = ["git", "archive", commit, "cluster", "quarkparsec", "genesis", "scripts"]
    try:
        packed = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except FileNotFoundError, subprocess.CalledProcessError:
        HISTORY.skip(f"commit {commit[:8]}")
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        archive.extractall(folder, filter="data")
    compileall.compile_dir(folder, quiet=1)  # or else each of twelve processes does it
    return folder
