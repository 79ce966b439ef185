"""Builds the package: an sdist of the files that the Dockerfile gets, and a wheel of that. Nothing is downloaded."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import ROOT


def build_wheel(folder):
    """The path of the wheel, which is put into `folder`."""
    rules = (ROOT / "cluster/deploy/Dockerfile.dockerignore").read_text()
    with tempfile.TemporaryDirectory() as source:
        files = re.findall(r"^!(.+)", rules, re.MULTILINE)
        subprocess.run(["cp", "--archive", "--parents", *files, source], cwd=ROOT, check=True)
        program = f"import setuptools.build_meta as b; b.build_sdist('{folder}')"
        subprocess.run([sys.executable, "-c", program], cwd=source, check=True)
        assert not list(Path(source).glob("*.egg-info")), "it would break a checkout's tests"
    flags = ("--no-deps", "--no-index", "--no-cache-dir", "--no-build-isolation")
    command = [sys.executable, "-m", "pip", "wheel", *flags, *folder.glob("*.tar.gz")]
    subprocess.run(command, cwd=folder, check=True)
    return next(folder.glob("*.whl"))
