"""scripts/environment.py in a small project, whose only package is a wheel in a folder. Nothing is downloaded."""

import ast
import fcntl
import os
import shutil
import signal
import socket
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import environment
import pytest

from tests.patience import PATIENCE_S, wait_for

PYTHON: Final = Path(sys.executable).resolve()
"""The interpreter outside of any environment."""
SCRIPT: Final = """
import os, environment
environment.RUNNING = os.environ.pop("PRETEND", environment.RUNNING)
environment.ensure()
import tiny
print("ran")
"""

pytestmark = pytest.mark.processes


class Project:
    """A folder with setup.cfg, the module under test, and a script that uses it."""

    def __init__(self, root: Path) -> None:
        self.root: Final = root
        self.venv: Final = root / ".venv"

    def require(self, *packages: str) -> None:
        lines = "".join(f"    {each}  # a reason\n" for each in packages)
        (self.root / "setup.cfg").write_text(f"[options]\ninstall_requires =\n{lines}")

    @contextmanager
    def started(self, python: Path = PYTHON, **variables: str) -> Iterator[subprocess.Popen[str]]:
        """The script, in a process group of its own, as a shell starts it."""
        pip = {
            "PIP_CONFIG_FILE": os.devnull,
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(self.root),
        }
        with subprocess.Popen(
            [python, "scripts/first.py"],
            cwd=self.root,
            env={"PATH": os.environ["PATH"], **pip, **variables},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            process_group=0,
        ) as script:
            try:
                yield script
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(script.pid, signal.SIGKILL)

    def run(self, python: Path = PYTHON, **variables: str) -> str:
        with self.started(python, **variables) as script:
            return script.communicate(timeout=PATIENCE_S)[0]

    def error(self, python: Path = PYTHON, **variables: str) -> str:
        """The one line with which the script fails."""
        lines = self.run(python, **variables).splitlines()
        (error,) = (line for line in lines if not line.startswith(("Creating", "Note")))
        assert error.startswith("Error: ")
        return error


def publish(root: Path, name: str, version: int, *needs: str) -> None:
    metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
    metadata += "".join(f"Requires-Dist: {each}\n" for each in needs)
    folder = f"{name}-{version}.dist-info"
    with zipfile.ZipFile(root / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", "")
        wheel.writestr(f"{folder}/METADATA", metadata)
        wheel.writestr(f"{folder}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr(f"{folder}/RECORD", "")


def make_project(root: Path) -> Project:
    (root / "scripts").mkdir()
    shutil.copy(environment.__file__, root / "scripts")
    (root / "scripts" / "constraints.txt").write_text("tiny==1\nabsent==1\n")
    build = root / environment.BUILD.relative_to(environment.ROOT)
    build.parent.mkdir(parents=True)
    build.write_text("import os\ndef is_optimised(): return 'OPTIMISED' in os.environ")
    (root / "scripts" / "first.py").write_text(SCRIPT)
    publish(root, "tiny", 1)
    project = Project(root)
    project.require("tiny>=1", 'absent>=1,<2; python_version < "3"')
    return project


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return make_project(tmp_path)


@pytest.fixture(scope="module")
def finished(tmp_path_factory: pytest.TempPathFactory) -> Path:
    project = make_project(tmp_path_factory.mktemp("finished"))
    assert project.run().endswith("ran\n")
    return project.venv


@pytest.fixture
def installed(project: Project, finished: Path) -> Project:
    shutil.copytree(finished, project.venv, symlinks=True)
    return project


def test_a_finished_environment_is_used_without_a_word(installed: Project) -> None:
    assert installed.run() == "ran\n"


def test_a_script_that_needs_fewer_packages_installs_nothing(installed) -> None:
    installed.require("tiny==1")
    assert installed.run() == "ran\n"


def test_a_change_of_only_the_constraints_is_installed_and_so_is_the_way_back(installed) -> None:
    """The package that changes is an indirect one, which setup.cfg doesn't name."""
    publish(installed.root, "outer", 1, "tiny")
    publish(installed.root, "tiny", 2)
    installed.require("outer>=1")
    for version in (1, 2, 1):
        (installed.root / "scripts/constraints.txt").write_text(f"outer==1\ntiny=={version}\n")
        assert installed.run().endswith("ran\n")
        found = installed.venv.glob("lib/*/site-packages/tiny-*.dist-info")
        assert [each.name for each in found] == [f"tiny-{version}.dist-info"]


def test_an_environment_that_has_other_versions_on_purpose_keeps_them(installed) -> None:
    (installed.venv / environment.KEEP).touch()
    installed.require("absent==1")
    assert installed.run(installed.venv / "bin" / "python") == "ran\n"


def test_an_environment_that_has_lost_a_package_says_how_to_mend_it(installed) -> None:
    next(installed.venv.glob("lib/*/site-packages/tiny.py")).unlink()
    assert f"has lost tiny; remove it with `rm -r {installed.venv}`" in installed.error()


def test_ctrl_c_leaves_nothing(project: Project) -> None:
    with project.started() as script:
        wait_for((project.venv / "bin" / "activate").exists, "nothing is created", 0.005)
        os.killpg(script.pid, signal.SIGINT)
        assert "Traceback" not in script.communicate(timeout=PATIENCE_S)[0]
    assert script.returncode == 130
    assert not project.venv.exists()


def test_after_kill_9_two_commands_at_once_make_one_new_environment(project: Project) -> None:
    """Only the script is killed, when pip seems to be there. What it has started goes on."""
    with project.started() as killed:
        wait_for(lambda: list(project.venv.glob("lib/*/site-packages/pip")), "no pip", 0.005)
        killed.kill()
        (project.venv / "remains").touch()
        with project.started() as one, project.started() as other:
            said = [each.communicate(timeout=PATIENCE_S)[0] for each in (one, other)]
    assert all(words.endswith("ran\n") for words in said), said
    assert "".join(said).count("Creating") == 1
    assert not (project.venv / "remains").exists()


def test_a_command_that_waited_for_a_failed_one_starts_anew_and_cleans_up(
    project: Project,
) -> None:
    project.require("absent==1")
    project.venv.mkdir()
    with (project.venv / environment.LOCK).open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with project.started() as script:
            assert script.stdout is not None
            assert script.stdout.readline().startswith("Waiting")
            shutil.rmtree(project.venv)
            lock.close()
            assert "no wheel of absent==1" in script.stdout.read()
    assert not project.venv.exists()


def test_an_environment_whose_interpreter_has_gone_is_made_again(installed: Project) -> None:
    python = installed.venv / "bin" / "python"
    python.unlink()
    python.symlink_to(installed.root / "gone")
    assert installed.run().endswith("ran\n")


def test_without_ensurepip_an_environment_without_pip_goes_and_the_package_is_named(
    installed: Project,
) -> None:
    """As on Debian, the interpreter has the module venv, but its environments lack ensurepip."""
    shutil.rmtree(next(installed.venv.glob("lib/*/site-packages/pip")))
    home, library = installed.root / "debian", Path(os.__file__).parent
    (home / "bin").mkdir(parents=True)
    (home / "lib" / library.name).mkdir(parents=True)
    for path in (*library.iterdir(), *library.parent.glob("*.so*")):
        if path.name != "ensurepip":
            (home / "lib" / path.relative_to(library.parent)).symlink_to(path)
    python = Path(shutil.copy(PYTHON, home / "bin"))
    assert f"`sudo apt install {library.name}-venv`" in installed.error(python)
    assert not installed.venv.exists()


def test_a_package_that_cannot_be_had_is_explained_and_spares_a_working_environment(
    installed: Project,
) -> None:
    before = (installed.root / "setup.cfg").read_text()
    installed.require("tiny==1", "absent==1")
    assert "no wheel of absent==1" in installed.error()
    with socket.socket() as closed:  # bound, but it doesn't listen
        closed.bind(("127.0.0.1", 0))
        index = f"http://127.0.0.1:{closed.getsockname()[1]}"
        error = installed.error(PIP_NO_INDEX="0", PIP_INDEX_URL=index, PIP_RETRIES="1")
    assert "can't be reached" in error
    assert "python3 scripts/first.py`" in error
    (installed.root / "setup.cfg").write_text(before)
    assert installed.run() == "ran\n"


def test_an_active_environment_is_repaired_and_not_removed(installed: Project) -> None:
    next(installed.venv.glob("lib/*/site-packages/tiny.py")).unlink()
    (installed.venv / environment.INCOMPLETE).touch()
    (installed.venv / "the user's").touch()
    assert installed.run(installed.venv / "bin" / "python").endswith("ran\n")
    assert (installed.venv / "the user's").exists()


def test_what_a_link_leads_to_is_never_emptied(installed: Project) -> None:
    shared = installed.venv.rename(installed.root / "shared")
    installed.venv.symlink_to(shared)
    assert installed.run() == "ran\n"
    (shared / environment.INCOMPLETE).touch()
    assert f"`rm {installed.venv}`" in installed.error()
    assert (shared / "pyvenv.cfg").exists()


def test_an_unsupported_python_hands_over_to_one_on_the_path(project: Project) -> None:
    path = project.root / "bin"
    path.mkdir()
    assert "needs Python 3.14, but this is 3.99" in project.error(PRETEND="3.99", PATH=str(path))
    assert not project.venv.exists()
    (path / f"python{environment.RUNNING}").symlink_to(PYTHON)
    assert project.run(PRETEND="3.99", PATH=str(path)).endswith("ran\n")


def command_in(folder: Path, lines: str) -> Path:
    """A shell script with the name of this Python."""
    folder.mkdir()
    path = folder / f"python{environment.RUNNING}"
    path.write_text(f"#!/bin/sh\n{lines}\n")
    path.chmod(0o755)
    return path


def test_an_optimised_python_that_works_is_preferred(project: Project, finished: Path) -> None:
    commands = {
        "plain": f'exec {PYTHON} "$@"',
        "broken": "exit 127",
        "of-an-environment": f'OPTIMISED=1 exec {finished}/bin/python "$@"',
        "optimised": f'echo "$1" >> ran; OPTIMISED=1 exec {PYTHON} "$@"',
    }
    found = [command_in(project.root / name, lines) for name, lines in commands.items()]
    path = ":".join(str(each.parent) for each in found)
    first, *_, last = project.run(PATH=path).splitlines()
    assert (first, last) == (f"Note: using {found[-1]}, which is an optimised build", "ran")
    assert project.run(PATH=path) == "ran\n"
    assert (project.root / "ran").read_text().split() == ["-I", "scripts/first.py"]


def test_an_old_python_can_read_every_script_that_would_switch_it_to_the_right_one() -> None:
    files = filter(Path.is_file, (environment.ROOT / "scripts").iterdir())
    scripts = [
        path
        for path in files
        if "def ensure(" in (text := path.read_text()) or "\nensure(" in text
    ]
    assert {"environment.py", "run_cluster.py", "test"} <= {path.name for path in scripts}
    for path in scripts:
        ast.parse(path.read_text(), path, feature_version=(3, 9))


def test_a_finished_environment_is_probed_once(installed):
    (python := installed.venv / "bin" / "python").unlink()
    real = installed.venv / "bin" / "real"
    real.symlink_to(PYTHON)
    python.write_text(f'#!/bin/sh\necho "$1" >> started; exec {real} "$@"\n')
    python.chmod(0o755)
    assert installed.run() == "ran\n"
    assert (installed.root / "started").read_text().split() == ["-I", "scripts/first.py"]


def test_the_path_is_searched_only_until_the_second_environment_works(installed):
    (installed.root / "scripts" / "second.txt").write_text("tiny==1\n")
    beside = f"environment.ensure_beside('second', ('3.0', '{environment.RUNNING}'))"
    (installed.root / "scripts" / "first.py").write_text(SCRIPT + beside)
    python = command_in(installed.root / "path", f'echo "$1" >> started; exec {PYTHON} "$@"')
    installed.run(PATH=str(python.parent))
    assert [*installed.venv.glob("second/lib/*/site-packages/tiny.py")]
    (installed.root / "started").unlink()
    assert installed.run(PATH=str(python.parent)) == "ran\n"
    assert not (installed.root / "started").exists()
