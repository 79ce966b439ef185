"""Follows the guide to three hosts, and the pages beside it: runs their commands on the hosts that they name.

Each host has a folder of its own, as if it were another machine. `scp` copies between them, and `quarkparsec` runs
this checkout. Everything else is what an operator would run.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from tests.command import install_command
from tests.patience import PATIENCE_S
from tests.system.hosts.network import Network, address
from tests.system.processes.running_cluster import ROOT

PAGES: Final = (
    ROOT / "docs/how-to/three-hosts.md",
    ROOT / "docs/how-to/moving-to-hosts.md",
    ROOT / "docs/reference/hosts.md",
    ROOT / "docs/runbook/hosts.md",
)
MAIN_PART: Final = "Three hosts, step by step"
FOLDER: Final = "quarkparsec"
OWN_ETCD: Final = "Running etcd yourself"
LOST_HOST: Final = "A host is lost for good"
HOSTS: Final = range(1, 4)

_COMMANDS: Final = re.compile(r"^```sh\n# on (.+?)\n(.+?)^```$", re.MULTILINE | re.DOTALL)
_SCP: Final = """#!/bin/sh
exec cp "$1" "{hosts}/${{2%%:*}}/${{2#*:}}"
"""


class Step(NamedTuple):
    """One block of commands."""

    hosts: tuple[int, ...]
    commands: str
    has_own_address: bool
    """Whether 10.0.0.1 stands for the address of each host."""
    keeps_running: bool


def steps(title: str, pages: Sequence[Path] = PAGES) -> Iterator[Step]:
    """The steps of one part of the guide, without the installation of packages."""
    heading = f"# {title}\n"
    (text,) = (text for text in map(Path.read_text, pages) if heading in text)
    part = re.split(r"^##+ ", text.split(heading, 1)[1], maxsplit=1, flags=re.MULTILINE)[0]
    for where, commands in _COMMANDS.findall(part):
        named = tuple(int(number) for number in re.findall(r"10\.0\.0\.(\d+)", where))
        if "apt-get" not in commands:
            yield Step(
                named or tuple(HOSTS),
                commands,
                "with its own address" in where,
                "keeps running" in where,
            )


class Guide:
    """An operator who follows the guide."""

    def __init__(
        self,
        network: Network,
        folder: Path,
        edit: Callable[[str], str] = lambda commands: commands,
    ) -> None:
        """`edit` may change commands."""
        self._network: Final = network
        self._folder: Final = folder
        self._edit: Final = edit
        tools = folder / "tools"
        tools.mkdir()
        (tools / "scp").write_text(_SCP.format(hosts=folder))
        (tools / "scp").chmod(0o755)
        install_command(tools)
        for host in network.hosts:
            self._prepare(host)
        path = f"{tools}:{Path(sys.executable).parent}:{os.environ['PATH']}"
        self._running: Final[list[subprocess.Popen[bytes]]] = []
        self._environment: Final = {**os.environ, "PATH": path}

    def home(self, host: int) -> Path:
        """The folder with the repository on a host."""
        return self._folder / address(host) / FOLDER

    def said(self, host: int) -> str:
        """What the commands on a host have printed."""
        return (self.home(host) / "said.log").read_text()

    def follow(
        self, title: str, first: int = 0, stop: int | None = None, pages: Sequence[Path] = PAGES
    ) -> None:
        """Do the steps of one part of the guide, or those from `first` on and before `stop`."""
        for step in list(steps(title, pages))[first:stop]:
            for host in step.hosts:
                self._do(host, step)

    def lose(self, host: int) -> None:
        """Switch a host off, and empty its disk."""
        self._network.switch_off(host)
        shutil.rmtree(self.home(host))
        self._prepare(host)

    def enter(self, host: int, commands: str, *, keeps_running: bool = False) -> None:
        """Run commands on a host, and wait for them unless the last one keeps running."""
        self._do(host, Step((host,), commands, False, keeps_running))

    def interrupt(self) -> None:
        """Press Ctrl-C in every terminal, the last one first."""
        while self._running:
            process = self._running.pop()
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGINT)
            process.wait(PATIENCE_S)

    def _prepare(self, host: int) -> None:
        """Copy the repository to a host, so to speak."""
        self.home(host).mkdir(parents=True)
        (self.home(host) / "genesis").symlink_to(ROOT / "genesis")

    def _do(self, host: int, step: Step) -> None:
        commands = self._edit(step.commands)
        if step.has_own_address:
            commands = commands.replace(address(1), address(host))
        shell = ["bash", "-euc", commands]
        with (self.home(host) / "said.log").open("ab") as log:
            process = self._network.run(
                host, shell, cwd=self.home(host), env=self._environment, stdout=log, stderr=log
            )
        if step.keeps_running:
            self._running.append(process)
        elif process.wait(PATIENCE_S):
            raise AssertionError(f"status {process.returncode} of {commands}: {self.said(host)}")
