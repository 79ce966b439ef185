"""Creates the Python environment of the scripts on first use: a virtual environment with pinned wheels.

setup.cfg says which packages are needed, and scripts/constraints.txt in which versions. In a virtual environment,
`ensure` installs them. Outside of one, it creates `.venv` beside setup.cfg and runs the same script again there,
with an optimised Python if the PATH has one. Programs that need an older Python get a second environment inside
the first (`ensure_beside`).

An environment is changed only under a lock, and has a mark for as long as it is incomplete. So whoever gets the lock
and finds the mark knows that an earlier run was killed, and starts again.

Only the standard library may be imported here, and an old Python must get as far as the advice to use a newer one.
"""

from __future__ import annotations

import configparser
import contextlib
import fcntl
import hashlib
import os
import platform
import re
import runpy
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path
from types import TracebackType
from typing import NoReturn

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
CONSTRAINTS = ROOT / "scripts" / "constraints.txt"
PYTHON = "3.14"
"""The newest version for which all packages have wheels. `.python-version` and setup.cfg name it, too."""
NEEDED = f"QuarkParsec needs Python {PYTHON}"
RUNNING = f"{sys.version_info[0]}.{sys.version_info[1]}"
BUILD = ROOT / "cluster" / "local" / "sizing" / "python_build.py"
PROBE = """
import ctypes, ensurepip, runpy, ssl, sys, sysconfig, venv, zlib
if sys.implementation.name == "cpython" and not sysconfig.get_config_var("Py_GIL_DISABLED"):
    if sys.prefix == sys.base_prefix and sys.maxsize > 2**32:
        print("%d.%d" % sys.version_info[:2], runpy.run_path(sys.argv[1])["is_optimised"]())
"""
"""Prints an interpreter's version and whether it is optimised, if it can make an environment for the node."""
PROBE_TIMEOUT_S = 30
"""A command that hangs must not hold up the start for ever."""
LOCK = "quarkparsec.lock"
INCOMPLETE = "quarkparsec.incomplete"
KEEP = "quarkparsec.keep"
"""An environment with a file of this name has other versions on purpose, so nothing is installed into it."""
INTERRUPTED = 130
BAR_WIDTH = 30
CLEAR_LINE = "\r\033[K"
"""Goes back to the beginning of the line, and empties it."""
PIN = re.compile(r"([\w.-]+)==([\w.]+)")
RANGE = re.compile(r"^([\w.-]+)>=([\w.]+)[^;]*")
"""A requirement up to its marker, with its name and its lower bound."""


def ensure(extras: tuple[str, ...] = ()) -> None:
    """Return in an environment that has the pinned packages, including those of `extras`."""
    with _explained():
        requirements = pinned(requirements_of(extras), versions_in(CONSTRAINTS))
        if sys.prefix == sys.base_prefix:
            is_usable = _is_usable(VENV, PYTHON)
            if not is_usable:
                _check_is_no_link(VENV)
                _choose_python()
            if not (is_usable and _is_installed(VENV, requirements, CONSTRAINTS)):
                _ensure_environment(VENV, requirements, CONSTRAINTS, PYTHON, Path(sys.executable))
            _run_again(VENV / "bin" / "python")
        _complete_running(Path(sys.prefix), requirements)
    if str(ROOT) not in sys.path:
        sys.path.insert(0, str(ROOT))
    if Path(sys.prefix) == VENV:
        sys.excepthook = _explain_missing_package


def _explain_missing_package(
    kind: type[BaseException], error: BaseException, trace: TracebackType | None
) -> None:
    """Explain the import error for a package that has vanished from a complete environment, and how to repair it."""
    if (
        isinstance(error, ModuleNotFoundError)
        and not (ROOT / str(error.name).split(".")[0]).exists()
    ):
        _report(
            f"Error: {VENV} has lost {error.name}; remove it with `rm -r {_quoted(VENV)}`, and try again\n"
        )
    else:
        sys.__excepthook__(kind, error, trace)


def ensure_beside(name: str, versions: tuple[str, ...]) -> None:
    """Create a second environment inside this one, with only the packages that scripts/<name>.txt pins.

    One that works with any of `versions` stays. Otherwise its Python is the first of them on the PATH. If the PATH
    has none, nothing is created.
    """
    pins = ROOT / "scripts" / f"{name}.txt"
    folder, requirements = Path(sys.prefix) / name, _without_comments(pins.read_text())
    with _explained():
        if _is_installed(folder, requirements, pins) and _is_usable(folder, *versions):
            return
        for version in versions:
            for python, _ in _pythons_on_path(version):
                _ensure_environment(folder, requirements, pins, version, python)
                return


def _ensure_environment(
    folder: Path, requirements: list[str], constraints: Path, version: str, python: Path
) -> None:
    """Make `folder` a working environment of `version` with these packages. A new one is made by `python`.

    If that fails, nothing incomplete is left.
    """
    with _locked(folder) as lock:
        try:
            if not _is_usable(folder, version):
                _create(folder, lock, version, python)
            if not _is_installed(folder, requirements, constraints):
                _install(folder, lock, requirements, constraints)
        finally:
            if (folder / INCOMPLETE).exists() and not folder.is_symlink():
                _remove(folder)


def _complete_running(folder: Path, requirements: list[str]) -> None:
    """Install into the environment in which this runs. It may be the user's own, so it is never removed."""
    if (folder / KEEP).exists() or _is_installed(folder, requirements, CONSTRAINTS):
        return
    if RUNNING != PYTHON:
        _fail(f"{NEEDED}, but {folder} has {RUNNING}; leave it with `deactivate`")
    if not find_spec("pip"):
        _fail(f"{folder} has no pip; add it with `{sys.executable} -m ensurepip`")
    with _locked(folder) as lock:
        if not _is_installed(folder, requirements, CONSTRAINTS):
            repair = ("--force-reinstall",) if (folder / INCOMPLETE).exists() else ()
            _install(folder, lock, requirements, CONSTRAINTS, repair)


def _is_installed(folder: Path, requirements: list[str], constraints: Path) -> bool:
    """Return whether a finished installation with these constraints included all `requirements`."""
    try:
        installed = [stamp.read_text().splitlines() for stamp in _stamps(folder, constraints)]
    except FileNotFoundError:  # another run is emptying the folder
        return False
    return (
        any(set(requirements) <= set(present) for present in installed)
        and not (folder / INCOMPLETE).exists()
    )


def _stamps(folder: Path, constraints: Path) -> set[Path]:
    """Return the records of the installations that were made with these constraints."""
    return set(folder.glob(f"{_stamp_prefix(constraints)}-*.installed"))


def _stamp_prefix(constraints: Path) -> str:
    return f"quarkparsec-{_digest(_without_comments(constraints.read_text()))}"


def _record(folder: Path, requirements: list[str], constraints: Path) -> None:
    """Note an installation. It may have replaced what was installed with other constraints, so those records go."""
    for stale in set(folder.glob("quarkparsec-*.installed")) - _stamps(folder, constraints):
        stale.unlink()
    name = f"{_stamp_prefix(constraints)}-{_digest(requirements)}.installed"
    (folder / name).write_text("\n".join(requirements))


def _is_usable(folder: Path, *versions: str) -> bool:
    """Return whether `folder` is a complete environment whose interpreter starts, has one of `versions`, and finds
    pip. An upgraded Python finds none.
    """
    if (folder / INCOMPLETE).exists():
        return False
    probe = (
        "import importlib.util, sys;"
        f"sys.exit('%d.%d' % sys.version_info[:2] not in {versions!r}"
        " or sys.prefix == sys.base_prefix or not importlib.util.find_spec('pip'))"
    )
    try:
        done = subprocess.run([folder / "bin" / "python", "-I", "-c", probe], capture_output=True)
    except OSError:
        return False
    return done.returncode == 0


def _choose_python() -> None:
    """Run the script with an interpreter from the PATH, if that is supported or optimised and this one isn't."""
    is_supported = RUNNING == PYTHON
    if is_supported and runpy.run_path(str(BUILD))["is_optimised"]():
        return
    plain = []
    for python, is_optimised in _pythons_on_path(PYTHON):
        if is_optimised:
            _report(f"Note: using {python}, which is an optimised build\n")
            _run_again(python)
        plain.append(python)
    if is_supported:
        return
    if plain:
        _run_again(plain[0])
    _fail(
        f"{NEEDED}, but this is {RUNNING}; install that version with its module venv, "
        f"for example with `uv python install {PYTHON}`"
    )


def _pythons_on_path(version: str) -> Iterator[tuple[Path, bool]]:
    """Yield the working interpreters of `version`, and whether each is optimised."""
    for folder in dict.fromkeys(filter(os.path.isabs, os.get_exec_path())):
        python = Path(folder, f"python{version}")
        # A version manager has such a command even for a version that isn't selected.
        try:
            said = subprocess.check_output(
                [python, "-I", "-c", PROBE, BUILD],
                stdin=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                timeout=PROBE_TIMEOUT_S,
            ).split()
        except (OSError, subprocess.SubprocessError):
            continue
        if said[:1] == [version.encode()]:
            yield python, said[1:] == [b"True"]


def _check_is_no_link(folder: Path) -> None:
    """Exit if `folder` is a symbolic link, because its target may be shared with others."""
    if folder.is_symlink():
        _fail(f"{folder} is a link to a broken environment; remove it with `rm {_quoted(folder)}`")


def _create(folder: Path, lock: int, version: str, python: Path) -> None:
    _check_is_no_link(folder)
    _report(f"Creating a virtual environment in {folder.name}/\n")
    _empty(folder)
    for command in (
        [str(python), "-I", "-m", "venv", "--without-pip", str(folder)],
        [str(folder / "bin" / "python"), "-I", "-m", "ensurepip", "--default-pip"],
    ):
        done = subprocess.run(command, stdin=lock, capture_output=True, text=True)
        if done.returncode:
            if "No space left" in done.stdout + done.stderr:
                _fail(_no_space())
            _fail(
                f"Python {version} can't put pip into a virtual environment; "
                f"on Debian or Ubuntu, run `sudo apt install python{version}-venv`"
            )


def _empty(folder: Path) -> None:
    """Remove everything but the lock, and mark the folder as incomplete."""
    (folder / INCOMPLETE).touch()
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        elif path.name not in (LOCK, INCOMPLETE):
            path.unlink()


def _remove(folder: Path) -> None:
    with contextlib.suppress(OSError):
        # then the mark stays, or the folder is another run's by now
        _empty(folder)
        (folder / INCOMPLETE).unlink()
        (folder / LOCK).unlink()
        folder.rmdir()


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[int]:
    """Lock `folder`, and provide the lock's descriptor.

    As pip's stdin, it stays locked while an orphaned pip runs.
    """
    while True:
        folder.mkdir(exist_ok=True)
        with contextlib.ExitStack() as held:
            try:
                lock = held.enter_context((folder / LOCK).open("a+b")).fileno()
                _acquire(lock, folder)
                if not os.path.samestat(os.fstat(lock), (folder / LOCK).stat()):
                    continue
            except FileNotFoundError:  # the last holder has failed, and removed the folder
                continue
            yield lock
            return


def _acquire(lock: int, folder: Path) -> None:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        _report(f"Waiting for another command that installs into {folder.name}/\n")
        fcntl.flock(lock, fcntl.LOCK_EX)


def _install(
    folder: Path,
    lock: int,
    requirements: list[str],
    constraints: Path,
    flags: tuple[str, ...] = (),
) -> None:
    command = [str(folder / "bin" / "python"), "-m", "pip", "install", "--no-input", *flags]
    # Building from source would take minutes, and end in a compiler's complaint on most machines.
    command += ["--disable-pip-version-check", "--only-binary", ":all:"]
    command += ["--constraint", str(constraints), *requirements]
    output: list[str] = []
    seen: set[str] = set()
    with subprocess.Popen(
        command, stdin=lock, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as pip:
        try:
            for line in pip.stdout or ():
                if line.startswith("Installing collected"):  # until here, pip has changed nothing
                    (folder / INCOMPLETE).touch()
                output.append(line)
                seen |= _packages_named(line)
                _draw_progress(len(seen), line)
        except KeyboardInterrupt:
            pip.kill()
            pip.wait()
            raise
    if pip.returncode:
        _fail(_why_not_installed("".join(output)))
    _record(folder, requirements, constraints)
    (folder / INCOMPLETE).unlink(missing_ok=True)
    _report(f"{_line_start()}Installed {len(seen)} packages\n")


def _why_not_installed(output: str) -> str:
    """Return one sentence that explains pip's `output`, with the command that solves the problem."""
    if "No space left" in output:
        return _no_space()
    # Without an index, pip goes on to say that it has found no version.
    if re.search(r"after connection broken|Could not fetch URL|ConnectionPool\(", output):
        return (
            "the package index can't be reached; connect this machine, or name a mirror with "
            f"`PIP_INDEX_URL=https://… {shlex.join(['python3', *sys.argv])}`"
        )
    build = f"`cd {_quoted(ROOT)} && python{PYTHON} -m venv .venv && .venv/bin/pip install .`"
    lacking = re.search(
        r"(?:No matching distribution found for|Cannot install) ([\w.=-]+)", output
    )
    if lacking:
        return (
            f"pip finds no wheel of {lacking[1]} for {platform.system()} on {platform.machine()} "
            f"and this Python; install a compiler, and build it with {build}"
        )
    last = (output.strip().splitlines() or ["no output"])[-1].strip()
    return f"pip has failed ({last}); see all that it says with {build}"


def _no_space() -> str:
    return f"a disk is full; free 1 GB on those that `df -h {_quoted(ROOT)} /tmp` shows"


@contextlib.contextmanager
def _explained() -> Iterator[None]:
    """Exit without a traceback after Ctrl-C, or if the environment's folder can't be written."""
    try:
        yield
    except KeyboardInterrupt:
        _report("\n")
        sys.exit(INTERRUPTED)
    except OSError as error:
        _fail(
            f"the environment can't be made ({error}); make one elsewhere with "
            f"`python{PYTHON} -m venv ~/quarkparsec-venv && . ~/quarkparsec-venv/bin/activate`"
        )


def _run_again(python: Path) -> NoReturn:
    os.execv(python, [str(python), *sys.argv])  # noqa: S606 - an interpreter that was checked


def _fail(sentence: str) -> NoReturn:
    sys.exit(f"{_line_start()}Error: {sentence}")


def _line_start() -> str:
    return CLEAR_LINE if sys.stderr.isatty() else ""


def _quoted(path: Path) -> str:
    return shlex.quote(str(path))


def _packages_named(line: str) -> set[str]:
    """Return the package that a `line` of pip's output names, as a set of at most one."""
    found = re.match(r"(?:Collecting|Requirement already satisfied:) ([\w.-]+)", line)
    return {found[1].lower()} if found else set()


def _draw_progress(count: int, line: str) -> None:
    """Draw the progress bar, if standard error is a terminal."""
    if not sys.stderr.isatty():
        return
    stage = "installing" if line.startswith("Installing") else "collecting"
    filled = BAR_WIDTH if stage == "installing" else count % (BAR_WIDTH + 1)
    bar = "#" * filled + "-" * (BAR_WIDTH - filled)
    _report(f"{CLEAR_LINE}[{bar}] {stage}, {count} packages")


def _report(reason: str) -> None:
    """Write progress to standard error, because standard output may go to a file."""
    sys.stderr.write(reason)
    sys.stderr.flush()


def requirements_of(extras: tuple[str, ...]) -> list[str]:
    """Return the requirements in setup.cfg, including those of `extras`."""
    parser = configparser.ConfigParser(interpolation=None)
    parser.read(ROOT / "setup.cfg")
    blocks = [parser["options"]["install_requires"]]
    blocks += [parser["options.extras_require"][extra] for extra in extras]
    return _without_comments("\n".join(blocks))


def versions_in(pins: Path) -> dict[str, str]:
    """Return the version of each package in a file of lines like `name==version`."""
    found = map(PIN.match, _without_comments(pins.read_text()))
    return {canonical(match[1]): match[2] for match in found if match}


def pinned(requirements: list[str], versions: dict[str, str]) -> list[str]:
    """Return the requirements, with one of these versions in place of each range. Markers stay."""

    def pin(found: re.Match[str]) -> str:
        version = versions.get(canonical(found[1]))
        return f"{found[1]}=={version}" if version else found[0]

    return [RANGE.sub(pin, requirement) for requirement in requirements]


def canonical(name: str) -> str:
    """Return a package's name as indexes compare it."""
    return re.sub(r"[-_.]+", "-", name).lower()


def _without_comments(pins: str) -> list[str]:
    """Return a list of packages without its comments."""
    lines = (line.split("#")[0].strip() for line in pins.splitlines())
    return [line for line in lines if line]


def _digest(requirements: list[str]) -> str:
    return hashlib.sha256("\n".join(requirements).encode()).hexdigest()[:12]
