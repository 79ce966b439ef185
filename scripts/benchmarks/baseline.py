"""A copy of the node's code: that of another commit, or the present one, which may then be edited meanwhile."""

import compileall
import io
import shutil
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from benchmarks.local_cluster import scratch_folder
from cluster import ROOT
from quarkparsec.errors import InvalidInput, Unavailable

FOLDERS: Final = ("cluster", "quarkparsec", "genesis")


@contextmanager
def checked_out(commit: str | None) -> Iterator[Path]:
    """Provide a temporary folder with the node's code at `commit`, or as it is. Raises InvalidInput, Unavailable."""
    with scratch_folder() as folder:
        if commit is None:
            for name in FOLDERS:
                shutil.copytree(ROOT / name, folder / name, symlinks=True)
        else:
            with tarfile.open(fileobj=io.BytesIO(archive_of(commit))) as archive:
                archive.extractall(folder, filter="data")
        compileall.compile_dir(folder, quiet=1)  # or else each of its processes does it
        yield folder


def archive_of(commit: str) -> bytes:
    """Return a tar file of the node's code at `commit`. Raises InvalidInput, Unavailable."""
    command = ["git", "archive", "--end-of-options", commit, *FOLDERS]
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    except FileNotFoundError:
        raise Unavailable("a baseline needs git") from None
    if done.returncode:
        raise InvalidInput(f"cannot check out {commit}: {done.stderr.decode().strip()}")
    return done.stdout
