"""The clients' npm packages, at pinned versions, and how their programs are run.

package-lock.json pins them. They are installed once, into the Python environment of the tests. Without Node.js, the
tests that need them are skipped.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import pytest

from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from tests.system.processes.running_cluster import ROOT, RunningCluster

HERE: Final = Path(__file__).parent
TOKEN: Final = ROOT / "cluster" / "commands" / "loadtest" / "token.json"
KEYS: Final = derive_keys(TEST_MNEMONIC, 10)

TIMEOUT_S: Final = 600

NODE_VERSION: Final = 26

CHROMIUM: Final = shutil.which("chromium") or shutil.which("chromium-browser")
chromium_needed = pytest.mark.skipif(CHROMIUM is None, reason="needs Chromium")


def _node_version() -> int:
    """The major version of the PATH's Node.js, or 0 if that or npm is missing."""
    if not (shutil.which("node") and shutil.which("npm")):
        return 0
    return int(subprocess.check_output(["node", "--version"]).lstrip(b"v").split(b".")[0])


node_needed = pytest.mark.skipif(
    _node_version() < NODE_VERSION, reason=f"needs Node.js {NODE_VERSION} with npm"
)


class Toolbox:
    """The installed packages, with the programs beside them."""

    def __init__(self, folder: Path, packages: Path) -> None:
        """`folder` doesn't exist yet. Programs find the packages there."""
        shutil.copytree(HERE / "programs", folder)
        (folder / "node_modules").symlink_to(packages)
        self.folder: Final = folder

    def run(self, cluster: RunningCluster, program: str, key: bytes, **settings: str) -> str:
        """Run a program against the cluster, with the money of a key. Returns what it printed."""
        environment = {"RPC_URL": cluster.url, "PRIVATE_KEY": "0x" + key.hex()} | settings
        return self.command("node", f"{program}.mjs", TOKEN=str(TOKEN), **environment)

    def foundry(self, cluster: RunningCluster, tool: str, *arguments: str, **settings: str) -> str:
        """Run cast or forge against the cluster. Returns what it printed."""
        program = self.foundry_program(tool)
        return self.command(program, *arguments, ETH_RPC_URL=cluster.url, **settings).strip()

    def foundry_program(self, tool: str) -> str:
        (program,) = self.folder.glob(f"node_modules/@foundry-rs/{tool}-*/bin/{tool}")
        return str(program)

    def command(self, *command: str, **environment: str) -> str:
        """Run a command beside the programs. Returns what it printed, and fails with that if it fails."""
        return run(command, self.folder, environment)


def run(command: tuple[str, ...], folder: Path, environment: Mapping[str, str]) -> str:
    """Run a command that must succeed. Returns its standard output."""
    done = subprocess.run(
        command,
        cwd=folder,
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    assert done.returncode == 0, f"{' '.join(command[:3])}:\n{done.stdout}\n{done.stderr}"
    return done.stdout


def installed_packages() -> Path:
    """The folder with the pinned packages. They are installed if they aren't there yet."""
    lock = (HERE / "package-lock.json").read_bytes()
    wanted = hashlib.sha256(lock).hexdigest()
    folder = Path(sys.prefix) / f"clients-{wanted[:12]}"
    folder.mkdir(exist_ok=True)
    stamp = folder / "installed"
    with (folder / "lock").open("w") as guard:
        fcntl.flock(guard, fcntl.LOCK_EX)  # other test processes wait until this one is done
        if not stamp.exists():
            for name in ("package.json", "package-lock.json"):
                shutil.copy(HERE / name, folder)
            run(
                ("npm", "ci", "--prefer-offline", "--ignore-scripts", "--legacy-peer-deps"),
                folder,
                {},
            )
            stamp.touch()
    return folder / "node_modules"
