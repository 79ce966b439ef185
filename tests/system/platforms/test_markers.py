"""The markers in setup.cfg ask for a package exactly where its pinned version has a wheel."""

import configparser
import re
from typing import Final

import pytest
from environment import CONSTRAINTS, PYTHON, ROOT, pinned, requirements_of, versions_in
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from tests.system.platforms.environments import lower_bounds

X86, ARM, MAC = MACHINES = (("linux", "x86_64"), ("linux", "aarch64"), ("darwin", "arm64"))

WHEELS: Final = {
    "blake2b-py==0.4.0": (X86, MAC),
    "llvmlite==0.50.0": MACHINES,
    "mclbn256==1.3.5": (X86, MAC),
    "safe-pysha3==1.0.7": (X86, ARM),
}
"""The wheels that were published."""

LINES: Final = requirements_of(("test", "bench"))
REQUIREMENTS: Final = [Requirement(line) for line in pinned(LINES, versions_in(CONSTRAINTS))]


def pin(requirement: Requirement) -> str:
    return f"{canonicalize_name(requirement.name)}{requirement.specifier}"


@pytest.mark.parametrize("machine", MACHINES, ids="-".join)
def test_a_machine_gets_every_accelerator_with_a_wheel(machine: tuple[str, str]) -> None:
    there = {"sys_platform": machine[0], "platform_machine": machine[1]}
    chosen = {pin(each) for each in REQUIREMENTS if each.marker and each.marker.evaluate(there)}
    assert chosen == {name for name, machines in WHEELS.items() if machine in machines}


@pytest.mark.parametrize("line", LINES, ids=lambda line: Requirement(line).name)
def test_the_constraints_pin_a_version_that_the_requirement_allows(line: str) -> None:
    requirement = Requirement(line)
    assert versions_in(CONSTRAINTS)[canonicalize_name(requirement.name)] in requirement.specifier


def test_every_range_begins_with_a_lower_bound_that_gets_tested() -> None:
    for line in pinned(requirements_of(()), lower_bounds()):
        assert [each.operator for each in Requirement(line).specifier] == ["=="], line


@pytest.mark.parametrize(("machine", "oldest"), [(X86, "0.46"), (ARM, "0.48"), (MAC, "0.48")])
def test_only_arm_needs_an_llvm_that_asks_before_it_uses_sve(
    machine: tuple[str, str], oldest: str
) -> None:
    there = {"sys_platform": machine[0], "platform_machine": machine[1]}
    ranges = [Requirement(line) for line in LINES if line.startswith("llvmlite")]
    chosen = [pin(line) for line in ranges if line.marker and line.marker.evaluate(there)]
    assert chosen == [f"llvmlite>={oldest}"]
    assert lower_bounds(there)["llvmlite"] == oldest


def test_the_classifiers_and_the_version_file_name_the_python_that_the_scripts_accept() -> None:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(ROOT / "setup.cfg")
    assert re.findall(r"Python :: (3\.\d+)", parser["metadata"]["classifiers"]) == [PYTHON]
    assert (ROOT / ".python-version").read_text() == f"{PYTHON}\n"


def test_pip_accepts_only_the_python_that_the_scripts_accept() -> None:
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(ROOT / "setup.cfg")
    accepted = SpecifierSet(parser["options"]["python_requires"])
    versions = [f"3.{minor}" for minor in range(8, 30)]
    assert [each for each in versions if f"{each}.1" in accepted] == [PYTHON]
