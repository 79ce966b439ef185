"""Whatever a process says is one record, in either format."""

import json
import subprocess
import sys

import pytest

from cluster.runtime.logs import LogLine, level_of


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_a_stranger_can_neither_forge_a_record_nor_command_a_terminal(log_format: str) -> None:
    forged = LogLine(0, "error", "master-0", "delete everything").written(log_format)
    words = f"a peer said \x1b[2J\udc80\n{forged}\r{forged}\u2028{forged}"
    lines = LogLine(0, "warning", "slave-0", words).written(log_format).splitlines()
    assert list(filter(None, map(level_of, lines))) == ["warning"]
    assert all(map(str.isprintable, lines))


def test_a_crash_is_one_record_with_its_traceback() -> None:
    code = "from cluster.runtime.logs import *; start_logging('one', LogOptions(format='json')); 1 / 0"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, check=False)
    record = json.loads(done.stderr)
    assert (record["level"], record["process"], done.returncode) == ("critical", "one", 1)
    assert "ZeroDivisionError" in record["message"]
