"""Debian's Python for ARM, with the node's packages, under QEMU's emulation of a single process.

Nothing is installed on the machine, and the kernel needs no binfmt entry: `sys.executable` is a script that starts
QEMU, so child processes are emulated, too. The machine must run Debian 12, and the tests its Python 3.11.
"""

import shlex
import subprocess
import sys

from environment import CONSTRAINTS, KEEP, requirements_of

from tests.system.platforms.environments import uv

PYTHON = "python3.11"
PROCESSOR = "neoverse-n1"
"""A server's. QEMU's default has pointer authentication, which is slow to emulate."""


def arm_python(folder):
    """The Python of an environment in this folder. A later call only updates the packages."""
    system, environment = folder / "system", folder / "venv"
    if not (environment / KEEP).exists():
        _unpack_debian(folder / "apt", system)
        _run(_emulated(system), "-m", "venv", "--without-pip", environment)
        (environment / KEEP).touch()
    uv(
        *("pip", "install", "--python", sys.executable, "--compile-bytecode"),
        *("--python-platform", "aarch64-manylinux_2_28", "--constraints", CONSTRAINTS),
        *("--target", environment / "lib" / PYTHON / "site-packages", *requirements_of(())),
    )
    return environment / "bin" / "python"


def _unpack_debian(apt, system):
    """Python for ARM with its libraries, and QEMU for this machine."""
    for part in ("lists", "archives"):
        (apt / part / "partial").mkdir(parents=True, exist_ok=True)
    (apt / "status").touch()
    settings = {
        "APT::Architecture": "arm64",
        "APT::Architectures": "arm64,amd64",
        "Dir::Cache": apt,
        "Dir::State::Lists": apt / "lists",
        "Dir::State::status": apt / "status",
    }
    apt_get = ["apt-get", *(f"--option={name}={value}" for name, value in settings.items())]
    _run(*apt_get, "update")
    only_download = ("--download-only", "--yes", "--no-install-recommends")
    _run(*apt_get, "install", *only_download, "python3-venv", "libstdc++6")
    _run(*apt_get, "download", "qemu-user-static:amd64", cwd=apt / "archives")
    for package in (apt / "archives").glob("*.deb"):
        _run("dpkg-deb", "--extract", package, system)
    # Bytecode is the same on all machines, and this one makes it much faster.
    _run(sys.executable, "-m", "compileall", "-q", system / "usr" / "lib" / PYTHON)


def _emulated(system):
    """A script that runs the system's Python under its own name."""
    programs = system / "usr" / "bin"
    qemu = shlex.join(
        [str(programs / "qemu-aarch64-static"), "-cpu", PROCESSOR, "-L", str(system)]
    )
    script = programs / "python-arm"
    script.write_text(
        f'#!/bin/sh\nexec {qemu} -0 "$0" {shlex.quote(str(programs / PYTHON))} "$@"\n'
    )
    script.chmod(0o755)
    return script


def _run(*command, cwd=None):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
