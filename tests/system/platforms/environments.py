"""Virtual environments with other versions than those of scripts/constraints.txt, made by uv.

A file in versions/ lists the differences. Every package has a pinned version, so a new release changes no result.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

from environment import CONSTRAINTS, KEEP, RANGE, canonical, pinned, requirements_of, versions_in
from packaging.requirements import Requirement

VERSIONS = Path(__file__).parent / "versions"


def lower_bounds(machine=None):
    """By package, for those that have a range in setup.cfg. Of several ranges, that counts whose marker holds for
    `machine`, or else for this one."""

    def applies(line):
        marker = Requirement(line).marker
        return marker is None or marker.evaluate(machine)

    found = map(RANGE.match, sorted(requirements_of(()), key=applies))
    return {canonical(each[1]): each[2] for each in found if each}


def create_lowest(folder):
    """An environment for the tests, with the oldest versions that setup.cfg allows. Returns its Python."""
    versions = lower_bounds() | versions_in(VERSIONS / "lowest.txt")
    # Only the names and markers, since some tools of the tests go back as well.
    tools = [each.replace("==", ">=", 1) for each in requirements_of(("test", "bench"))]
    return create(folder, pinned(tools, versions_in(CONSTRAINTS) | versions), versions)


def create(folder, requirements, differences):
    """An environment with these packages. Returns its Python."""
    versions, pins = versions_in(CONSTRAINTS) | differences, folder / "versions.txt"
    uv("venv", "--python", sys.executable, folder)
    (folder / KEEP).touch()
    pins.write_text("".join(f"{name}=={version}\n" for name, version in versions.items()))
    limits = ("--constraints", pins, "--build-constraints", CONSTRAINTS)
    uv("pip", "install", "--python", folder, *limits, *requirements)
    listed = json.loads(uv("pip", "list", "--python", folder, "--format", "json"))
    loose = {canonical(each["name"]) for each in listed} - {*versions, "quarkparsec"}
    assert not loose, f"these need a pinned version: {sorted(loose)}"
    return folder / "bin" / "python"


def uv(*arguments):
    """Run uv, and return what it prints."""
    # uv reads neither pip's settings nor, unless told to, the system's certificates.
    settings = {"UV_SYSTEM_CERTS": "1"}
    if index := os.environ.get("PIP_INDEX_URL"):
        settings["UV_DEFAULT_INDEX"] = index
    command = [sys.executable, "-m", "uv", *arguments]
    done = subprocess.run(command, env=settings | os.environ, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout
