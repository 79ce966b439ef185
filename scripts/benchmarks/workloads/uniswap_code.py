"""Uniswap's published bytecode. It has its own licences, so it is fetched from npm when it is first needed."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Any, Final

from benchmarks.npm import artifact_in, bytecode_in, packed

VERSIONS: Final = {
    "v2-core": "1.0.1",
    "v2-periphery": "1.1.0-beta.0",
    "v3-core": "1.0.1",
    "v3-periphery": "1.4.4",
}


def install_uniswap() -> None:
    """Fetch the packages that are missing, without their dependencies. Raises Unavailable."""
    for package in VERSIONS:
        _archive(package)


@cache
def creation_code(package: str, name: str) -> bytes:
    """Return the code of a contract in a package, which is fetched if it is missing. Raises Unavailable."""
    folder = "build" if package.startswith("v2") else f"artifacts/contracts/{name}.sol"
    return bytecode_in(_archive(package), f"{folder}/{name}.json")


@cache
def deployed_v2(package: str, name: str) -> Any:
    """Return solc's `deployedBytecode` of a contract of v2: its code, and where its immutables are.

    Raises Unavailable.
    """
    return artifact_in(_archive(package), f"build/{name}.json")["evm"]["deployedBytecode"]


def _archive(package: str) -> Path:
    advice = "the swaps need Uniswap's contracts; install Node.js with npm"
    return packed(f"@uniswap/{package}@{VERSIONS[package]}", without_npm=advice)
