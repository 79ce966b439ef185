"""The wheel installs beside other tools for Ethereum, and the manual's examples pass there, with their plugins on."""

import os
import subprocess

import pytest
from environment import versions_in

from tests.cluster.testing.manual import example_under
from tests.system.platforms.environments import VERSIONS, create
from tests.wheel import build_wheel

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    return build_wheel(tmp_path_factory.mktemp("wheel"))


@pytest.mark.parametrize(
    ("name", "command", "heading"),
    [
        ("ape", ["ape", "test"], "### Ape"),
        ("titanoboa", ["pytest"], "### titanoboa"),
        ("brownie", ["pytest"], None),
    ],
    ids=["ape", "titanoboa", "brownie"],
)
def test_the_manuals_examples_pass_beside(name, command, heading, wheel, tmp_path):
    versions = versions_in(VERSIONS / f"{name}.txt")
    python = create(tmp_path / "venv", [wheel, next(iter(versions)), "pytest", "web3"], versions)
    tests = tmp_path / "project" / "tests"
    tests.mkdir(parents=True)
    (tests / "test_web3.py").write_text(example_under("## In Python's tests"))
    if heading:
        (tests / "test_tool.py").write_text(example_under(heading))
    done = subprocess.run(
        [python.with_name(command[0]), *command[1:]],
        cwd=tests.parent,
        # Nothing of this run or of the checkout gets in, and the tools keep their files in the home.
        env={"PATH": os.environ["PATH"], "HOME": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{3 if heading else 2} passed" in done.stdout
