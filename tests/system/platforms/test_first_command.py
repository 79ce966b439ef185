"""The README's first command, in a fresh copy of the tree, up to a payment. It downloads the packages.

QUARKPARSEC_PYTHONS has the paths of interpreters, separated by colons. The oldest and the newest supported one must
be among them.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest
from environment import PYTHONS

from cluster import ROOT
from tests import needs
from tests.patience import PATIENCE_S
from tests.system.platforms.using import output_of, pay_and_call, wait_for_url
from tests.system.processes.running_cluster import RunningCluster

INTERPRETERS: Final = [
    path for path in os.environ.get("QUARKPARSEC_PYTHONS", "").split(":") if path
]
TREE: Final = ("README.md", "setup.cfg", "cluster", "genesis", "quarkparsec", "scripts")

pytestmark = [
    pytest.mark.processes,
    needs.PYTHONS.unless(INTERPRETERS),
]


def interpreter(version: str) -> str:
    found = [path for path in INTERPRETERS if f" {version}." in output_of([path, "--version"])]
    assert found, f"QUARKPARSEC_PYTHONS has no Python {version}"
    return found[0]


@contextmanager
def first_command(python: str, tree: Path, variables: dict[str, str]) -> Iterator[str]:
    """The URL of its chain."""
    script = re.findall(r"^python3 (scripts/\S+)", (tree / "README.md").read_text(), re.MULTILINE)[
        0
    ]
    ports, console = RunningCluster(tree / "data"), tree / "console.log"
    command = [python, script, "--port", str(ports.port), "--admin-port", str(ports.admin_port)]
    command += ["--start-timeout-s", str(PATIENCE_S)]
    with (
        console.open("wb") as log,
        subprocess.Popen(command, cwd=tree, env=variables, stdout=log, stderr=log) as launcher,
    ):
        try:
            wait_for_url(launcher, console, ports.url)
            yield ports.url
        finally:
            launcher.send_signal(signal.SIGINT)
    assert launcher.returncode == 0
    assert not re.search("Traceback|Warning", console.read_text()), console.read_text()


@pytest.mark.parametrize("version", [min(PYTHONS), max(PYTHONS)])
def test_the_first_command_leads_to_a_payment(version: str, tmp_path: Path) -> None:
    """The oldest Python then goes on without any accelerator, which no supported machine lacks all of."""
    python = interpreter(version)
    output_of(["cp", "--archive", *TREE, tmp_path], cwd=ROOT)
    ours = ("PYTHON", "ETH_HASH")
    variables = {name: text for name, text in os.environ.items() if not name.startswith(ours)}

    def run(arguments: Sequence[str]) -> str:
        return output_of([python, *arguments], cwd=tmp_path, env=variables)

    with first_command(python, tmp_path, variables) as url:
        pay_and_call(run, ["scripts/send.py"], url)
    assert (tmp_path / ".venv" / "lib" / f"python{version}").is_dir()
    assert not re.search(
        "can't be loaded|plain interpreter|signatures is slow",
        (tmp_path / "console.log").read_text(),
    )
    if version == min(PYTHONS):
        accelerators = ["blake2b-py", "coincurve", "mclbn256", "safe-pysha3"]
        output_of(
            [tmp_path / ".venv/bin/python", "-m", "pip", "uninstall", "--yes", *accelerators]
        )
        (tmp_path / "data").rename(tmp_path / "first")
        with first_command(python, tmp_path, variables) as url:
            pay_and_call(run, ["scripts/send.py"], url)
