"""JSON that is too deep, too long or has too many values is refused with little memory and time."""

import json
import subprocess
import sys

import pytest

from tests.system.processes.running_cluster import ROOT

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the cap on memory"),
]


def test_every_reader_says_which_limit_a_text_is_past(tmp_path):
    command = [sys.executable, "-m", "tests.system.attacks.json_bombs", tmp_path / "file.json"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    refusals = [json.loads(line) for line in done.stdout.splitlines()]
    assert refusals
    assert [(expected, words) for expected, words in refusals if expected not in words] == []
