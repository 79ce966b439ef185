"""The code of another commit, to measure it in turn with the present one."""

from __future__ import annotations

import compileall
import io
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
def checked_out(commit: str) -> Iterator[Path]:
    """Provide a temporary folder with the node's code at `commit`. Raises InvalidInput, Unavailable."""
    command = ["git", "archive", "--end-of-options", commit, *FOLDERS]
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    except FileNotFoundError:
        raise Unavailable("a baseline needs git") from None
    if done.returncode:
        raise InvalidInput(f"cannot check out {commit}: {done.stderr.decode().strip()}")
    with scratch_folder() as folder:
        with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
            archive.extraction_filter = getattr(tarfile, "data_filter", None)  # since 3.11.4
            archive.extractall(folder)  # noqa: S202 - the repository's own files
        compileall.compile_dir(folder, quiet=1)  # or else each of its processes does it
        yield folder
