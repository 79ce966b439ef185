"""The README's first command, in a fresh copy of the tree, up to a payment. It downloads the packages.

QUARKPARSEC_PYTHONS may have the paths of interpreters, separated by colons. Otherwise, that of the tests is used.
"""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest
from environment import PYTHON

from cluster import ROOT
from tests.patience import PATIENCE_S
from tests.system.platforms.using import output_of, pay_and_call, wait_for_url
from tests.system.processes.running_cluster import RunningCluster

INTERPRETERS: Final = (
    os.environ.get("QUARKPARSEC_PYTHONS") or str(Path(sys.executable).resolve())
).split(":")
TREE: Final = ("README.md", "setup.cfg", "cluster", "genesis", "quarkparsec", "scripts")

pytestmark = pytest.mark.processes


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


@pytest.mark.parametrize("number", range(len(INTERPRETERS)))
def test_the_first_command_leads_to_a_payment(number: int, tmp_path: Path) -> None:
    """The node then goes on without any accelerator, which no supported machine lacks all of."""
    python = INTERPRETERS[number]
    output_of(["cp", "--archive", *TREE, tmp_path], cwd=ROOT)
    ours = ("PYTHON", "ETH_HASH")
    variables = {name: text for name, text in os.environ.items() if not name.startswith(ours)}

    def run(arguments: Sequence[str]) -> str:
        return output_of([python, *arguments], cwd=tmp_path, env=variables)

    with first_command(python, tmp_path, variables) as url:
        pay_and_call(run, ["scripts/send.py"], url)
    assert (tmp_path / ".venv" / "lib" / f"python{PYTHON}").is_dir()
    assert not re.search(
        "can't be loaded|plain interpreter|signatures is slow",
        (tmp_path / "console.log").read_text(),
    )
    accelerators = ["blake2b-py", "btclib-secp256k1", "mclbn256", "safe-pysha3"]
    output_of([tmp_path / ".venv/bin/python", "-m", "pip", "uninstall", "--yes", *accelerators])
    (tmp_path / "data").rename(tmp_path / "first")
    with first_command(python, tmp_path, variables) as url:
        pay_and_call(run, ["scripts/send.py"], url)
