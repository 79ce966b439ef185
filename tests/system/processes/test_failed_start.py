"""A cluster whose processes die at their start ends with their cause, and doesn't wait for its timeout."""

import subprocess
import sys

import pytest

from cluster.runtime.exit_status import NOT_TRIED
from tests.patience import PATIENCE_S
from tests.system.processes.running_cluster import ROOT

pytestmark = pytest.mark.processes

SABOTAGE = """
import sys
if sys.orig_argv[3:5] == ["cluster", {kind!r}]:
    sys.modules[{module!r}] = None
"""


@pytest.mark.parametrize(
    ("kind", "flags", "module"),
    [("master", ["--dev"], "cluster.development.process"), ("slave", ["--slaves", "1"], "uvloop")],
    ids=["while it logs", "before it logs"],
)
def test_the_launcher_ends_with_the_cause(tmp_path, kind, flags, module):
    (tmp_path / "sitecustomize.py").write_text(SABOTAGE.format(kind=kind, module=module))
    # The launcher gives its processes a path of its own, so a wrapper adds ours.
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nPYTHONPATH={tmp_path}:$PYTHONPATH exec {sys.executable} "$@"\n')
    python.chmod(0o700)
    program = f"import sys; sys.executable = {str(python)!r}; from cluster.local.launcher import main; main()"
    command = [
        sys.executable,
        "-c",
        program,
        *flags,
        "--data-dir",
        tmp_path / "data",
        "--port",
        "0",
    ]
    command += ["--start-timeout-s", str(10 * PATIENCE_S)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == NOT_TRIED
    cause = f"{kind}-0 exited with status 1: ModuleNotFoundError: import of {module} halted"
    assert done.stderr.startswith(f"Error: the cluster can't start, because {cause}")
