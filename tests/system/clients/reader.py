"""Follows a page of the manual as its reader would: types each block of commands, and compares what it prints.

A block of `text` after the commands shows their output. There, `…` stands for anything, and a table may be padded
differently. Commands whose first line says that they keep running get their own terminal, until the page ends.
"""

import os
import re
import signal
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

from tests.cluster.free_port import free_cluster_port
from tests.command import install_command
from tests.patience import PATIENCE_S, wait_for
from tests.system.clients.toolbox import Toolbox, run

STEP: Final = re.compile(
    r"^```sh\n(.+?)^```\n(?:\n```text\n(.+?)^```\n)?", re.MULTILINE | re.DOTALL
)

_MEMORY: Final = ".shell"
"""The file that carries variables and functions from one block of commands to the next."""


def follow(page: str, folder: Path, toolbox: Toolbox) -> int:
    """Do all steps of a page in an empty folder, on free ports. Returns how many outputs were compared."""
    environment = _environment(folder, toolbox)
    (folder / _MEMORY).touch()
    steps = STEP.findall(_on_free_ports(page))
    with ExitStack() as terminals:
        for number, (commands, shown) in enumerate(steps):
            if "keeps running" in commands.partition("\n")[0]:
                log = folder / f"terminal-{number}.log"
                terminals.enter_context(_terminal(commands, shown, log, environment))
                continue
            script = f"set -a; . ./{_MEMORY}\n{commands}(export -p; declare -f) > {_MEMORY}"
            printed = run(("bash", "-euo", "pipefail", "-c", script), folder, environment)
            assert not shown or is_shown(shown, printed), f"{commands}\nprinted:\n{printed}"
    return sum(1 for _, shown in steps if shown)


def is_shown(shown: str, printed: str) -> bool:
    """Whether a page's output is all that was printed."""
    pattern = re.escape(_unpadded(shown)).replace("…\\\n", "…").replace("…", ".*")
    return re.fullmatch(pattern, _unpadded(printed), re.DOTALL) is not None


def _unpadded(text: str) -> str:
    """The text with two spaces between a table's columns. Their width depends on cells that differ between runs."""
    return "\n".join(re.sub(r"  +", "  ", line.rstrip()) for line in text.strip().splitlines())


def _on_free_ports(page: str) -> str:
    """The page with other ports for its two clusters, and with a load test that a busy machine can finish."""
    first, second = free_cluster_port(), free_cluster_port()
    ports = {"8545": first, "9545": second, "9546": second + 1}
    page = re.sub(r"\b(8545|9545|9546)\b", lambda port: str(ports[port[0]]), page)
    usual = f"quarkparsec run --port {first} --admin-port {first + 1} "
    page = re.sub(r"^quarkparsec run (?!.*--port)", usual, page, flags=re.MULTILINE)
    return page.replace("quarkparsec loadtest ", "quarkparsec loadtest --timeout-s 600 ")


def _environment(folder: Path, toolbox: Toolbox) -> dict[str, str]:
    """An environment with the command, Foundry, and npm's compiler."""
    commands = folder / ".bin"
    commands.mkdir()
    install_command(commands)
    foundry = toolbox.folder.glob("node_modules/@foundry-rs/*-*/bin")
    tools = [commands, *foundry, os.environ["PATH"]]
    return {
        "PATH": os.pathsep.join(map(str, tools)),
        "FOUNDRY_SOLC": str(toolbox.folder / "solc.cjs"),
    }


@contextmanager
def _terminal(
    commands: str, shown: str, log: Path, environment: Mapping[str, str]
) -> Iterator[None]:
    """Run commands until they have printed what is shown, among other lines. At the end, press Ctrl-C."""
    with log.open("wb") as output:
        shell = subprocess.Popen(
            ["bash", "-euc", commands],
            cwd=log.parent,
            env={**os.environ, **environment},
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )

    def has_printed() -> bool:
        assert shell.poll() is None, log.read_text()
        return is_shown(f"…{shown.strip()}…", log.read_text(errors="replace"))

    try:
        wait_for(has_printed, f"{log} doesn't have:\n{shown}")
        yield
        assert shell.poll() is None, log.read_text()
    finally:
        if shell.poll() is None:
            os.killpg(shell.pid, signal.SIGINT)
        shell.wait(PATIENCE_S)
