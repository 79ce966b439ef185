"""Gets what the benchmarks need from npm. It goes into the Python environment, and none of its scripts runs."""

import shutil
import subprocess
import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import orjson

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


def packed(package: str, *, without_npm: str) -> Path:
    """Return the archive of `[@scope/]name@version`, which is fetched if it is missing. Raises Unavailable."""
    name = package.removeprefix("@").replace("/", "-").replace("@", "-")
    archive = Path(sys.prefix) / f"{name}.tgz"
    if not archive.exists():
        with TemporaryDirectory(dir=archive.parent) as folder:  # half a file must not stay
            run_npm("pack", package, f"--pack-destination={folder}", without_npm=without_npm)
            (Path(folder) / archive.name).replace(archive)
    return archive


def file_in(archive: Path, name: str) -> bytes:
    """Return the contents of the file `name` in a package's `archive`. Raises Unavailable."""
    with tarfile.open(archive) as opened:
        file = opened.extractfile(f"package/{name}")
        if file is None:
            raise Unavailable(f"{archive} has no file {name}; delete it")
        return file.read()


def artifact_in(archive: Path, artifact: str) -> Any:
    """Return the compiler's JSON file `artifact` in a package's `archive`. Raises Unavailable."""
    return orjson.loads(file_in(archive, artifact))


def bytecode_in(archive: Path, artifact: str) -> bytes:
    """Return the creation code in a compiler's JSON file within a package. Raises Unavailable."""
    code = artifact_in(archive, artifact)["bytecode"]
    text = code if isinstance(code, str) else code["object"]  # the second form is forge's
    return bytes.fromhex(text.removeprefix("0x"))
