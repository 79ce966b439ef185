"""Gets what the benchmarks need from npm. It goes into the Python environment, and none of its scripts runs."""

from __future__ import annotations

import shutil
import subprocess

from quarkparsec.errors import Unavailable


def run_npm(command: str, package: str, *options: str, without_npm: str) -> None:
    """Install or pack a package. Raises Unavailable, with the words `without_npm` if there is no npm."""
    npm = shutil.which("npm")
    if npm is None:
        raise Unavailable(without_npm)
    words = [npm, command, "--ignore-scripts", "--no-audit", *options, package]
    done = subprocess.run(words, capture_output=True, text=True)
    if done.returncode:
        raise Unavailable(f"npm can't {command} {package}:\n{done.stderr.strip()}")
