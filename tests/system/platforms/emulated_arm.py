"""conda-forge's Python for ARM, with the node's packages, under QEMU's emulation of a single process.

Nothing is installed on the machine, and the kernel needs no binfmt entry: `sys.executable` is a script that starts
QEMU, so child processes are emulated, too. The machine must run Debian 12, and have micromamba.
"""

import shlex
import subprocess
import sys

from environment import CONSTRAINTS, KEEP, PYTHON, requirements_of

from tests.system.platforms.environments import uv

COMMAND = f"python{PYTHON}"
PROCESSOR = "neoverse-n1"
"""A server's. QEMU's default has pointer authentication, which is slow to emulate."""


def arm_python(folder):
    """The Python of an environment in this folder. A later call only updates the packages."""
    system, environment = folder / "system", folder / "venv"
    if not (environment / KEEP).exists():
        _unpack_debian(folder / "apt", system)
        _install_python(folder / "python")
        _run(_emulated(system, folder / "python"), "-m", "venv", "--without-pip", environment)
        (environment / KEEP).touch()
    uv(
        *("pip", "install", "--python", sys.executable, "--compile-bytecode"),
        *("--python-platform", "aarch64-manylinux_2_28", "--constraints", CONSTRAINTS),
        *("--target", environment / "lib" / COMMAND / "site-packages", *requirements_of(())),
    )
    return environment / "bin" / "python"


def _unpack_debian(apt, system):
    """The C library for ARM, and QEMU for this machine."""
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
    _run(*apt_get, "install", *only_download, "libstdc++6")
    _run(*apt_get, "download", "qemu-user-static:amd64", cwd=apt / "archives")
    for package in (apt / "archives").glob("*.deb"):
        _run("dpkg-deb", "--extract", package, system)


def _install_python(prefix):
    for_arm = ("--platform", "linux-aarch64", "--channel", "conda-forge")
    _run("micromamba", "create", "--yes", "--prefix", prefix, *for_arm, f"python={PYTHON}")
    # Bytecode is the same on all machines, and this one makes it much faster.
    _run(sys.executable, "-m", "compileall", "-q", prefix / "lib" / COMMAND)


def _emulated(system, prefix):
    """A script that runs the Python of `prefix` under its own name."""
    emulator = system / "usr" / "bin" / "qemu-aarch64-static"
    qemu = shlex.join([str(emulator), "-cpu", PROCESSOR, "-L", str(system)])
    script = prefix / "bin" / "python-arm"
    python = shlex.quote(str(script.with_name(COMMAND)))
    script.write_text(f'#!/bin/sh\nexec {qemu} -0 "$0" {python} "$@"\n')
    script.chmod(0o755)
    return script


def _run(*command, cwd=None):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
