"""The markers in setup.cfg ask for a package exactly where its pinned version has a wheel."""

from __future__ import annotations

import configparser
import re
from itertools import product
from typing import Final

import pytest
from environment import CONSTRAINTS, PYTHONS, ROOT, pinned, requirements_of, versions_in
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from tests.system.platforms.environments import lower_bounds

X86, ARM, MAC = MACHINES = (("linux", "x86_64"), ("linux", "aarch64"), ("darwin", "arm64"))

WHEELS: Final = {
    "blake2b-py==0.4.0": set(product((X86, MAC), PYTHONS)),
    "btclib-secp256k1==0.8.0.13": set(product(MACHINES, ("3.14",))),  # where coincurve has none
    "coincurve==21.0.0": set(product(MACHINES, ("3.11", "3.12", "3.13"))),
    "llvmlite==0.50.0": set(product(MACHINES, PYTHONS)),
    "mclbn256==1.3.5": set(product((X86, MAC), PYTHONS)),
    "pyrevm==0.3.7": set(product((X86, MAC), ("3.11", "3.12"))),
    "safe-pysha3==1.0.7": set(product((X86, ARM), PYTHONS)),
}
BINDINGS: Final = {
    "plyvel==1.5.1": set(product((X86,), ("3.11", "3.12"))),
    "plyvel-next==2.1.2": set(product(MACHINES, ("3.12", "3.13", "3.14"))),
    "plyvel-ci==1.5.1": set(product(MACHINES, ("3.11",))),
}
"""The wheels that were published. The first binding that has one is the right one."""

LINES: Final = requirements_of(("test", "bench"))
REQUIREMENTS: Final = [Requirement(line) for line in pinned(LINES, versions_in(CONSTRAINTS))]


def pin(requirement: Requirement) -> str:
    return f"{canonicalize_name(requirement.name)}{requirement.specifier}"


@pytest.mark.parametrize("python", PYTHONS)
@pytest.mark.parametrize("machine", MACHINES, ids="-".join)
def test_a_machine_gets_every_accelerator_with_a_wheel_and_one_binding(
    machine: tuple[str, str], python: str
) -> None:
    there = {"sys_platform": machine[0], "platform_machine": machine[1], "python_version": python}
    chosen = {pin(each) for each in REQUIREMENTS if each.marker and each.marker.evaluate(there)}
    accelerators = {name for name, wheels in WHEELS.items() if (machine, python) in wheels}
    binding = next(name for name, wheels in BINDINGS.items() if (machine, python) in wheels)
    assert chosen == accelerators | {binding}


@pytest.mark.parametrize("line", LINES, ids=lambda line: Requirement(line).name)
def test_the_constraints_pin_a_version_that_the_requirement_allows(line: str) -> None:
    requirement = Requirement(line)
    assert versions_in(CONSTRAINTS)[canonicalize_name(requirement.name)] in requirement.specifier


def test_every_range_begins_with_a_lower_bound_that_gets_tested() -> None:
    for line in pinned(requirements_of(()), lower_bounds()):
        assert [each.operator for each in Requirement(line).specifier] == ["=="], line


@pytest.mark.parametrize(("machine", "oldest"), [(X86, "0.45"), (ARM, "0.48"), (MAC, "0.48")])
def test_only_arm_needs_an_llvm_that_asks_before_it_uses_sve(
    machine: tuple[str, str], oldest: str
) -> None:
    there = {"sys_platform": machine[0], "platform_machine": machine[1]}
    ranges = [Requirement(line) for line in LINES if line.startswith("llvmlite")]
    chosen = [pin(line) for line in ranges if line.marker and line.marker.evaluate(there)]
    assert chosen == [f"llvmlite>={oldest}"]
    assert lower_bounds(there)["llvmlite"] == oldest


def test_the_classifiers_name_the_pythons_that_the_scripts_accept() -> None:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(ROOT / "setup.cfg")
    assert re.findall(r"Python :: (3\.\d+)", parser["metadata"]["classifiers"]) == sorted(PYTHONS)


def test_pip_accepts_only_the_pythons_that_the_scripts_accept() -> None:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(ROOT / "setup.cfg")
    accepted = SpecifierSet(parser["options"]["python_requires"])
    versions = [f"3.{minor}" for minor in range(8, 30)]
    assert [each for each in versions if f"{each}.1" in accepted] == sorted(PYTHONS)
