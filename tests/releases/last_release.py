"""The code of the last release, from git."""

import compileall
import io
import subprocess
import tarfile

import pytest

from tests.processes.running_cluster import ROOT

COMMIT, OLD = "edd686bed4cee2a14d6b28c5097cf4e32c8bbad5", "0.3.0"
LAUNCH = "from cluster.local.launcher import main; main()"
"""The release's scripts would install its packages."""


def check_out(folder, commit=COMMIT):
    """Skips the test if git doesn't have it."""
    command = ["git", "archive", commit, "cluster", "quarkparsec", "genesis", "scripts"]
    try:
        packed = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout
    except (FileNotFoundError, subprocess.CalledProcessError):
        pytest.skip(f"needs git, and a clone that has commit {commit[:8]}")
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        archive.extractall(folder, filter="data")
    compileall.compile_dir(folder, quiet=1)  # or else each of twelve processes does it
    return folder
