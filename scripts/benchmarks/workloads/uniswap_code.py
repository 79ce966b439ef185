"""Uniswap's published bytecode. It has its own licences, so it is fetched from npm when it is first needed."""

from __future__ import annotations

import sys
import tarfile
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import orjson

from benchmarks.npm import run_npm
from quarkparsec.errors import Unavailable

VERSIONS: Final = {
    "v2-core": "1.0.1",
    "v2-periphery": "1.1.0-beta.0",
    "v3-core": "1.0.1",
    "v3-periphery": "1.4.4",
}


def install_uniswap() -> None:
    """Fetch the packages that are missing, without their dependencies. Raises Unavailable."""
    for package, version in VERSIONS.items():
        archive = _archive(package)
        if archive.exists():
            continue
        with TemporaryDirectory(dir=archive.parent) as folder:  # half a file must not stay
            run_npm(
                "pack",
                f"@uniswap/{package}@{version}",
                f"--pack-destination={folder}",
                without_npm="the swaps need Uniswap's contracts; install Node.js with npm",
            )
            (Path(folder) / archive.name).replace(archive)


@cache
def creation_code(package: str, name: str) -> bytes:
    """The code of a contract in a package, which is fetched if it is missing. Raises Unavailable."""
    install_uniswap()
    folder = "build" if package.startswith("v2") else f"artifacts/contracts/{name}.sol"
    with tarfile.open(_archive(package)) as archive:
        file = archive.extractfile(f"package/{folder}/{name}.json")
        if file is None:
            raise Unavailable(f"{_archive(package)} has no contract {name}; delete it")
        return bytes.fromhex(orjson.loads(file.read())["bytecode"].removeprefix("0x"))


def _archive(package: str) -> Path:
    return Path(sys.prefix) / f"uniswap-{package}-{VERSIONS[package]}.tgz"
